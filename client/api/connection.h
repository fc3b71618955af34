// What the calls of skua.h are made of. perform() runs a coroutine on the connection's engine and waits for it:
//
//   Task<Result<>> removeFile(Request& request, std::string path);
//   int skua_unlink(skua_fs* fs, const char* path) { return perform(fs, removeFile, path); }
//
// The coroutine gets copies of the arguments. The first string among them is the subject of error messages. A `const char*` that
// is null is refused, and so is a null connection.
#pragma once

#include <tuple>
#include "client/api/engine.h"

namespace skua::api {

// It starts one if this process has none that runs.
std::shared_ptr<Engine> engineOf(skua_fs& fs);
// It may be null, or have ended.
std::shared_ptr<Engine> presentEngine(const skua_fs& fs);
inline int missingArgument() { return fail(EINVAL, "an argument is NULL"); }
inline int unknownFlags() { return fail(EINVAL, "this call has no such flags"); }

template <class T, class... P>
class RequestFor final : public Request {
public:
    using Work = Task<Result<T>> (*)(Request&, P...);
    RequestFor(vfs::Caller caller, Work work, P... arguments)
        : Request(caller), work_(work), arguments_(std::move(arguments)...) {
        std::apply([&](const auto&... all) { (noteSubject(all), ...); }, arguments_);
    }
    Task<Result<>> work() override {
        Task<Result<T>> task = std::apply([this](P&... all) { return work_(*this, std::move(all)...); }, arguments_);
        CO_TRY(value, co_await std::move(task));
        co_return Ok{};
    }
    T value{};

private:
    template <class A>
    void noteSubject(const A& argument) {
        if constexpr (std::is_same_v<A, std::string>)
            if (subject.empty()) subject = argument;
    }
    const Work work_;
    std::tuple<P...> arguments_;
};

template <class A>
bool isMissing(const A& argument) {
    if constexpr (std::is_same_v<A, const char*>) return argument == nullptr;
    else return false;
}

template <class T, class... P, class... A>
int performInto(T& result, skua_fs* fs, Task<Result<T>> (*work)(Request&, P...), A... arguments) noexcept {
    if (!fs || (isMissing(arguments) || ...)) return missingArgument();
    const Uncancelled uncancelled;
    try {
        const std::shared_ptr<Engine> engine = engineOf(*fs);
        const auto request = std::make_shared<RequestFor<T, P...>>(engine->caller(), work, P(std::move(arguments))...);
        engine->give(request);
        const int outcome = request->await();
        if (outcome == 0) result = std::move(request->value);
        return outcome;
    } catch (const std::bad_alloc&) { return fail(ENOMEM, "out of memory"); }
}

template <class... P, class... A>
int perform(skua_fs* fs, Task<Result<>> (*work)(Request&, P...), A... arguments) noexcept {
    Ok nothing;
    return performInto(nothing, fs, work, std::move(arguments)...);
}

// Undoes what a failed call has begun. Nobody waits for that, and it starts no engine.
template <class... P, class... A>
void performLater(skua_fs& fs, Task<Result<>> (*work)(Request&, P...), A... arguments) {
    if (const auto engine = presentEngine(fs))
        engine->give(std::make_shared<RequestFor<Ok, P...>>(engine->caller(), work, std::move(arguments)...));
}

// Runs `work`, which opens a handle under the number that it gets. It returns that number, or an error.
skua_file openHandle(skua_fs* fs, Task<Result<>> (*work)(Request&, std::string, skua_file, int, u32), const char* path, int flags,
                     u32 mode);

inline skua_time timeFrom(const timespec& time) { return {time.tv_sec, time.tv_nsec}; }
struct skua_stat attributesOf(vfs::Vfs& vfs, const vfs::Node& node);
// For the calls that return a length: it stores `bytes` unless `size` is 0.
i64 copyOut(const std::string& bytes, void* into, std::size_t size);

template <class... P, class... A>
i64 performForBytes(void* into, std::size_t size, skua_fs* fs, Task<Result<std::string>> (*work)(Request&, P...),
                    A... arguments) {
    std::string bytes;
    const int failed = performInto(bytes, fs, work, arguments...);
    return failed ? failed : copyOut(bytes, into, size);
}

} // namespace skua::api
