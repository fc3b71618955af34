#include "raft/replica/rows_recovery.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/log.h"
#include "core/base/probe.h"
#include "raft/replica/backup.h"
#include "raft/replica/replica.h"

namespace skua::raft {

bool RowsRecovery::succeeded(RowsReceiver::Written written, Effects& out) {
    if (written == RowsReceiver::Written::kRefused) replica_.rowsRefused(out);
    return written == RowsReceiver::Written::kYes;
}

void RowsRecovery::lose(Moment now, Effects& out) {
    if (replica_.group()->needsRows()) return;
    const GroupId id = replica_.id();
    const bool again = lostAt_.value != 0; // they were tried again, and not replaced
    lostAt_ = now.monotonic;
    if (!again) {
        if (losses_ == 0 || now.monotonic.value > lossesSince_.value + kRowLossesNs) {
            losses_ = 0;
            lossesSince_ = now.monotonic;
        }
        if (++losses_ > kMaxRowLosses)
            return replica_.stop(
                fmt::format(
                    "its rows could not be read, were fetched {} times within an hour, and still cannot be read; check the disk",
                    kMaxRowLosses),
                out);
        out.said.push_back(fmt::format("group {}: its rows cannot be read, so they are copied from another member", id.value));
    }
    PROBE("rows cannot be read, and are asked for");
    if (replica_.leading()) PROBE("a leader cannot read its rows");
    // No mark: the rows are whole but for what cannot be read, and a start tries them again.
    applier_.clear(); // what comes instead has it, or the log hands it out again
    shared_.receiver.drop(id);
    const std::vector<Member> sending_to = shared_.sender.drop(id);
    replica_.step(now, RowsLost{}, out); // This ends the leadership.
    for (const Member& to : sending_to) replica_.step(now, SnapshotEnded{to}, out);
}

void RowsRecovery::tryAgain(Moment now, Effects& out) {
    if (!replica_.group()->needsRows() || lostAt_.value == 0 || now.monotonic.value < lostAt_.value + kTryRowsAgainNs) return;
    lostAt_ = now.monotonic;
    const bool replaced = shared_.receiver.has(replica_.id()) || InstallingRow::has(rows_.reader(), {});
    if (rows_.kv().failed()) rows_.kv().forgive();
    else if (!replaced) replica_.step(now, RowsTriedAgain{rows_.applied().index}, out);
}

void RowsRecovery::freeIfLeft(Moment now, const Members& mapped, Index configuration, u64 after_ns, Effects& out) {
    const GroupId id = replica_.id();
    const Group* group = replica_.group();
    // A map that is older than our log may not know that we have joined.
    const bool left = group && !group->leads() && !group->alone() && !mapped.has(group->self()) &&
                      configuration >= std::max(group->log().configIndex(), Index{1}) && !shared_.receiver.has(id);
    if (!left) return leftAt_.reset();
    if (!leftAt_) leftAt_ = now.monotonic;
    if (now.monotonic.value < leftAt_->value + after_ns) return;
    leftAt_.reset();
    if (isEmpty(rows_.kv(), prefixOf(id), std::string(1, kFirstMachineRow))) return;
    if (!succeeded(shared_.receiver.discard(id, rows_.applied()), out)) return;
    log::info("frees the rows of a group that has left this server group={}", numberOf(id));
    out.freed.push_back(id);
    applier_.clear();
    lostAt_ = {};
    replica_.step(now, RowsLost{}, out);
    replica_.step(now, Keep{0, true}, out);
}

std::optional<RowsSender::Offer> RowsRecovery::offerTo(const Member& to) const {
    const Group* group = replica_.group();
    if (!group || !group->leads() || group->needsRows() || !group->members().has(to)) return std::nullopt;
    return RowsSender::Offer{group->self(), {group->term(), {wire::encode(rows_.applied())}}};
}

void RowsRecovery::offered(Moment now, const SnapshotMessage& m, const OfferRows& offer, Effects& out) {
    Applied applied;
    if (!wire::decodeRow(offer.applied.value, applied) || shared_.receiver.flushing(m.group)) return;
    if (!replica_.group() && !replica_.log().reopen(now, m.to)) return;
    const bool wanted = replica_.step(now, SnapshotOffered{m.from, offer.term, baseOf(applied)}, out).install;
    if (!replica_.group()) return;
    if (!wanted) return shared_.frames.say(SnapshotMessage{m.group, m.to, m.from, m.number, AskRows{false, 0}});
    if (rows_.kv().full()) return; // the sender gives up, and offers it again
    if (!succeeded(shared_.receiver.begin(now, m, rows_.applied(), std::move(applied), shared_.frames), out)) return;
    log::info("copies all rows from the leader group={} applied={}", numberOf(m.group), rows_.applied().index.value);
    applier_.clear(); // the snapshot has it
    lostAt_ = {};
}

void RowsRecovery::gotRows(Moment now, const SnapshotMessage& m, RowsPart& part, Effects& out) {
    succeeded(shared_.receiver.take(now, m, part, out.flush_rows, shared_.frames), out);
}

void RowsRecovery::installed(Moment now, const RowsReceiver::Installation& in, Effects& out) {
    if (!replica_.group()) return;
    rows_.installed(in.applied);
    replica_.log().shutOut(in.applied.shut_out);
    replica_.step(now, SnapshotInstalled{baseOf(in.applied)}, out);
    if (const Group* group = replica_.group()) // The sender hears that it is done.
        shared_.frames.say(SnapshotMessage{replica_.id(), group->self(), in.from, in.number, AskRows{false, in.part}});
}

} // namespace skua::raft
