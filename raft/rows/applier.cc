#include "raft/rows/applier.h"

#include "core/base/sim_check.h"

namespace skua::raft {

bool Applier::fetched(u64 number) {
    if (number != fetch_) return false;
    fetch_ = 0;
    return true;
}

void Applier::apply() {
    store::Kv& kv = rows_.kv();
    for (const Entry& entry : unapplied_) {
        if (kv.full() || waitsForFetch()) break;
        ReplicaRows::Effect effect;
        outcomes_.next = rows_.apply(entry, effect, mayFetch_ && !fetches_.covered(entry.index));
        if (outcomes_.next != ReplicaRows::Done::kYes) break;
        outcomes_.effects.push_back(std::move(effect));
    }
    outcomes_.unread = kv.failed();
    kv.forgive(); // the next group of this loop is judged for itself
}

bool Applier::finish(Monotonic now, const Visit& visit, Effects& out) {
    const Outcomes outcomes = std::exchange(outcomes_, {});
    for (const ReplicaRows::Effect& effect : outcomes.effects) {
        SIM_CHECK(!unapplied_.empty() && unapplied_.front().index <= rows_.applied().index);
        visit(unapplied_.front(), effect);
        unapplied_.pop_front();
    }
    if (outcomes.next == ReplicaRows::Done::kCold) fetch_ = fetches_.beginFor(now, unapplied_, rows_, out);
    if (outcomes.unread) rows_.kv().fail();
    return outcomes.next != ReplicaRows::Done::kRefused;
}

} // namespace skua::raft
