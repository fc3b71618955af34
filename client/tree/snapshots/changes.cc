#include "client/tree/snapshots/changes.h"

namespace skua::client {

namespace {

constexpr std::size_t kLongestPath = 1u << 20; // In the present, names of different moments can form a loop.

// The paths of inodes in one snapshot.
class Paths {
public:
    explicit Paths(const SnapshotTree& tree) : tree_(tree) {}

    // It lists each directory above it once.
    Task<Result<std::string>> ofDirectory(InodeId dir) {
        std::string path;
        while (dir != tree_.top() && path.size() < kLongestPath) {
            if (!names_.contains(dir)) {
                CO_TRY(const auto found, co_await tree_.find(dir));
                if (found && !listed_.contains(tree_.real(found->parent))) {
                    CO_TRY_OK(co_await list(tree_.real(found->parent)));
                }
            }
            const auto name = names_.find(dir);
            if (name == names_.end()) co_return "/?" + path; // It is being moved.
            path.insert(0, "/" + name->second.second);
            dir = name->second.first;
        }
        co_return path;
    }

    // Walks until it has seen as many names of each file as `wanted` says.
    Task<Result<std::vector<shard::EntryChange>>> namesOf(std::map<InodeId, u32> wanted) {
        std::vector<shard::EntryChange> found;
        for (std::vector<InodeId> dirs{tree_.top()}; !dirs.empty() && !wanted.empty();) {
            const InodeId dir = dirs.back();
            dirs.pop_back();
            CO_TRY(const auto entries, co_await list(dir));
            for (const shard::DirEntry& entry : entries) {
                const InodeId inode = tree_.real(entry.inode);
                if (inode.isDirectory()) dirs.push_back(inode);
                const auto left = wanted.find(inode);
                if (left == wanted.end()) continue;
                found.push_back({dir, entry.name, inode, inode});
                if (--left->second == 0) wanted.erase(left);
            }
        }
        co_return found;
    }

private:
    Task<Result<std::vector<shard::DirEntry>>> list(InodeId dir) {
        auto entries = co_await entriesOf(tree_.client.metadata, tree_.alias(dir));
        if (entries.code() == Code::NotFound) entries = std::vector<shard::DirEntry>();
        CO_TRY_OK(entries);
        listed_.insert(dir);
        for (const shard::DirEntry& entry : *entries)
            if (entry.inode.isDirectory()) names_[tree_.real(entry.inode)] = {dir, entry.name};
        co_return entries;
    }

    const SnapshotTree& tree_;
    std::map<InodeId, std::pair<InodeId, std::string>> names_; // of a directory: its parent, and its name there
    std::set<InodeId> listed_;
};

// A directory's mtime follows its entries, which are told anyway.
bool isModified(const shard::InodeChange& change) {
    if (!change.before || !change.after || change.foreign) return false;
    const Attributes &before = *change.before, &after = *change.after;
    if (!change.inode.isDirectory() || change.xattrs) return true;
    return before.mode != after.mode || before.uid != after.uid || before.gid != after.gid;
}

} // namespace

Changes::Changes(store::Kv& kv, u8 first_slot)
    : entries_(kv, first_slot), inodes_(kv, static_cast<u8>(first_slot + 1)), ranges_(kv, static_cast<u8>(first_slot + 2)) {}

Task<> Changes::addShard(Client& client, ShardId shard, shard::DiffSnapshots request, bool backwards, Result<>& outcome) {
    while (outcome) {
        auto reply = co_await client.metadata.caller.query(groupOf(shard), request);
        if (!reply) outcome = reply.error();
        if (!reply) break;
        for (shard::EntryChange& one : reply->entries) {
            if (backwards) std::swap(one.before, one.after);
            entries_.put(one, one.dir, one.name);
        }
        for (shard::InodeChange& one : reply->inodes) {
            if (backwards) std::swap(one.before, one.after);
            inodes_.put(one, one.inode);
        }
        for (const shard::RangeChange& one : reply->ranges) ranges_.put(one, one.content, one.from, one.to);
        if (!reply->next || !intact()) break;
        request.cursor = *reply->next;
    }
}

Task<Result<>> Changes::find(Client& client, VolumeRef volume, SnapshotInfo from, SnapshotInfo to) {
    const shard::DiffSnapshots request{volume.id, std::min(from.id, to.id), std::max(from.id, to.id), {}};
    Result<> outcome = Ok{};
    TaskGroup shards;
    for (u16 n = 0; n < std::min(from.shards, to.shards) && from.id != to.id; n++)
        shards.spawn(addShard(client, ShardId{n}, request, to.id < from.id, outcome));
    co_await shards.all();
    CO_TRY_OK_AT(volume.path, outcome);
    co_return intact();
}

std::optional<shard::InodeChange> Changes::of(InodeId inode) const { return inodes_.get(inode); }

std::optional<Ranges> Changes::editedIn(const shard::InodeChange& change) const {
    if (!change.before || !change.after || change.before->content != change.after->content) return std::nullopt;
    if (std::min(change.before->size, change.after->size) <= kMaxInline) return std::nullopt; // It may have no spans.
    Ranges edited;
    for (auto all = ranges_.scan(change.after->content); const auto one = all.next();) edited.add(one->from, one->to);
    if (!intact()) return std::nullopt;
    edited.add(change.before->size, change.after->size);
    edited.remove(change.after->size, kMaxFileSize);
    return edited;
}

bool Changes::empty() const {
    if (entries().next()) return false;
    for (auto all = inodes(); const auto one = all.next();)
        if (one->before && one->after) return false;
    return true;
}

Result<> Changes::intact() const {
    TRY_OK(entries_.intact());
    TRY_OK(inodes_.intact());
    return ranges_.intact();
}

Task<Result<std::vector<ChangedPath>>> pathsOfChanges(const SnapshotTree& from, const SnapshotTree& to, const Changes& changes) {
    using Kind = ChangedPath::Kind;
    Paths before(from), after(to);
    std::vector<ChangedPath> all;
    std::multimap<InodeId, std::string> removed;
    for (auto entries = changes.entries(); const auto one = entries.next();) {
        if (one->before.none()) continue;
        CO_TRY(const std::string dir, co_await before.ofDirectory(one->dir));
        removed.emplace(one->before, dir + "/" + one->name);
    }
    for (auto entries = changes.entries(); const auto one = entries.next();) {
        if (one->after.none()) continue;
        CO_TRY(const std::string dir, co_await after.ofDirectory(one->dir));
        const auto old = removed.extract(one->after);
        all.push_back({old ? Kind::kRenamed : Kind::kAdded, dir + "/" + one->name, old ? old.mapped() : "", one->after});
    }
    for (const auto& one : removed) all.push_back({Kind::kRemoved, one.second, "", one.first});
    std::map<InodeId, u32> files;
    for (auto inodes = changes.inodes(); const auto one = inodes.next();) {
        if (!isModified(*one)) continue;
        if (!one->inode.isDirectory()) files[one->inode] = one->after->nlink;
        if (!one->inode.isDirectory()) continue;
        CO_TRY(const std::string dir, co_await after.ofDirectory(one->inode));
        all.push_back({Kind::kModified, dir.empty() ? "/" : dir, "", one->inode});
    }
    CO_TRY(const auto names, co_await after.namesOf(std::move(files)));
    for (const shard::EntryChange& name : names) {
        CO_TRY(const std::string dir, co_await after.ofDirectory(name.dir));
        all.push_back({Kind::kModified, dir + "/" + name.name, "", name.after});
    }
    const auto order = [](const ChangedPath& one) { return std::tuple(one.path, one.kind != Kind::kRemoved, one.kind); };
    std::ranges::sort(all, {}, order);
    co_return all;
}

} // namespace skua::client
