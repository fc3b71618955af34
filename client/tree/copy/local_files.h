// What copying needs of local files, besides their bytes and traits.
#pragma once

#include <sys/uio.h>
#include <span>
#include <string>
#include "core/base/result.h"

namespace skua::client {

// The error that errno describes.
Error localError(const std::string& path);
// Takes `bytes` off the front of `left`, after a read or write of that many.
void consume(std::span<iovec>& left, std::size_t bytes);

// A local file that is removed unless it is kept, also when a signal ends the program. Any number may exist, but removeAll()
// knows only 64 at a time.
class Temporary {
public:
    explicit Temporary(std::string path);
    ~Temporary();
    Temporary(const Temporary&) = delete;
    const std::string& path() const { return path_; }
    void keep(); // it has its final name
    // A signal handler may call this before it ends the program.
    static void removeAll();

private:
    std::string path_;
    int slot_ = -1;
    bool kept_ = false;
};

} // namespace skua::client
