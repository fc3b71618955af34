#include "client/api/engine.h"

#include <unistd.h>
#include <fstream>
#include <thread>
#include "client/api/kept_memory.h"
#include "core/async/thread_pool.h"

namespace skua::api {

namespace {

// umask() cannot read it without changing it for the other threads.
u32 umaskOfProcess() {
    std::ifstream status("/proc/self/status");
    u32 mask = 022;
    for (std::string word; status >> word;)
        if (word == "Umask:") status >> std::oct >> mask;
    return mask;
}

Error noThread(const std::system_error& e) { return {Code::Io, std::string("no thread can be started: ") + e.what()}; }

Result<std::unique_ptr<client::Process>> connect(client::ProcessOptions options) {
    try {
        return client::Process::make(std::move(options));
    } catch (const std::system_error& e) { return noThread(e); }
}

Task<> serveRequest(std::shared_ptr<Request> request) {
    const auto done = co_await request->work();
    request->finish(done);
}

} // namespace

Engine::Engine() : pid_(::getpid()), umask_(umaskOfProcess()) {}

// A daemon may connect as root, and give up its privileges afterwards.
vfs::Caller Engine::caller() const { return {::geteuid(), ::getegid(), pid_, umask_}; }

std::shared_ptr<Engine> Engine::start(client::ProcessOptions options) {
    std::shared_ptr<Engine> engine(new Engine());
    const SignalsBlocked blocked;
    try {
        std::thread([engine, options = std::move(options)] { engine->run(options); }).detach();
    } catch (const std::system_error& e) { engine->end_ = noThread(e); }
    return engine;
}

void Engine::run(const client::ProcessOptions& options) {
    pthread_setname_np(pthread_self(), "skua");
    KeptMemory kept;
    auto ring = Ring::make(options.ring);
    const Error end = ring ? serve(**ring, options) : ring.error();
    const std::lock_guard hold(lock_);
    ring_ = nullptr;
    if (ring) ring->reset();
    end_ = end;
    for (const auto& request : std::exchange(requests_, {})) request->finishUnconnected(end);
    changed_.notify_all();
}

// Returns why it has ended.
Error Engine::serve(Ring& ring, client::ProcessOptions options) {
    {
        const std::lock_guard hold(lock_);
        ring_ = &ring;
        ringBell();
    }
    options.shared_ring = &ring;
    const auto process = connect(std::move(options));
    if (!process) return process.error();
    Session session((*process)->client());
    session_ = &session;
    answerBell();
    ring.runUntil(leaving_);
    session_ = nullptr;
    (void)(*process)->run(session.vfs.finish(std::make_shared<Event>()));
    return Error(Code::Invalid, "the connection is closed");
}

// The caller holds the lock.
void Engine::ringBell() {
    if (ring_ && !std::exchange(rung_, true)) ring_->post([this] { answerBell(); });
}

void Engine::answerBell() {
    std::unique_lock hold(lock_);
    if (pausing_) {
        paused_ = true;
        changed_.notify_all();
        changed_.wait(hold, [this] { return !pausing_; });
        paused_ = false;
    }
    rung_ = false;
    if (!session_) return;
    leaving_ = stopping_;
    const auto requests = std::exchange(requests_, {});
    hold.unlock();
    for (const auto& request : requests) {
        session_->adopt(*request);
        session_->vfs.start(serveRequest(request));
    }
}

void Engine::give(std::shared_ptr<Request> request) {
    const std::lock_guard hold(lock_);
    if (end_) return request->finishUnconnected(*end_);
    requests_.push_back(std::move(request));
    ringBell();
}

void Engine::stop() {
    const std::lock_guard hold(lock_);
    stopping_ = true;
    ringBell();
}

bool Engine::ended() {
    const std::lock_guard hold(lock_);
    return end_.has_value();
}

void Engine::awaitEnd(std::chrono::milliseconds most) {
    std::unique_lock hold(lock_);
    changed_.wait_for(hold, most, [this] { return end_.has_value(); });
}

void Engine::pause() {
    std::unique_lock hold(lock_);
    pausing_ = true;
    ringBell();
    changed_.wait_for(hold, std::chrono::seconds(1), [this] { return paused_ || end_; });
}

void Engine::resume() {
    const std::lock_guard hold(lock_);
    pausing_ = false;
    changed_.notify_all();
}

} // namespace skua::api
