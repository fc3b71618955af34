#include "raft/log/log_rest.h"

namespace skua::raft {

void LogRest::put(Rest& rest, LoggedEntry entry) {
    if (entry.term > rest.vote.term) rest.vote = {entry.term, {}};
    if (entry.index <= rest.rows) return;
    const std::size_t at = entry.index.value - rest.rows.value - 1;
    if (at > rest.entries.size()) return;
    if (at < rest.entries.size()) {
        if (entry.term == rest.entries[at].term) return; // carried: the same again
        rest.entries.erase(rest.entries.begin() + static_cast<std::ptrdiff_t>(at), rest.entries.end());
    }
    rest.entries.push_back(std::move(entry));
}

void LogRest::take(const Record& record) {
    const auto [at, fresh] = groups_.try_emplace(record.group);
    Rest& rest = at->second;
    if (fresh) rest.rows = rows_(record.group);
    std::string entry(record.payload);
    if (record.kind == RecordKind::kState || record.kind == RecordKind::kVote) {
        VoteRow vote;
        if (wire::decodeRow(record.payload, vote) && vote.term >= rest.vote.term && vote.term.value <= kMaxCount)
            rest.vote = vote;
        return;
    }
    if (record.kind == RecordKind::kCarried) {
        Carried carried;
        if (!wire::decodeRow(record.payload, carried)) return;
        entry = std::move(carried.entry.value);
    } else if (record.kind == RecordKind::kBase) { // rows came in place of all that was there
        rest.entries.clear();
        return;
    } else if (record.kind != RecordKind::kEntry) return;
    if (auto read = readEntry(record.group, std::move(entry))) put(rest, std::move(*read));
}

std::string LogRest::vote(GroupId group) const {
    const auto at = groups_.find(group);
    return at == groups_.end() ? std::string() : wire::encode(at->second.vote);
}

std::vector<RecordToWrite> LogRest::next(std::size_t bytes) {
    std::vector<RecordToWrite> records;
    for (auto& [group, rest] : groups_)
        for (std::size_t taken = 0; !rest.entries.empty() && bytes > 0; bytes -= std::min(bytes, taken)) {
            taken = rest.entries.front().bytes->size();
            records.push_back({RecordKind::kEntry, group, 0, *rest.entries.front().bytes});
            rest.entries.pop_front();
            rest.rows.value++;
        }
    return records;
}

} // namespace skua::raft
