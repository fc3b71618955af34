#include "client/cli/interrupt.h"

#include <unistd.h>
#include <atomic>
#include <csignal>
#include <ctime>

namespace skua::cli {

namespace {

std::atomic<bool> delays_signal;
std::atomic<int> delayed_signal;
std::atomic<std::time_t> delayed_at;

// Only what a signal handler may: time, unlink and _exit.
void end(int number) {
    // timeout(1) sends its signal twice, to the process and to its group.
    const std::time_t now = std::time(nullptr);
    if (delays_signal && delayed_signal.exchange(number) == 0) delayed_at = now;
    if (delays_signal && now <= delayed_at + 1) return;
    Temporary::removeAll();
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

} // namespace skua::cli
