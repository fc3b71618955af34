// LockQuestions: before a lock is refused, the leader asks the holders' mounts whether their programs still have the file open.
// The kernel tells a mount of a close() only after that call has returned.
//
//   AskHolders ──► a kLockWanted notice to each holder ──► HolderAnswers ──► the next AskHolders hears that all have answered
//
// All of this is in the leader's memory. It decides only when a client asks for the lock again, never who gets it.
#pragma once

#include <map>
#include <set>
#include "shard/sharing/watchers.h"

namespace skua::shard {

class LockQuestions {
public:
    // A holder that needs longer has failed, or is of an earlier release. Nobody waits for it again until it has answered.
    static constexpr u64 kAnswersWithin = 2 * kSecond;
    static constexpr std::size_t kMost = 16'384; // open questions, and silent clients

    // `random`: no other leader begins its numbers near this one.
    explicit LockQuestions(u64 random = 0) : last_(random >> 1) {}

    // `holders`: the clients whose locks forbid the wanted one now.
    AskHolders::Reply ask(const AskHolders&, const std::set<ClientId>& holders, Watchers&, Age now);
    void answered(ClientId holder, const HolderAnswers&);

private:
    struct Question {
        Age asked;
        std::set<ClientId> waitsFor;
    };
    void forgetOld(Age now);

    std::map<u64, Question> open_; // by number, so the oldest is the first
    std::set<ClientId> silent_;
    u64 last_;
};

} // namespace skua::shard
