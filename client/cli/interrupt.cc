#include "client/cli/interrupt.h"

#include <unistd.h>
#include <atomic>
#include <csignal>
#include <ctime>

namespace skua::cli {

namespace {

constexpr int kSlots = 64;
std::atomic<const char*> slots[kSlots];
std::atomic<bool> delays_signal;
std::atomic<int> delayed_signal;
std::atomic<std::time_t> delayed_at;

// Only what a signal handler may: time, unlink and _exit.
void end(int number) {
    // timeout(1) sends its signal twice, to the process and to its group.
    const std::time_t now = std::time(nullptr);
    if (delays_signal && delayed_signal.exchange(number) == 0) delayed_at = now;
    if (delays_signal && now <= delayed_at + 1) return;
    for (auto& slot : slots)
        if (const char* path = slot.load()) ::unlink(path);
    ::_exit(128 + number);
}

} // namespace

void handleInterrupts() {
    struct sigaction action{};
    action.sa_handler = end;
    sigfillset(&action.sa_mask);
    for (int number : {SIGINT, SIGTERM, SIGHUP}) sigaction(number, &action, nullptr);
}

DelayedInterrupt::DelayedInterrupt() { delays_signal = true; }
DelayedInterrupt::~DelayedInterrupt() {
    delays_signal = false;
    if (pending()) end(delayed_signal);
}
bool DelayedInterrupt::pending() { return delayed_signal != 0; }

Temporary::Temporary(std::string path) : path_(std::move(path)) {
    for (int i = 0; i < kSlots && slot_ < 0; i++) {
        const char* none = nullptr;
        if (slots[i].compare_exchange_strong(none, path_.c_str())) slot_ = i;
    }
}
Temporary::~Temporary() {
    if (!kept_) ::unlink(path_.c_str());
    if (slot_ >= 0) slots[slot_] = nullptr;
}
void Temporary::keep() {
    kept_ = true;
    if (slot_ >= 0) slots[slot_] = nullptr;
    slot_ = -1;
}

} // namespace skua::cli
