#include "core/async/task.h"

#include <deque>

namespace skua {

namespace {
thread_local std::deque<std::coroutine_handle<>> readyCoroutines;
} // namespace

void ReadyQueue::push(std::coroutine_handle<> h) noexcept { readyCoroutines.push_back(h); }

bool ReadyQueue::empty() { return readyCoroutines.empty(); }

void ReadyQueue::drain() {
    auto& queue = readyCoroutines;
    while (!queue.empty()) {
        const auto h = queue.front();
        queue.pop_front();
        h.resume();
    }
}

void ReadyQueue::clear() { readyCoroutines.clear(); }

bool TaskPromise::startFor(std::coroutine_handle<> awaiting, std::coroutine_handle<> own) noexcept {
    own.resume();
    if (own.done()) return false;
    parent = awaiting;
    return true;
}

} // namespace skua
