// Poller: does a Ring's operations where io_uring is forbidden or too old. It takes the same entries and gives the same results.
//
// It tries an operation on a socket, pipe or device without blocking, and again whenever epoll reports the descriptor ready.
// Operations on files, which epoll cannot wait for, run on up to kMostThreads threads; those cannot be cancelled. It knows the
// operations that Ring offers, and linked timeouts. Any other gets -EINVAL.
//
// A descriptor must stay open until its operations have completed. Thread-safety: it belongs to its ring's thread.
#pragma once

#include <liburing.h>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>
#include "core/async/thread_pool.h"
#include "core/base/result.h"

namespace skua {

class Poller {
public:
    static constexpr u64 kNever = ~u64{0};
    static constexpr unsigned kMostThreads = 64;

    static Result<std::unique_ptr<Poller>> make();
    // Waits for the operations on files that have begun. No operation completes any more.
    ~Poller();
    Poller(const Poller&) = delete;

    // A blank entry, which the next run() starts.
    io_uring_sqe* entry() { return &entries_.emplace_back(); }
    // Starts the new entries, and waits until one operation has finished or CLOCK_BOOTTIME shows `until`.
    void run(u64 until);
    // Hands the results to their Completions, and returns how many there were.
    unsigned reap();

private:
    struct Job;
    using JobPtr = std::unique_ptr<Job>;

    Poller();
    JobPtr takeEntry();
    void start(JobPtr job);
    void finish(JobPtr job, int result);
    void arm(int fd);
    void retry(int fd);
    int failAll(int fd, int error);
    void expire();

    const int epoll_, timer_, bell_; // The bell is readable while the threads have finished jobs.
    u64 timerSetTo_ = kNever;
    std::deque<io_uring_sqe> entries_;
    std::unordered_map<int, std::list<JobPtr>> waiting_; // by descriptor, the oldest first
    std::multimap<u64, Job*> limits_;
    std::vector<std::pair<u64, int>> results_; // user_data and result
    ThreadPool<JobPtr> threads_;
};

} // namespace skua
