#include "core/async/sync.h"

namespace skua {

Event::Waiter::~Waiter() {
    if (clock_) clock_->disarm(*this);
    if (waiting_) event_.waiters_.erase(place_);
}

void Event::Waiter::await_suspend(std::coroutine_handle<> h) noexcept {
    handle_ = h;
    place_ = event_.waiters_.insert(event_.waiters_.end(), this);
    waiting_ = true;
    if (clock_) clock_->arm(*this, Monotonic{clock_->now().value + limit_ns_});
}

void Event::Waiter::fire() {
    event_.waiters_.erase(place_);
    timedOut_ = true;
    wake();
}

void Event::Waiter::wake() {
    if (clock_) clock_->disarm(*this);
    waiting_ = false;
    ReadyQueue::push(handle_);
}

void Event::pulse() {
    for (Waiter* w : std::exchange(waiters_, {})) w->wake();
}

void Semaphore::release() {
    if (waiters_.empty()) {
        free_++;
        return;
    }
    ReadyQueue::push(waiters_.front());
    waiters_.pop_front();
}

TaskGroup::~TaskGroup() { CHECK(running_ == 0); }

void TaskGroup::spawn(Task<> task) { run(std::move(task)); }

Task<> TaskGroup::all() {
    while (running_ > 0) {
        auto finished = finished_.wait();
        (void)co_await finished;
    }
}

Detached TaskGroup::run(Task<> task) {
    running_++;
    {
        Task<> own = std::move(task); // goes as soon as it has ended, with all that its parameters hold
        (void)co_await std::move(own);
    }
    if (--running_ == 0) finished_.pulse();
}

} // namespace skua
