#include "raft/rows/rows_receiver.h"

#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "core/wire/key.h"
#include "raft/rows/replica_rows.h"
#include "raft/rows/rows_sender.h"

namespace skua::raft {

bool RowsReceiver::flushing(GroupId group) const {
    auto at = installing_.find(group);
    return at != installing_.end() && at->second.flush != 0;
}

RowsReceiver::Written RowsReceiver::discard(GroupId group, const Applied& now_applied, u64 number) {
    store::Batch mark;
    const std::string prefix = prefixOf(group);
    mark.put(prefix + kInstallingKey, wire::encode(Installing{number}));
    if (now_applied.index.value != 0) mark.put(prefix + kAppliedKey, wire::encode(now_applied));
    store::Kv& kv = loops_.rowsOf(group);
    if (kv.replace(prefix, wire::afterPrefix(prefix), mark)) return Written::kYes;
    return kv.refusedForRoom() ? Written::kNoRoom : Written::kRefused;
}

RowsReceiver::Written RowsReceiver::begin(Moment now, const SnapshotMessage& m, const Applied& now_applied, Applied offered,
                                          Frames& frames) {
    PROBE("a snapshot is installed");
    SIM_CHECK(offered.index >= now_applied.index && !flushing(m.group));
    if (const Written marked = discard(m.group, now_applied, m.number); marked != Written::kYes) return marked;
    installing_[m.group] = {
        .from = m.from, .number = m.number, .applied = std::move(offered), .asked = now.monotonic, .heard = now.monotonic};
    frames.say(SnapshotMessage{m.group, m.to, m.from, m.number, AskRows{true, 0}});
    return Written::kYes;
}

RowsReceiver::Written RowsReceiver::take(Moment now, const SnapshotMessage& m, RowsPart& part, u64& flush, Frames& frames) {
    auto at = installing_.find(m.group);
    if (at == installing_.end() || at->second.number != m.number || at->second.part != part.part || at->second.flush != 0)
        return Written::kYes;
    Installation& in = at->second;
    in.heard = now.monotonic;
    const std::string prefix = prefixOf(m.group);
    store::Batch batch;
    for (RowOf& row : part.rows) {
        if (row.key.value < in.done || row.key.value == kAppliedKey || row.key.value == kInstallingKey)
            return Written::kYes; // not what was asked for
        batch.put(prefix + row.key.value, row.value.value);
    }
    if (part.last) {
        batch.put(prefix + kAppliedKey, wire::encode(in.applied));
        batch.erase(prefix + kInstallingKey);
    }
    const std::string done = part.rows.empty() ? in.done : part.rows.back().key.value + '\0';
    store::Kv& kv = loops_.rowsOf(m.group);
    if (!kv.write(batch)) return kv.refusedForRoom() ? Written::kNoRoom : Written::kRefused;
    in.part++;
    in.done = done;
    if (part.last) {
        in.flush = flush = ++lastFlush_;
        return Written::kYes;
    }
    in.asked = now.monotonic;
    frames.say(SnapshotMessage{m.group, m.to, m.from, m.number, AskRows{true, in.part}});
    return Written::kYes;
}

std::map<GroupId, RowsReceiver::Installation> RowsReceiver::flushed(u64 flush) {
    std::map<GroupId, Installation> all;
    for (auto& [group, in] : installing_)
        if (in.flush != 0 && in.flush <= flush) all[group] = std::move(in);
    for (const auto& [group, _] : all) installing_.erase(group);
    return all;
}

void RowsReceiver::tick(Moment now, const std::function<Member(GroupId)>& self, Frames& frames) {
    for (auto at = installing_.begin(); at != installing_.end();) {
        Installation& in = at->second;
        const Member we = self(at->first);
        if (we.store == 0 || (in.flush == 0 && now.monotonic.value >= in.heard.value + kSnapshotDeadNs)) {
            at = installing_.erase(at); // the mark stays, and the group says that it needs rows
            continue;
        }
        if (in.flush == 0 && now.monotonic.value >= in.asked.value + kAskAgainNs) {
            in.asked = now.monotonic;
            frames.say(SnapshotMessage{at->first, we, in.from, in.number, AskRows{true, in.part}});
        }
        ++at;
    }
}

} // namespace skua::raft
