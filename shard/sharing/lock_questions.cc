#include "shard/sharing/lock_questions.h"

namespace skua::shard {

AskHolders::Reply LockQuestions::ask(const AskHolders& op, const std::set<ClientId>& holders, Watchers& watchers, Age now) {
    forgetOld(now);
    auto question = open_.find(op.question);
    if (question == open_.end()) {
        if (open_.size() >= kMost) return {};
        question = open_.emplace(++last_, Question{now, holders}).first;
    }
    const u64 number = question->first;
    std::set<ClientId>& waits_for = question->second.waitsFor;
    std::erase_if(waits_for, [&](ClientId client) { return !holders.contains(client); });
    // Each time, because a notice can be lost.
    for (const ClientId holder : waits_for) watchers.tell(holder, {NoticeKind::kLockWanted, op.inode, {}, InodeId{number}});
    std::erase_if(waits_for, [&](ClientId client) { return silent_.contains(client); });
    if (!waits_for.empty()) return {number};
    open_.erase(question);
    return {};
}

void LockQuestions::answered(ClientId holder, const HolderAnswers& op) {
    silent_.erase(holder);
    const auto question = open_.find(op.question);
    if (question == open_.end() || !question->second.waitsFor.contains(holder)) return;
    if (op.closing) open_.erase(question); // the next AskHolders begins another one
    else question->second.waitsFor.erase(holder);
}

void LockQuestions::forgetOld(Age now) {
    while (!open_.empty() && open_.begin()->second.asked.value + kAnswersWithin <= now.value) {
        if (silent_.size() >= kMost) silent_.clear();
        silent_.merge(open_.begin()->second.waitsFor);
        open_.erase(open_.begin());
    }
}

} // namespace skua::shard
