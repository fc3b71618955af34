#include "shard/names/inodes.h"
#include <sys/stat.h>
#include <algorithm>
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "shard/content/contents.h"
#include "shard/content/small_contents.h"
#include "shard/names/holds.h"
#include "shard/names/outbox.h"
#include "shard/sharing/locks.h"
#include "shard/space/quotas.h"
#include "shard/space/totals.h"

namespace skua::shard::inodes {

namespace {

// What an inode adds to the totals, `sign` times.
void addUsage(TotalsRow& totals, const Inode& row, i64 sign) {
    totals.inodes += sign;
    if (row.directory) {
        if (!row.directory->closed) totals.directories += sign;
        return;
    }
    if (S_ISREG(row.mode) && row.nlink > 0) totals.files += sign;
    (row.nlink > 0 ? totals.bytes : totals.past_bytes) += sign * static_cast<i64>(row.stored);
}

bool hasSpans(const Inode& row) { return !row.content.none() && !small::is(row); }

bool keptAlive(const Context& ctx, InodeId id, const Inode& row) {
    if (row.directory) {
        if (!row.directory->closed || row.pins > 0) return true;
        if (anyRow<PastEntries>(ctx.rows, DirPrefix{id})) return true;
    } else if (row.nlink > 0 || row.pins > 0) {
        return true;
    }
    const bool held = holds::heldUntil(ctx, id.value).has_value();
    if (held) PROBE("a hold keeps an inode that has no name and no past");
    return held;
}

} // namespace

void recount(Context& ctx, const std::optional<Inode>& before, const Inode* after) {
    TotalsRow difference;
    if (before) addUsage(difference, *before, -1);
    if (after) addUsage(difference, *after, 1);
    if (before || after) totals::add(ctx, difference, after ? after->volume : before->volume);
    if (after && !after->volume.none() && hasSpans(*after) && !(before && before->content == after->content && hasSpans(*before)))
        ContentVolumes::put(ctx.rows, {after->content}, {after->volume});
    quotas::count(ctx, before ? &*before : nullptr, after);
}

Result<Inode> load(const ShardConfig& config, const store::Reader& rows, InodeId id) {
    if (!id.wellFormed()) return Error(Code::Invalid, "that is no inode's id");
    if (!isHere(config, id)) return notHere(id, config.shard);
    return Inodes::find(rows, {id}, noInode(id));
}

Result<Inode> loadDirectory(const ShardConfig& config, const store::Reader& rows, InodeId id) {
    auto row = load(config, rows, id);
    if (row && !row->directory) row = Error(Code::NotDirectory, show(id));
    return row;
}

Result<Inode> loadOpenDirectory(const ShardConfig& config, const store::Reader& rows, InodeId id) {
    TRY(Inode row, loadDirectory(config, rows, id));
    if (row.directory->closed) return Error(Code::NotFound, show(id) + " was removed");
    return row;
}

void store(Context& ctx, InodeId id, const Inode& row) {
    SIM_CHECK(isHere(ctx.config, id) && id.isDirectory() == row.directory.has_value());
    recount(ctx, Inodes::get(ctx.rows, {id}), &row);
    Inodes::put(ctx.rows, {id}, row);
}

void add(Context& ctx, InodeId id, const Inode& row) {
    SIM_CHECK(isHere(ctx.config, id) && id.isDirectory() == row.directory.has_value());
    recount(ctx, std::nullopt, &row);
    Inodes::put(ctx.rows, {id}, row, /*fresh=*/!id.isDirectory()); // A reservation gives out each id only once.
}

void remove(Context& ctx, InodeId id) {
    recount(ctx, Inodes::get(ctx.rows, {id}), nullptr);
    Inodes::erase(ctx.rows, {id});
}

Attributes attributesOf(InodeId id, const Inode& row) {
    Attributes a;
    a.inode = id;
    a.mode = row.mode;
    a.uid = row.uid;
    a.gid = row.gid;
    a.nlink = static_cast<u32>(std::max(row.nlink, 0));
    a.size = row.size;
    a.atime = row.atime;
    a.mtime = row.mtime;
    a.ctime = row.ctime;
    a.birth = row.birth;
    a.stored = row.stored;
    a.content = row.content;
    a.generation = row.generation;
    a.device = row.device;
    if (row.directory) {
        a.parent = row.directory->parent;
        a.entries = row.directory->entries;
        if (row.directory->closed) a.nlink = 0;
    }
    return a;
}

std::optional<Attributes> attributesHere(const ShardConfig& config, const store::Reader& rows, InodeId id) {
    if (!isHere(config, id)) return std::nullopt;
    auto row = Inodes::get(rows, {id});
    if (!row) return std::nullopt;
    return attributesOf(id, *row);
}

Result<Inode> fresh(const Context& ctx, InodeId id, const NewInode& made) {
    const InodeType type = S_ISDIR(made.mode)   ? InodeType::kDirectory
                           : S_ISREG(made.mode) ? InodeType::kFile
                                                : InodeType::kSpecial;
    if (!id.wellFormed() || id.type() != type) return Error(Code::Invalid, "the new inode's id has another type");
    if (!isHere(ctx.config, id)) return notHere(id, ctx.config.shard);
    if (type == InodeType::kDirectory && Inodes::has(ctx.rows, {id})) return Error::exists(id);
    Inode row;
    row.mode = made.mode;
    row.uid = made.uid;
    row.gid = made.gid;
    row.nlink = type == InodeType::kDirectory ? 2 : 1;
    row.atime = row.mtime = row.ctime = row.birth = ctx.stamp();
    return row;
}

void count(Context& ctx, const CountLinks& message) {
    if (isHere(ctx.config, message.inode)) countHere(ctx, message);
    else outbox::send(ctx, message.inode.shard(), message, /*answer_waits=*/message.nlink != 0);
}

void countHere(Context& ctx, const CountLinks& message) {
    auto row = Inodes::get(ctx.rows, {message.inode});
    if (!row) return;
    row->nlink += message.nlink;
    row->pins += message.pins;
    if (message.ctime.value != 0) row->ctime = std::max(row->ctime, message.ctime);
    store(ctx, message.inode, *row);
    if (message.hold.value != 0) holds::put(ctx, message.inode.value, message.hold);
    reconsider(ctx, message.inode);
}

Result<> addLink(const Context& ctx, Inode& row) {
    if (row.directory) return Error(Code::NotPermitted, "a directory has one name only");
    if (row.nlink <= 0) return Error(Code::NotFound, "it was removed");
    if (row.nlink >= static_cast<i32>(kMaxLinks)) return Code::TooManyLinks;
    row.nlink++;
    row.ctime = ctx.stamp();
    return Ok{};
}

void reconsider(Context& ctx, InodeId id) {
    if (!id.wellFormed() || !isHere(ctx.config, id)) return;
    auto row = Inodes::get(ctx.rows, {id});
    if (!row || keptAlive(ctx, id, *row)) return;
    SIM_CHECK(!row->directory || row->directory->entries == 0); // invariant 1
    // The inode first; what it held follows in bounded steps.
    remove(ctx, id);
    if (id.isFile()) locks::forget(ctx, id);
    if (id.isFile()) contents::inodeDied(ctx, id, *row);
}

void placeIn(const store::Reader& rows, InodeId dir, Inode& row) {
    const auto parent = Inodes::get(rows, {dir});
    if (!parent) return;
    row.quota = quotas::rootOf(*parent);
    row.volume = parent->volume;
}

bool dropPrivileges(const Context& ctx, Inode& row) {
    if (!ctx.limits || !ctx.limits->squash || row.directory) return false;
    const bool set_id = (std::exchange(row.mode, row.mode & ~kSetId) & kSetId) != 0;
    return std::erase_if(row.xattrs, [](const Xattr& xattr) { return xattr.name == kCapabilities; }) > 0 || set_id;
}

Result<> checkXattr(std::string_view name, const Bytes& value) {
    if (name.size() > kMaxXattrName) return Error(Code::NameTooLong, "the name of an attribute has at most 255 bytes");
    if (name.empty() || name.find('\0') != name.npos) return Error(Code::Invalid, "an attribute's name is empty or has a NUL");
    if (value.value.size() > kMaxXattrs) return Error(Code::NoSpace, "attributes take at most 4 KiB in all");
    return Ok{};
}

Result<> checkXattrs(const std::vector<Xattr>& xattrs) {
    std::size_t bytes = 0;
    for (const Xattr& x : xattrs) {
        TRY_OK(checkXattr(x.name, x.value));
        bytes += x.name.size() + x.value.value.size();
    }
    if (bytes > kMaxXattrs) return Error(Code::NoSpace, "attributes take at most 4 KiB in all");
    return Ok{};
}

Result<> setXattrs(Inode& row, const std::vector<Xattr>& xattrs) {
    row.xattrs = xattrs;
    std::ranges::sort(row.xattrs, {}, &Xattr::name);
    if (std::ranges::adjacent_find(row.xattrs, {}, &Xattr::name) == row.xattrs.end()) return Ok{};
    return Error(Code::Invalid, "an attribute is there twice");
}

Result<> makeDirectory(Inode& row, InodeId parent, const DirectoryTraits& traits) {
    TRY_OK(checkXattrs(traits.xattrs));
    row.directory.emplace();
    row.directory->parent = parent;
    if (traits.ordered) row.directory->order = Order::kComplete;
    return setXattrs(row, traits.xattrs);
}

} // namespace skua::shard::inodes
