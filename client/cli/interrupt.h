// Ctrl-C: what is unfinished is removed, and the program ends 130 (SIGTERM: 143). Remote files need nothing:
// an interrupted copy has no name yet.
#pragma once

#include <string>

namespace skua::cli {

void handleInterrupts();

// While it exists, the first signal only makes pending() true, so that the command can remove what it has stored in the cluster.
// The destructor then ends the program. Another signal, two seconds or more after the first, ends it at once.
class DelayedInterrupt {
public:
    DelayedInterrupt();
    ~DelayedInterrupt();
    DelayedInterrupt(const DelayedInterrupt&) = delete;
    static bool pending();
};

// A local file that goes away if we are interrupted. Any number; those past 64 at once are not remembered.
class Temporary {
public:
    explicit Temporary(std::string path);
    ~Temporary(); // removes it, unless kept
    Temporary(const Temporary&) = delete;
    const std::string& path() const { return path_; }
    void keep(); // it has its final name

private:
    std::string path_;
    int slot_ = -1;
    bool kept_ = false;
};

} // namespace skua::cli
