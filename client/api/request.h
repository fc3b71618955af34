// Request: one call of a program, which the program's thread waits for and an Engine's thread works on.
//
// The program may stop waiting (skua_on_wait). So the work owns copies of its arguments, and never touches the program's
// memory.
#pragma once

#include <pthread.h>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include "client/vfs/paths/paths.h"

namespace skua::api {

class Session;

// Cancelling a thread would unwind the library's frames, which end the process instead.
class Uncancelled {
public:
    Uncancelled() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
    Uncancelled(const Uncancelled&) = delete;
    ~Uncancelled() { pthread_setcancelstate(before_, nullptr); }

private:
    int before_ = 0;
};

class Request : public vfs::Call {
public:
    explicit Request(vfs::Caller caller) : Call(caller) {}

    // --- on the engine's thread ---
    virtual Task<Result<>> work() = 0;
    bool gone() const override { return gone_; }
    bool interrupted() const override { return gone_ || (closing && *closing); }
    // An error for which the file system has no code of its own.
    Error refuse(int errnum, std::string_view why) {
        errnum_ = errnum;
        return Error(Code::Invalid, why);
    }
    // What the program hears of an error of this request: the errno value, and the message.
    std::pair<int, std::string> describe(const Error& error);
    void finish(const Result<>& done);
    void finishUnconnected(const Error& why);

    Session* session = nullptr; // Session::adopt() sets it, and `paths`.
    std::optional<vfs::Paths> paths;
    std::string subject;           // for messages
    const bool* closing = nullptr; // The file that the request waits for a lock on is being closed.

    // --- on the program's thread ---
    // Returns 0 or a negative errno value, and sets the thread's message.
    int await();

private:
    std::mutex lock_;
    std::condition_variable finished_;
    std::atomic<bool> gone_ = false; // set under lock_
    bool done_ = false;              // guarded by lock_
    int errnum_ = 0;
    std::string message_;
};

// A call that consists of many requests can take long although each of them is quick. It asks the program between them.
class LongCall {
public:
    // Returns -EINTR if it is time to ask, and the program gives up. Otherwise it returns 0.
    int interrupted();

private:
    std::chrono::steady_clock::time_point asked_ = std::chrono::steady_clock::now();
};

// Sets this thread's message, and returns -errnum.
int fail(int errnum, std::string_view message);

} // namespace skua::api
