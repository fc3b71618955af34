#include "core/async/loops.h"

#include <pthread.h>
#include <cstring>
#include <future>
#include "core/async/thread_pool.h"
#include "core/base/log.h"

namespace skua {

// One thread and its ring.
class Loops::Loop {
public:
    Loop(const std::string& name, RingOptions options) : name_(name.substr(0, kLongestThreadName)), options_(options) {}
    ~Loop() {
        if (!thread_) return;
        if (ring_) ring_->post([this] { leaving_ = true; });
        release_.set_value();
        pthread_join(*thread_, nullptr);
    }

    Result<> start() {
        const auto serve = [](void* self) -> void* { return static_cast<Loop*>(self)->serve(), nullptr; };
        auto result = started_.get_future();
        const SignalsBlocked blocked; // signals are for the main loop
        pthread_t thread{};
        const int error = pthread_create(&thread, nullptr, serve, this);
        if (error != 0) return Error(Code::Unavailable, std::string("a thread cannot be started: ") + std::strerror(error));
        thread_ = thread;
        return result.get();
    }
    Ring& ring() const { return *ring_; }

private:
    void serve() {
        pthread_setname_np(pthread_self(), name_.c_str());
        const auto ring = Ring::make(options_);
        if (!ring) return started_.set_value(Error(Code::Unavailable, ring.error().detail));
        if (options_.io_uring && !(*ring)->hasIoUring())
            return started_.set_value(Error(Code::Unavailable, "the kernel refuses another io_uring; raise `ulimit -l`"));
        ring_ = ring->get();
        started_.set_value(Ok{});
        ring_->runUntil(leaving_);
        released_.wait();
    }

    const std::string name_;
    const RingOptions options_;
    std::optional<pthread_t> thread_;
    Ring* ring_ = nullptr; // lives on the thread
    bool leaving_ = false; // used on the thread only
    std::promise<Result<>> started_;
    std::promise<void> release_; // nobody posts to the ring any more
    std::future<void> released_ = release_.get_future();
};

Loops::Loops(Ring& main, unsigned count, std::string name, RingOptions options)
    : main_(main), toStart_(count), name_(std::move(name)), options_(options) {}

Loops::~Loops() = default;

Result<> Loops::start() {
    RingOptions options = options_;
    options.io_uring = main_.hasIoUring(); // A job must find on any loop what it finds on the main one.
    for (unsigned left = std::exchange(toStart_, 0); left > 0; left--) {
        auto loop = std::make_unique<Loop>(name_, options);
        if (const auto started = loop->start(); !started) {
            log::warn("fewer event loops than wanted started={} missing={} why=\"{}\"", loops_.size(), left,
                      started.error().detail);
            return started;
        }
        loops_.push_back(std::move(loop));
    }
    return Ok{};
}

bool Loops::takes(std::size_t bytes) {
    if (bytes < kWorthBytes) return false;
    (void)start();
    return !loops_.empty();
}

void Loops::post(std::function<void(Ring&)> job, std::optional<u64> key) {
    CHECK(!loops_.empty());
    jobs_++;
    Ring& ring = loops_[(key ? *key : turns_++) % loops_.size()]->ring();
    ring.post([&ring, job = std::move(job)] { job(ring); });
}

Task<> Loops::run(std::function<void()> work, std::optional<u64> key) {
    Event done;
    post(
        [&main = main_, &work, &done](Ring&) {
            work();
            main.post([&done] { done.set(); });
        },
        key);
    auto ended = done.wait();
    (void)co_await ended;
}

Task<> computeOn(Loops* loops, std::size_t bytes, std::function<void()> work, std::optional<u64> key) {
    if (loops && loops->takes(bytes)) co_await loops->run(std::move(work), key);
    else work();
}

} // namespace skua
