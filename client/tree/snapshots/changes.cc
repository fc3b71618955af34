#include "client/tree/snapshots/changes.h"

namespace skua::client {

namespace {

constexpr std::size_t kLongestPath = 1u << 20; // In the present, names of different moments can form a loop.

Task<> addChangesOf(Client& client, ShardId shard, shard::DiffSnapshots request, Changes& changes, Result<>& outcome) {
    while (outcome) {
        auto reply = co_await client.metadata.caller().query(groupOf(shard), request);
        if (!reply) outcome = reply.error();
        if (!reply) break;
        for (const shard::EntryChange& one : reply->entries) changes.entries[{one.dir, one.name}] = one;
        for (const shard::InodeChange& one : reply->inodes) changes.inodes[one.inode] = one;
        for (const shard::RangeChange& one : reply->ranges) changes.ranges[one.content].add(one.from, one.to);
        if (!reply->next) break;
        request.cursor = *reply->next;
    }
    co_return Ok{};
}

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

std::optional<Ranges> Changes::editedIn(const shard::InodeChange& change) const {
    if (!change.before || !change.after || change.before->content != change.after->content) return std::nullopt;
    if (std::min(change.before->size, change.after->size) <= kMaxInline) return std::nullopt; // It may have no spans.
    const auto found = ranges.find(change.after->content);
    Ranges edited = found == ranges.end() ? Ranges() : found->second;
    edited.add(change.before->size, change.after->size);
    edited.remove(change.after->size, kMaxFileSize);
    return edited;
}

Task<Result<Changes>> changesBetween(Client& client, VolumeRef volume, SnapshotInfo from, SnapshotInfo to) {
    const shard::DiffSnapshots request{volume.id, std::min(from.id, to.id), std::max(from.id, to.id), {}};
    Changes changes;
    Result<> outcome = Ok{};
    TaskGroup shards;
    for (u16 n = 0; n < std::min(from.shards, to.shards) && from.id != to.id; n++)
        shards.spawn(addChangesOf(client, ShardId{n}, request, changes, outcome));
    co_await shards.all();
    CO_TRY_OK_AT(volume.path, outcome);
    if (from.id < to.id) co_return changes;
    for (auto& one : changes.entries) std::swap(one.second.before, one.second.after);
    for (auto& one : changes.inodes) std::swap(one.second.before, one.second.after);
    co_return changes;
}

Task<Result<std::vector<ChangedPath>>> pathsOfChanges(const SnapshotTree& from, const SnapshotTree& to, const Changes& changes) {
    using Kind = ChangedPath::Kind;
    Paths before(from), after(to);
    std::vector<ChangedPath> all;
    std::multimap<InodeId, std::string> removed;
    for (const auto& one : changes.entries) {
        if (one.second.before.none()) continue;
        CO_TRY(const std::string dir, co_await before.ofDirectory(one.second.dir));
        removed.emplace(one.second.before, dir + "/" + one.second.name);
    }
    for (const auto& one : changes.entries) {
        if (one.second.after.none()) continue;
        CO_TRY(const std::string dir, co_await after.ofDirectory(one.second.dir));
        const auto old = removed.extract(one.second.after);
        all.push_back(
            {old ? Kind::kRenamed : Kind::kAdded, dir + "/" + one.second.name, old ? old.mapped() : "", one.second.after});
    }
    for (const auto& one : removed) all.push_back({Kind::kRemoved, one.second, "", one.first});
    std::map<InodeId, u32> files;
    for (const auto& one : changes.inodes) {
        if (!isModified(one.second)) continue;
        if (!one.first.isDirectory()) files[one.first] = one.second.after->nlink;
        if (!one.first.isDirectory()) continue;
        CO_TRY(const std::string dir, co_await after.ofDirectory(one.first));
        all.push_back({Kind::kModified, dir.empty() ? "/" : dir, "", one.first});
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
