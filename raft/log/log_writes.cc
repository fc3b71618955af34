#include "raft/log/log_writes.h"

#include <algorithm>

namespace skua::raft {

namespace {
RecordKind kindOf(GroupRecordKind kind) {
    switch (kind) {
        case GroupRecordKind::kEntry: return RecordKind::kEntry;
        case GroupRecordKind::kVote: return RecordKind::kVote;
        case GroupRecordKind::kBase: break;
    }
    return RecordKind::kBase;
}
} // namespace

void LogWrites::add(GroupId group, const std::vector<GroupRecord>& records, u64 group_write) {
    for (std::size_t i = 0; i < records.size(); i++) {
        const u64 whole = i + 1 == records.size() ? group_write : 0;
        gathered_.push_back({0, whole, false, {kindOf(records[i].kind), group, 0, *records[i].payload}});
    }
}

void LogWrites::carry(RecordToWrite record) {
    gathered_.push_back({0, 0, true, std::move(record)});
    carrying_++;
}

u64 LogWrites::next(u64 most, std::vector<RecordToWrite>& records) {
    if (gathered_.empty() || lastWrite_ - durableWrite_ >= most) return 0;
    lastWrite_++;
    // Bounded, because the log refuses a write of half a segment. The rest goes when this one is durable.
    for (std::size_t bytes = 0; !gathered_.empty();) {
        Logged& l = gathered_.front();
        const std::size_t size = l.record.payload.size() + 64;
        if (bytes != 0 && bytes + size > kMaxWriteBytes) break;
        bytes += size;
        l.write = lastWrite_;
        records.push_back(std::move(l.record));
        logged_.push_back(std::move(l));
        gathered_.pop_front();
    }
    return lastWrite_;
}

std::map<GroupId, u64> LogWrites::durable(u64 write) {
    durableWrite_ = std::max(durableWrite_, write);
    std::map<GroupId, u64> done;
    while (!logged_.empty() && logged_.front().write <= durableWrite_) {
        const Logged& l = logged_.front();
        if (l.again) carrying_--;
        if (l.group_write != 0) done[l.record.group] = l.group_write;
        logged_.pop_front();
    }
    return done;
}

} // namespace skua::raft
