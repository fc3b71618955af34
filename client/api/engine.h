// Engine: the thread that runs one connection in one process. Any thread may give it requests.
//
// It connects first, and requests wait for that. If it cannot connect, it fails all requests and ends. The thread keeps the
// object alive, so nobody has to wait for it.
#pragma once

#include "client/api/session.h"
#include "client/process.h"

namespace skua::api {

class Engine {
public:
    static std::shared_ptr<Engine> start(client::ProcessOptions options);

    void give(std::shared_ptr<Request> request);
    // Makes the thread end after the requests that it has. The files must be closed.
    void stop();
    bool ended();
    void awaitEnd(std::chrono::milliseconds most);
    // The thread stops between two turns, where it holds no lock of a library, until resume(). This waits for it for a second.
    void pause();
    void resume();
    vfs::Caller caller() const;

private:
    Engine();
    void run(const client::ProcessOptions& options);
    Error serve(Ring& ring, client::ProcessOptions options);
    void ringBell();
    void answerBell();

    const pid_t pid_;
    const u32 umask_;
    Session* session_ = nullptr; // the thread's
    bool leaving_ = false;       // the thread's

    std::mutex lock_; // guards all that follows
    std::condition_variable changed_;
    Ring* ring_ = nullptr;
    std::vector<std::shared_ptr<Request>> requests_;
    std::optional<Error> end_;
    bool rung_ = false, stopping_ = false, pausing_ = false, paused_ = false;
};

} // namespace skua::api
