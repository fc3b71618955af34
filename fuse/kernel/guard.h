// Guard: a second process that aborts the kernel's connection when the driver ends, however it ends.
//
// The kernel aborts a connection when the last descriptor of /dev/fuse is closed. But a thread that invalidates pages or names
// waits inside write(/dev/fuse), uninterruptibly, for requests that only the driver can answer. If the driver is killed then,
// that thread keeps the descriptor open, and neither the driver nor the waiting programs can ever end.
//
// The driver's descriptors and its pid outlive it in that case, so the guard watches the state of its main thread in /proc.
// The guard has its own name and session, and blocks all signals, so that what is sent to the driver does not reach it. It holds
// nothing of the mount except the `abort` file of the connection, which cannot affect a later mount with the same number.
#pragma once

#include <sys/types.h>
#include <string>

namespace skua::fuse {

class Guard {
public:
    static constexpr const char* kName = "skua-guard";

    // Starts the process. `number` is the device number of the mount, "0:52". A failure is logged, and the mount works without.
    explicit Guard(const std::string& number);
    // Aborts the connection if it still exists, and waits for the process.
    ~Guard();
    Guard(const Guard&) = delete;

    // All requests fail, now and later.
    void abortConnection() const;
    // The main function of the process.
    static int run();

private:
    int abort_ = -1, lifeline_ = -1;
    pid_t pid_ = 0;
};

} // namespace skua::fuse
