#include "client/api/request.h"

#include <array>
#include "client/api/skua.h"

namespace skua::api {

namespace {

constexpr auto kAskEvery = std::chrono::milliseconds(50);

// It has no destructor, because handlers of exit() run after those of the thread's variables, and may call the library.
thread_local std::array<char, 8192> lastMessage;
thread_local int (*giveUp)(void*) = nullptr;
thread_local void* giveUpContext = nullptr;
thread_local bool askingToGiveUp = false; // The program's function may call the library, too.

bool programGivesUp() {
    askingToGiveUp = true;
    const bool yes = giveUp && giveUp(giveUpContext) != 0;
    askingToGiveUp = false;
    return yes;
}

int wasInterrupted() { return fail(EINTR, "the call was interrupted"); }

int errnoOf(const Error& error) {
    if (error.code == Code::Unavailable || error.code == Code::NotLeader) return ETIMEDOUT;
    if (vfs::isSymlinkLoop(error)) return ELOOP;
    return toErrno(error.code) == EAGAIN ? EBUSY
                                         : toErrno(error.code); // EAGAIN would mean that the program has asked not to wait.
}

} // namespace

int fail(int errnum, std::string_view message) {
    message.remove_prefix(message.size() - std::min(message.size(), lastMessage.size() - 1)); // The reason stands last.
    lastMessage[message.copy(lastMessage.data(), message.size())] = 0;
    return -errnum;
}

std::pair<int, std::string> Request::describe(const Error& error) {
    const int refused = std::exchange(errnum_, 0);
    std::string message = refused != 0 ? error.detail : error.message();
    if (!error.detail.contains(subject)) message = subject + ": " + message;
    return {refused != 0 ? refused : errnoOf(error), std::move(message)};
}

void Request::finish(const Result<>& done) {
    const std::lock_guard hold(lock_);
    auto [errnum, message] = done ? std::pair<int, std::string>() : describe(done.error());
    errnum_ = errnum;
    message_ = std::move(message);
    done_ = true;
    finished_.notify_one();
}

void Request::finishUnconnected(const Error& why) {
    // A configuration or a key that is missing must not pass for a missing file.
    const int errnum = errnoOf(why);
    finish(errnum == ETIMEDOUT || errnum == EACCES ? why : refuse(ENOTCONN, why.message()));
}

int Request::await() {
    std::unique_lock hold(lock_);
    const auto done = [this] { return done_; };
    while (giveUp && !askingToGiveUp && !finished_.wait_for(hold, kAskEvery, done)) {
        hold.unlock();
        const bool enough = programGivesUp();
        hold.lock();
        if (!enough) continue;
        gone_ = true;
        return wasInterrupted();
    }
    finished_.wait(hold, done);
    return errnum_ == 0 ? 0 : fail(errnum_, message_);
}

int LongCall::interrupted() {
    if (!giveUp || askingToGiveUp) return 0;
    const auto now = std::chrono::steady_clock::now();
    if (now - asked_ < kAskEvery) return 0;
    asked_ = now;
    return programGivesUp() ? wasInterrupted() : 0;
}

} // namespace skua::api

const char* skua_error() { return skua::api::lastMessage.data(); }

void skua_on_wait(int (*give_up)(void*), void* context) {
    skua::api::giveUp = give_up;
    skua::api::giveUpContext = context;
}
