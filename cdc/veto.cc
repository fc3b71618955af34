#include "cdc/veto.h"

#include "cdc/transaction.h"
#include "core/data/names.h"

namespace skua::cdc {

std::optional<Veto> vetoAfterLock(Txn row, const StepDone& lock, raft::Time now) {
    const auto script = scriptOf(row);
    took(*script, row, lock.error, lock.reply.value, now);
    Next next = due(*script, row);
    // A walk uses up a step number. If it fails, the veto may hit an unlock, which is then sent again under a new number.
    for (; std::holds_alternative<Walk>(next); next = due(*script, row)) took(*script, row, {}, {}, now);
    const Send* send = std::get_if<Send>(&next);
    if (row.back || !send) return std::nullopt;
    Veto veto{send->to, {}};
    veto.step.txn = lock.txn;
    veto.step.step = row.step;
    veto.step.action = shard::UnlockEntry{}; // No other step has an empty name, because Script::check() refuses those.
    return veto;
}

Error explainVeto(const Error& refusal) {
    const Error vetoed = checkName("").error();
    if (refusal.code != vetoed.code || refusal.detail != vetoed.detail) return refusal;
    return {Code::Locked, "the servers were too slow to lock it, so nothing was changed; try again"};
}

} // namespace skua::cdc
