#include "raft/consensus/backlog.h"

namespace skua::raft {

namespace {
struct BacklogPart {
    std::vector<Bytes> entries;
    FIELDS(entries)
};
} // namespace

void Backlog::add(const GroupLog& log, Index last, std::size_t part_bytes, const MakeBacklogFile& make) {
    if (!file_) {
        if (make) file_ = make();
        if (!file_) return;
        terms_[log.base().index] = log.base().term;
    }
    CHECK(ends_.empty() || ends_.back() == log.base().index);
    for (Index i = log.first(); i <= last;) {
        BacklogPart part;
        for (std::size_t bytes = 0; i <= last; i.value++) {
            const LoggedEntry& entry = log.at(i);
            bytes += entry.bytes->size();
            if (bytes > part_bytes && !part.entries.empty()) break;
            if (entry.term != terms_.rbegin()->second) terms_[i] = entry.term;
            part.entries.push_back(Bytes{*entry.bytes});
        }
        if (!file_->append(wire::encode(part))) return clear();
        ends_.push_back(Index{i.value - 1});
    }
}

std::vector<Bytes> Backlog::read(Index first) {
    const auto end = std::lower_bound(ends_.begin(), ends_.end(), first);
    CHECK(end != ends_.end() && first > start());
    const auto bytes = file_->read(static_cast<std::size_t>(end - ends_.begin()));
    const u64 wanted = end->value - first.value + 1;
    BacklogPart part;
    if (!bytes || !wire::decode(*bytes, part) || part.entries.size() < wanted) {
        clear();
        return {};
    }
    part.entries.erase(part.entries.begin(), part.entries.end() - static_cast<std::ptrdiff_t>(wanted));
    return std::move(part.entries);
}

} // namespace skua::raft
