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
    waiting_ = false;
    timedOut_ = true;
    ReadyQueue::push(handle_);
}

void Event::Waiter::wake() {
    if (clock_) clock_->disarm(*this);
    waiting_ = false;
    ReadyQueue::push(handle_);
}

void Event::wakeAll() {
    auto all = std::move(waiters_);
    waiters_.clear();
    for (Waiter* w : all) w->wake();
}

void Semaphore::release() {
    if (waiters_.empty()) {
        free_++;
        return;
    }
    auto h = waiters_.front();
    waiters_.pop_front();
    ReadyQueue::push(h);
}

TaskGroup::TaskGroup() = default;
TaskGroup::~TaskGroup() { CHECK(running_ == 0); }

void TaskGroup::spawn(Task<> task) {
    done_.clear();
    running_++;
    const Place at = tasks_.emplace(tasks_.end());
    at->emplace(run(std::move(task), at));
    (*at)->start();
}

Task<> TaskGroup::all() {
    while (running_ > 0) {
        auto finished = finished_.wait();
        (void)co_await finished;
    }
    done_.clear();
}

Task<> TaskGroup::run(Task<> task, Place at) {
    {
        Task<> own = std::move(task); // goes as soon as it has ended, with all that its parameters hold
        (void)co_await std::move(own);
    }
    // Only moved: it still runs. It has ended before anybody can add or wait for another.
    done_.splice(done_.end(), tasks_, at);
    if (--running_ == 0) finished_.pulse();
}

} // namespace skua
