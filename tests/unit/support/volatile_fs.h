// VolatileFs: a FUSE file system in memory that knows what has been synced, and can show what a power cut would leave.
//
// Of a file's changes since its last fsync, each is kept, lost, or torn at sectors of 512 bytes. Of a folder's changes since its
// last fsync, the first few are kept. Folders themselves are durable at once. The files must be used by another process,
// because the thread that calls serve() answers the requests.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include "core/base/random.h"

namespace skua::test {

class VolatileFs {
public:
    explicit VolatileFs(const std::string& mount_point);
    ~VolatileFs();
    VolatileFs(const VolatileFs&) = delete;

    bool mounted() const;
    // Runs `user` in a child process, and returns whether it succeeded. Calls `before_sync` before each fsync takes effect.
    bool serve(const std::function<bool()>& user, std::function<void()> before_sync);
    // Writes one possible state after a power cut into an empty folder.
    void writeCrashImage(const std::string& folder, Random& random) const;
    // Plants a bug: fsync does nothing for paths that contain this text.
    void ignoreSyncsOf(std::string text);

    struct State;

private:
    std::unique_ptr<State> state_;
};

} // namespace skua::test
