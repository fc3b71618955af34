#include "cdc/transaction.h"

#include <algorithm>
#include "cdc/state.h"
#include "core/base/backoff.h"
#include "core/base/probe.h"

namespace skua::cdc {

namespace {

template <class T>
constexpr bool kBegins = Among<T, MakeDir, RemoveDir, Rename, Link, Exchange, UndeleteDir, MakeVolume, RemoveVolume>;

constexpr u8 kAllUndone = 255; // a phase, going backwards: behind the first

void leavePhase(Txn& t) {
    if (!t.back) t.phase++;
    else if (t.phase == 0) t.phase = kAllUndone;
    else t.phase--;
}

void finishPhase(Txn& t) {
    t.retries = 0;
    leavePhase(t);
}

void retryLater(Txn& t, Age now) {
    t.retries++;
    t.not_before = Age{now.value + Backoff(kRetryNs, kRetryMostNs).after(t.retries)};
}

// Answers to a step that can only go on or back, which nobody gives but where a recovery has lost something: the shard knows the
// transaction as finished, or not what it is about. There is nothing left to be done in that phase, however often it is asked.
bool lostByRecovery(Code code) { return code == Code::Expired || code == Code::NotFound; }

} // namespace

bool beginsTransaction(const Request& request) {
    return std::visit([]<class Op>(const Op&) { return kBegins<Op>; }, request);
}

std::unique_ptr<Script> scriptOf(Request&& request) {
    const auto make = []<class Op>(Op& op) -> std::unique_ptr<Script> {
        if constexpr (kBegins<Op>) return makeScript(std::move(op));
        else return nullptr;
    };
    return std::visit(make, request);
}

std::unique_ptr<Script> findScript(const Txn& t) {
    Request request;
    return wire::decode(t.body.value, request) ? scriptOf(std::move(request)) : nullptr;
}

std::unique_ptr<Script> scriptOf(const Txn& t) {
    std::unique_ptr<Script> script = findScript(t);
    CHECK(script); // Rows hold only requests that begin transactions, and these decoded when they were logged.
    return script;
}

Next due(const Script& script, Txn& t) {
    for (; !t.back || t.phase != kAllUndone; leavePhase(t))
        if (Next next = t.back ? script.backward(t) : script.forward(t); !std::holds_alternative<Skip>(next)) return next;
    return Finish{};
}

void took(const Script& script, Txn& t, const Error& error, const std::string& reply, raft::Time now) {
    t.step++;                                 // whatever is asked next is another step
    const bool done = error.code == Code::Ok; // did this phase itself happen?
    if ((t.back || t.fixed) && lostByRecovery(error.code)) return finishPhase(t);
    // Undoing is idempotent and cannot fail for a good reason: ask until it is done.
    if (t.back) return done ? finishPhase(t) : retryLater(t, now.age);
    if (done && script.pointOfNoReturn(t)) t.fixed = true; // It has happened, whatever its reply looks like.
    const Result<> used = done ? script.took(t, reply) : Result<>(error);
    if (used) return finishPhase(t);
    if (t.fixed) return retryLater(t, now.age);
    PROBE("a transaction turns back");
    t.failure = used.error();
    t.back = true;
    t.retries = 0;
    if (!done) leavePhase(t); // Otherwise this phase is undone, too.
}

} // namespace skua::cdc
