#include "shard/sharing/watchers.h"

#include <algorithm>
#include <utility>

namespace skua::shard {

std::optional<Result<Watch::Reply>> Watchers::poll(ClientId client, const Watch& op, Age now, bool last) {
    if (client == ClientId{}) return Error(Code::Invalid, "a watch needs a client id");
    if (watchers_.size() >= kMostWatchers && !watchers_.contains(client))
        return Error(Code::TooLarge, "too many mounts watch this shard");
    Watcher& watcher = watchers_[client];
    if (watcher.cursor == 0) makeGap(watcher);
    watcher.heard = now;
    if (op.cursor != watcher.cursor) return Watch::Reply{watcher.cursor, true, {}};
    if (watcher.notices.empty() && !last) return std::nullopt;
    if (!watcher.notices.empty()) watcher.cursor = ++lastCursor_;
    const std::set<Notice> notices = std::exchange(watcher.notices, {});
    return Watch::Reply{watcher.cursor, false, {notices.begin(), notices.end()}};
}

Watch::Reply Watchers::peek(ClientId client) const {
    const auto found = watchers_.find(client);
    if (found == watchers_.end()) return {};
    const Watcher& watcher = found->second;
    return {watcher.cursor, false, {watcher.notices.begin(), watcher.notices.end()}};
}

void Watchers::looked(ClientId client, InodeId inode) {
    if (!watchers_.contains(client)) return;
    std::vector<ClientId>& clients = recent_[inode];
    const auto at = std::ranges::lower_bound(clients, client);
    if (at != clients.end() && *at == client) return;
    clients.insert(at, client);
    if (++looks_ < kMostLooks) return;
    turnOver();
    earlier_ = {};
    for (auto& [_, watcher] : watchers_) makeGap(watcher);
}

std::vector<ClientId> Watchers::othersAt(InodeId inode, ClientId but) const {
    std::vector<ClientId> others;
    for (const Looks* looks : {&recent_, &earlier_})
        if (const auto found = looks->find(inode); found != looks->end())
            std::ranges::remove_copy(found->second, std::back_inserter(others), but);
    return others;
}

void Watchers::wrote(ClientId writer, const store::Transaction& rows) {
    if (watchers_.empty()) return;
    for (const store::RowView& row : rows.writes()) {
        const std::string_view key = row.key.substr(rows.prefix().size());
        if (InodeKey at; key.starts_with(Inodes::kTable) && wire::decodeKey(key.substr(1), at)) {
            looked(writer, at.inode);
            const std::vector<ClientId> others = othersAt(at.inode, writer);
            if (others.empty()) continue;
            Inode inode;
            const bool bare = row.value && wire::decodeRow(*row.value, inode) && inode.xattrs.empty();
            for (const ClientId other : others)
                tell(other, {bare ? NoticeKind::kBareInode : NoticeKind::kInode, at.inode, {}, {}});
        } else if (EntryKey name; key.starts_with(Entries::kTable) && wire::decodeKey(key.substr(1), name)) {
            Entry entry;
            if (row.value) (void)wire::decodeRow(*row.value, entry);
            for (const ClientId other : othersAt(name.dir, writer))
                tell(other, {NoticeKind::kName, name.dir, name.name, entry.target});
        }
    }
}

void Watchers::tell(ClientId client, const Notice& notice) {
    const auto found = watchers_.find(client);
    if (found == watchers_.end()) return;
    if (found->second.notices.size() >= kMostNotices) makeGap(found->second);
    found->second.notices.insert(notice);
}

void Watchers::makeGap(Watcher& watcher) {
    watcher.cursor = ++lastCursor_;
    watcher.notices.clear();
}

void Watchers::turnOver() {
    earlier_ = std::exchange(recent_, {});
    looks_ = 0;
}

void Watchers::forgetOld(Age now) {
    if (now.value < turned_.value + kRemembered) return;
    turned_ = now;
    turnOver();
    std::erase_if(watchers_, [&](const auto& one) { return one.second.heard.value + kRemembered < now.value; });
}

} // namespace skua::shard
