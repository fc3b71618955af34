// ThreadPool: threads that run blocking jobs for an event loop, first come, first served. Offload, Poller and HttpServer use it.
//
// It starts a thread whenever a job finds none idle, up to a limit. Its threads block all signals. Only one thread may call it.
#pragma once

#include <pthread.h>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace skua {

// Threads that are started while this object lives get no signals.
class SignalsBlocked {
public:
    SignalsBlocked() {
        sigset_t all;
        sigfillset(&all);
        pthread_sigmask(SIG_BLOCK, &all, &before_);
    }
    ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
    SignalsBlocked(const SignalsBlocked&) = delete;

private:
    sigset_t before_;
};

inline constexpr std::size_t kLongestThreadName = 15;

template <class Job>
class ThreadPool {
public:
    // The threads call `run` for each job. They call `notify` when takeFinished() has something again, and hold the lock
    // meanwhile: the owner cannot find its last job finished, and end, before that call has returned.
    ThreadPool(const std::string& name, std::size_t most, void (*run)(Job&), std::function<void()> notify)
        : name_(name.substr(0, kLongestThreadName)), most_(most), run_(run), notify_(std::move(notify)) {}
    ~ThreadPool() { stop(); }

    // Starts all threads now. Fewer threads do the same work, so it throws std::system_error only if it can start none.
    void startAll() {
        try {
            while (threads_.size() < most_) startThread();
        } catch (const std::system_error&) {
            if (threads_.empty()) throw;
            most_ = threads_.size();
        }
    }

    // If no thread can be started, the caller runs the job itself.
    void add(Job job) {
        std::unique_lock hold(lock_);
        queue_.push_back(std::move(job));
        try {
            if (queue_.size() > idle_ && threads_.size() < most_) startThread();
        } catch (const std::system_error&) {
            if (threads_.empty()) runFirst(hold);
        }
        hold.unlock();
        more_.notify_one();
    }

    // Removes the matching jobs that have not begun.
    void dropIf(const std::function<bool(const Job&)>& unwanted) {
        const std::lock_guard hold(lock_);
        std::erase_if(queue_, unwanted);
    }

    std::vector<Job> takeFinished() {
        const std::lock_guard hold(lock_);
        return std::exchange(finished_, {});
    }

    // Waits for the jobs that have begun, and starts no others. Returns how many jobs the pool still has.
    std::size_t stop() {
        std::unique_lock hold(lock_);
        stopping_ = true;
        hold.unlock();
        more_.notify_all();
        for (std::thread& thread : std::exchange(threads_, {})) thread.join();
        return queue_.size() + finished_.size();
    }

private:
    void startThread() {
        const SignalsBlocked blocked;
        pthread_setname_np(threads_.emplace_back([this] { work(); }).native_handle(), name_.c_str());
    }

    void work() {
        std::unique_lock hold(lock_);
        for (;;) {
            idle_++;
            more_.wait(hold, [this] { return stopping_ || !queue_.empty(); });
            idle_--;
            if (stopping_) return;
            runFirst(hold);
        }
    }

    void runFirst(std::unique_lock<std::mutex>& hold) {
        Job job = std::move(queue_.front());
        queue_.pop_front();
        hold.unlock();
        run_(job);
        hold.lock();
        finished_.push_back(std::move(job));
        if (finished_.size() == 1) notify_();
    }

    const std::string name_;
    std::size_t most_;
    void (*const run_)(Job&);
    const std::function<void()> notify_;
    std::vector<std::thread> threads_;
    std::mutex lock_; // guards all that follows
    std::condition_variable more_;
    std::deque<Job> queue_;
    std::vector<Job> finished_;
    std::size_t idle_ = 0;
    bool stopping_ = false;
};

} // namespace skua
