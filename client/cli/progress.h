// Progress: one line on a terminal, rewritten, for what takes over a second: bytes, files, rate, time left.
#pragma once

#include "client/tree/walk.h"

namespace skua::cli {

class Progress : public client::Tally {
public:
    explicit Progress(Clock& clock); // shows nothing unless stderr is a terminal
    void start();
    Task<> stop();              // and wipes the line
    Task<> during(Task<> work); // starts, awaits the work, and stops

    const char* counted = "files";
    double seconds() const;

private:
    Task<> show();
    void line() const;
    Clock& clock_;
    Monotonic started_;
    bool shown_ = false;
    Event stop_;
    TaskGroup tasks_;
};

} // namespace skua::cli
