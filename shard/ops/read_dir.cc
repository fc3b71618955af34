// Cookies are hashes, so a position stays right while names come and go. Names with equal hashes have one
// cookie: a reply does not end between them, but for a limit that only an attack can reach.
#include <algorithm>
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

namespace {
constexpr u32 kMostEntries = 4096, kMostAtAll = 4 * kMostEntries;
constexpr std::size_t kShortXattrs = 512; // bytes of one inode: enough for access control lists and labels

void describe(const Reading& r, DirEntry& entry, bool with_xattrs) {
    auto row = isHere(r.config, entry.inode) ? Inodes::get(r.rows, {entry.inode}) : std::nullopt;
    if (!row) return;
    entry.attributes = inodes::attributesOf(entry.inode, *row);
    std::size_t bytes = 0;
    for (const Xattr& xattr : row->xattrs) bytes += xattr.name.size() + xattr.value.value.size();
    if (with_xattrs && bytes <= kShortXattrs) entry.xattrs = std::move(row->xattrs);
}
} // namespace

template <>
Result<ReadDir::Reply> read<ReadDir>(const Reading& r, const ReadDir& op) {
    TRY(const Inode dir, inodes::loadOpenDirectory(r.config, r.rows, op.dir));
    if (op.limit == 0) return Error(Code::Invalid, "a limit of 0 entries");
    const u32 limit = std::min(op.limit, kMostEntries);
    ReadDir::Reply reply;
    reply.parent = dir.directory->parent;
    reply.end = true;
    EntryKey from{op.dir, 0, {}};
    if (op.cookie >= kFirstCookie) from.hash = op.cookie - kFirstCookie + 1;
    Entries::scan(
        r.rows, DirPrefix{op.dir},
        [&](const EntryKey& key, const Entry& entry) {
            if (entry.target.none()) return true; // a name that a transaction holds free
            const u64 cookie = key.hash + kFirstCookie;
            const bool full = reply.entries.size() >= limit && reply.entries.back().cookie != cookie;
            if (full || reply.entries.size() >= kMostAtAll) {
                reply.end = false;
                return false;
            }
            reply.entries.push_back({cookie, key.name, entry.target, {}});
            return true;
        },
        from);
    for (DirEntry& e : reply.entries) describe(r, e, op.xattrs);
    return reply;
}

} // namespace skua::shard
