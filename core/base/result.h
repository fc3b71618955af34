// Result<T>: a value, or the Error that says why there is none. Nothing here throws.
//
//   Result<Inode> find(InodeId);
//   TRY(Inode inode, find(id));                  in a function that returns some Result
//   CO_TRY(Inode inode, co_await load(id));      in a coroutine whose Task carries some Result
//   TRY_OK(check(id));  CO_TRY_OK(co_await store(id));    where only success matters
#pragma once

#include <new>
#include <utility>
#include "core/base/check.h"
#include "core/base/errors.h"

namespace skua {

struct Ok {
    friend bool operator==(Ok, Ok) = default;
};

// An Error whose code is not Ok (checked).
struct Failure {
    [[gnu::cold]] explicit Failure(const Error& e);
    [[gnu::cold]] explicit Failure(Error&& e);
    [[gnu::cold]] explicit Failure(Code c);
    Error error;
};

// It is a plain union, because there are hundreds of kinds of Result, and each std::variant is slow to compile.
template <class T = Ok>
class [[nodiscard]] Result {
public:
    using value_type = T;
    Result(const T& value) : value_(value), hasValue_(true) {}
    Result(T&& value) : value_(std::move(value)), hasValue_(true) {}
    Result(const Error& e) : failure_(e), hasValue_(false) {}
    Result(Error&& e) : failure_(std::move(e)), hasValue_(false) {}
    Result(Code c) : failure_(c), hasValue_(false) {}

    Result(const Result& other) : hasValue_(other.hasValue_) {
        if (hasValue_) ::new (&value_) T(other.value_);
        else ::new (&failure_) Failure(other.failure_);
    }
    Result(Result&& other) noexcept : hasValue_(other.hasValue_) {
        if (hasValue_) ::new (&value_) T(std::move(other.value_));
        else ::new (&failure_) Failure(std::move(other.failure_));
    }
    Result& operator=(const Result& other) { return *this = Result(other); }
    Result& operator=(Result&& other) noexcept {
        if (this == &other) return *this;
        this->~Result();
        return *::new (this) Result(std::move(other));
    }
    ~Result() {
        if (hasValue_) value_.~T();
        else failure_.~Failure();
    }

    bool has_value() const { return hasValue_; }
    explicit operator bool() const { return hasValue_; }
    const Error& error() const {
        CHECK(!hasValue_);
        return failure_.error;
    }
    Code code() const { return hasValue_ ? Code::Ok : failure_.error.code; }
    T& value() {
        CHECK(hasValue_);
        return value_;
    }
    const T& value() const {
        CHECK(hasValue_);
        return value_;
    }
    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(value()); }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }

private:
    union {
        T value_;
        Failure failure_;
    };
    bool hasValue_;
};

} // namespace skua

#define SKUA_CAT2(a, b) a##b
#define SKUA_CAT(a, b) SKUA_CAT2(a, b)
#define SKUA_TRY(ret, tmp, decl, ...) \
    auto tmp = (__VA_ARGS__);         \
    if (!tmp) ret tmp.error();        \
    decl = std::move(*tmp)
#define TRY(decl, ...) SKUA_TRY(return, SKUA_CAT(try_, __LINE__), decl, __VA_ARGS__)
#define CO_TRY(decl, ...) SKUA_TRY(co_return, SKUA_CAT(try_, __LINE__), decl, __VA_ARGS__)
#define TRY_OK(...)                         \
    do {                                    \
        auto try_ok = (__VA_ARGS__);        \
        if (!try_ok) return try_ok.error(); \
    } while (0)
#define CO_TRY_OK(...)                         \
    do {                                       \
        auto try_ok = (__VA_ARGS__);           \
        if (!try_ok) co_return try_ok.error(); \
    } while (0)
