// ListKeys and OrderDirectory: a depth-first walk in the order of shard/names/order.h, with bounded work.
#include <algorithm>
#include <unordered_map>
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"
#include "shard/names/order.h"
#include "shard/ops/apply.h"
#include "shard/sharing/leases.h"

namespace skua::shard {

namespace {

constexpr std::size_t kMostXattrNames = 8, kMostBytes = 1u << 20;
constexpr std::size_t kMostRead = 16'384, kFirstNames = 64; // A walk may end in the first subdirectory, so it reads few at first.

constexpr u64 kWidestGap = 16;          // between the ids of two neighbours, which bounds the rows that a scan reads in vain
constexpr std::size_t kShortestRun = 8; // A scan costs as much as some lookups.

// Files that were written in the order of their names have neighbouring ids. One scan reads such a run ten times as fast as a
// lookup for each. The result lacks all other inodes.
std::unordered_map<InodeId, Inode> readNeighbours(const Reading& r, std::span<const order::Name> names) {
    std::vector<InodeId> ids;
    for (const order::Name& name : names)
        if (name.target.isFile() && isHere(r.config, name.target)) ids.push_back(name.target);
    std::ranges::sort(ids);
    std::unordered_map<InodeId, Inode> found;
    for (auto first = ids.begin(); first != ids.end();) {
        auto end =
            std::adjacent_find(first, ids.end(), [](InodeId a, InodeId b) { return b.counter() - a.counter() > kWidestGap; });
        if (end != ids.end()) ++end;
        const std::span<const InodeId> run(std::exchange(first, end), end);
        if (run.size() < kShortestRun) continue;
        const auto take = [&](const InodeKey& key, const Inode& row) {
            if (std::ranges::binary_search(run, key.inode)) found.emplace(key.inode, row);
            return key.inode < run.back();
        };
        Inodes::scan(r.rows, Inodes::All{}, take, InodeKey{run.front()});
    }
    return found;
}

// A reply that is full ends with an entry that was not entered, so the sender always gets further.
class KeyWalk {
public:
    KeyWalk(const Reading& r, const ListKeys& op) : r_(r), op_(op) {}

    // False: the reply is full.
    bool enter(InodeId id, const Directory& dir, const std::string& base, const std::string& from, const std::string& prefix) {
        const std::size_t slash = from.find('/');
        const std::string first = slash == from.npos ? from : from.substr(0, slash + 1);
        std::string next = std::max(first, prefix);
        const bool indexed = dir.order == Order::kComplete;
        for (std::size_t most = kFirstNames;; most = std::min(4 * most, room())) {
            const std::vector<order::Name> names = order::read(r_.rows, id, dir, next, most);
            read_ += indexed ? names.size() : dir.entries;
            const auto beyond =
                std::ranges::find_if(names, [&](const order::Name& name) { return !name.key.starts_with(prefix); });
            auto neighbours =
                readNeighbours(r_, std::span(names.begin(), beyond).first(std::min<std::size_t>(beyond - names.begin(), room())));
            for (const order::Name& name : names) {
                if (!name.key.starts_with(prefix)) return true;
                std::optional<Inode> row;
                if (auto read = neighbours.extract(name.target)) row = std::move(read.mapped());
                else if (isHere(r_.config, name.target)) row = Inodes::get(r_.rows, {name.target});
                if (!visit(base + name.key, name.target, std::move(row), name.key == first ? from.substr(first.size()) : ""))
                    return false;
            }
            if (!indexed || names.size() < most) return true;
            next = names.back().key + '\0';
        }
    }

    ListKeys::Reply reply;

private:
    std::size_t room() const { return std::clamp(op_.limit, 1u, kMostKeysAtOnce) - reply.entries.size(); }

    // Only the sender can tell whether its user may list any other directory.
    bool mayList(const Inode& dir) const {
        if (!r_.limits || !r_.limits->squash) return true;
        return (dir.mode & 0555) == 0555 && std::ranges::count(dir.xattrs, "system.posix_acl_access", &Xattr::name) == 0;
    }

    bool visit(const std::string& key, InodeId target, std::optional<Inode> row, const std::string& from) {
        if (row && (leases::isLeased(r_.rows, *row) || (row->directory && row->directory->closed))) row.reset();
        KeyEntry& entry = reply.entries.emplace_back(KeyEntry{key, target, {}, false});
        bytes_ += key.size();
        if (row) entry.described = Described{inodes::attributesOf(target, *row), {}};
        for (std::size_t n = 0; row && n < row->xattrs.size(); n++) {
            if (std::ranges::count(op_.xattrs, row->xattrs[n].name) == 0) continue;
            entry.described->xattrs.push_back(row->xattrs[n]);
            bytes_ += row->xattrs[n].value.value.size();
        }
        if (room() == 0 || bytes_ >= kMostBytes || read_ >= kMostRead) return false;
        if (!op_.deep || !row || !row->directory || key.size() >= kLongestKey) return true;
        if (!order::isReadable(*row->directory) || !mayList(*row)) return true;
        entry.entered = true;
        return enter(target, *row->directory, key, from, "");
    }

    const Reading& r_;
    const ListKeys& op_;
    std::size_t read_ = 0, bytes_ = 0;
};

} // namespace

template <>
Result<ListKeys::Reply> read(const Reading& r, const ListKeys& op) {
    if (op.xattrs.size() > kMostXattrNames) return Error(Code::Invalid, "a listing tells at most 8 extended attributes");
    TRY(const Inode dir, inodes::loadOpenDirectory(r.config, r.rows, op.dir));
    KeyWalk walk(r, op);
    walk.reply.ordering = !order::isReadable(*dir.directory);
    if (!walk.reply.ordering) walk.reply.end = walk.enter(op.dir, *dir.directory, "", op.from, op.prefix);
    return std::move(walk.reply);
}

template <>
Result<Done> apply(Context& ctx, const OrderDirectory& op) {
    auto row = Inodes::get(ctx.rows, {op.directory});
    if (!row || !row->directory || row->directory->order != Order::kNone) return Done{};
    row->directory->order = Order::kBuilding;
    Inodes::put(ctx.rows, {op.directory}, *row);
    expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kOrdering, op.directory.value);
    return Done{};
}

} // namespace skua::shard
