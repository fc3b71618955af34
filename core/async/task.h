// Task<T>: a coroutine that runs when awaited and hands its value to the one that awaits it.
//
// Lazy: nothing happens before co_await. One awaiter. Errors are values; an exception that leaves a
// coroutine ends the process. A child that finishes without waiting returns straight into its parent;
// one that waited has its parent put on the ready queue. Neither relies on tail calls, so the stack is
// as deep as calls are nested at -O0, at -O2 and under a sanitizer alike (g++ 12 and clang 19).
//
// CONTRIBUTING.md: co_await is a whole statement or a whole right-hand side, nothing is built in it;
// parameters are values or references to what outlives the call; what you start you await: a TaskGroup
// holds the tasks of its scope. Thread-safety: none. A Task, its parent and the ready queue belong to
// one thread.
#pragma once

#include <coroutine>
#include <exception>
#include <new>
#include <utility>
#include "core/base/result.h"

namespace skua {

// The coroutines of this thread that can go on now, in the order in which they became able to.
struct ReadyQueue {
    static void push(std::coroutine_handle<> h) noexcept;
    static bool empty();
    static void drain();
    static void clear();
};

// The part of a Task's promise that is the same for every T. What it does in task.cc is not compiled into each coroutine.
struct TaskPromise {
    struct WakeParent {
        TaskPromise& promise;
        bool await_ready() noexcept { return false; }
        void await_suspend(std::coroutine_handle<>) noexcept {
            if (promise.parent) ReadyQueue::push(promise.parent);
        }
        void await_resume() noexcept {}
    };
    std::suspend_always initial_suspend() noexcept { return {}; }
    WakeParent final_suspend() noexcept { return {*this}; }
    void unhandled_exception() noexcept { std::terminate(); }

    // Runs the coroutine `own` up to its first wait. False: it has finished, and `awaiting` goes on at once.
    bool startFor(std::coroutine_handle<> awaiting, std::coroutine_handle<> own) noexcept;

    std::coroutine_handle<> parent; // null as long as the parent is on the stack, inside startFor()
};

// Where a Task's promise keeps the value of `co_return`.
template <class T>
struct TaskValue {
    TaskValue() {}
    ~TaskValue() {
        if (returned) value.~T();
    }
    template <class U>
    void return_value(U&& v) {
        ::new (&value) T(std::forward<U>(v));
        returned = true;
    }

    bool returned = false;
    union {
        T value;
    };
};
template <>
struct TaskValue<Ok> {
    void return_void() {}
    Ok value;
};

// Task<Result<X>> carries a value or an Error. Task<> ends like a function that returns void; awaiting it gives Ok.
template <class T = Ok>
class [[nodiscard]] Task {
public:
    struct promise_type : TaskPromise, TaskValue<T> {
        promise_type() {}
        Task get_return_object() noexcept { return Task(std::coroutine_handle<promise_type>::from_promise(*this)); }
    };

    Task(Task&& o) noexcept : h_(std::exchange(o.h_, {})) {}
    Task& operator=(Task&& o) noexcept {
        if (this != &o) {
            if (h_) h_.destroy();
            h_ = std::exchange(o.h_, {});
        }
        return *this;
    }
    ~Task() {
        if (h_) h_.destroy();
    }

    struct Awaiter {
        std::coroutine_handle<promise_type> h;
        bool await_ready() noexcept { return false; }
        bool await_suspend(std::coroutine_handle<> parent) noexcept { return h.promise().startFor(parent, h); }
        T await_resume() noexcept { return std::move(h.promise().value); }
    };
    Awaiter operator co_await() && noexcept { return Awaiter{h_}; }

    void start() { h_.resume(); } // for a root: one that nobody awaits
    bool done() const { return h_.done(); }
    T take() { return std::move(h_.promise().value); }

private:
    explicit Task(std::coroutine_handle<promise_type> h) : h_(h) {}
    std::coroutine_handle<promise_type> h_;
};

// A coroutine that starts at once and has no owner: its frame is freed when it ends. Only TaskGroup and Ring should use it.
struct Detached {
    struct promise_type {
        Detached get_return_object() { return {}; }
        std::suspend_never initial_suspend() noexcept { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() { std::terminate(); }
    };
};

} // namespace skua
