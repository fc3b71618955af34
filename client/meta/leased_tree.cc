#include "client/meta/leased_tree.h"

#include <sys/stat.h>
#include <algorithm>
#include "core/data/generation.h"
#include "core/data/name_order.h"
#include "core/data/names.h"

namespace skua::client {

namespace {
constexpr u32 kModeBits = 07777;
constexpr u32 kHashBits = 62; // core/data/name_order.h
// A directory that fits into the tree is read in few requests. Of a larger one, the tree reads little more than it needs.
constexpr u32 kLargeDirectory = 16'384, kNamesInSlice = 512, kNamesInSliceOfLarge = 8;

// Reads of an inode in another shard would not wait for this shard's batch, and would show the old link count.
bool isElsewhere(InodeId inode, InodeId dir) { return !inode.none() && inode.shard() != dir.shard(); }

Error noSuchName(const std::string& name) { return Error(Code::NotFound, "name " + name.substr(0, 120)); }

bool isInline(const std::optional<Bytes>& bytes, u64 size) { return bytes && bytes->value.size() == size && size <= kMaxInline; }

template <class Op>
void setGiven(Attributes& a, const Op& op, Wall now) {
    if (op.mode) a.mode = (a.mode & ~kModeBits) | (*op.mode & kModeBits);
    a.uid = op.uid.value_or(a.uid);
    a.gid = op.gid.value_or(a.gid);
    a.atime = op.atime.value_or(a.atime);
    a.ctime = shard::changeTime(op.ctime, a.ctime, now);
}
} // namespace

void LeasedTree::lease(const Attributes& empty_dir) {
    dirs_[empty_dir.inode];
    owned_[empty_dir.inode] = {empty_dir, empty_dir.parent};
}

void LeasedTree::take(const Attributes& existing_dir) {
    lease(existing_dir);
    Taken& taken = taken_[existing_dir.inode] = {0, {}, ++takings_};
    const u32 most = existing_dir.entries > kLargeDirectory ? kNamesInSliceOfLarge : kNamesInSlice;
    while ((existing_dir.entries >> taken.bits) > most) taken.bits++;
}

std::optional<LeasedTree::Slice> LeasedTree::missing(InodeId dir, const std::string& name) const {
    const auto taken = taken_.find(dir);
    if (taken == taken_.end()) return std::nullopt;
    const u64 within = (u64{1} << (kHashBits - taken->second.bits)) - 1, first = hashOfName(name) & ~within;
    if (taken->second.known.contains(first)) return std::nullopt;
    return Slice{dir, first, first | within, taken->second.taking};
}

void LeasedTree::learn(const Slice& slice, const std::vector<shard::LeasedName>& names) {
    const auto taken = taken_.find(slice.dir);
    if (taken == taken_.end() || taken->second.taking != slice.taking) return;
    if (!taken->second.known.insert(slice.first_hash).second) return; // The tree may have decided about its names since.
    slices_++;
    for (const shard::LeasedName& one : names) names_ += dirs_.at(slice.dir).emplace(one.name, one.target).second;
}

std::vector<shard::Notice> LeasedTree::release(InodeId dir) {
    const auto names = dirs_.extract(dir);
    if (!names) return {};
    owned_.erase(dir);
    names_ -= names.mapped().size();
    if (const auto taken = taken_.extract(dir)) slices_ -= taken.mapped().known.size();
    std::vector<shard::Notice> notices{{shard::NoticeKind::kInode, dir, {}, {}}};
    for (const auto& [name, inode] : names.mapped()) {
        if (!inode.isDirectory()) owned_.erase(inode);
        notices.push_back({shard::NoticeKind::kName, dir, name, {}});
        notices.push_back({shard::NoticeKind::kInode, inode, {}, {}});
    }
    return notices;
}

std::optional<InodeId> LeasedTree::find(InodeId dir, const std::string& name) const {
    const auto names = dirs_.find(dir);
    if (names == dirs_.end() || !checkName(name) || missing(dir, name)) return std::nullopt;
    const auto found = names->second.find(name);
    if (found == names->second.end()) return InodeId{};
    if (found->second.none()) return std::nullopt;
    return found->second;
}

Attributes* LeasedTree::attributesOf(InodeId inode) {
    const auto found = owned_.find(inode);
    return found == owned_.end() ? nullptr : &found->second.attributes;
}

void LeasedTree::add(InodeId dir, const std::string& name, InodeId target, Wall now) {
    names_ += dirs_.at(dir).insert_or_assign(name, target).second;
    Attributes& a = owned_.at(dir).attributes;
    a.entries++;
    a.nlink += target.isDirectory();
    a.mtime = a.ctime = now;
}

void LeasedTree::remove(InodeId dir, const std::string& name, Wall now) {
    const InodeId target = dirs_.at(dir).extract(name).mapped();
    names_--;
    Attributes& a = owned_.at(dir).attributes;
    a.entries--;
    a.nlink -= target.isDirectory();
    a.mtime = a.ctime = now;
}

void LeasedTree::dropLink(InodeId inode, Wall now) {
    Attributes* a = attributesOf(inode);
    if (!a) return;
    a->ctime = std::max(a->ctime, now);
    if (--a->nlink == 0) owned_.erase(inode);
}

Attributes& LeasedTree::make(InodeId dir, const std::string& name, InodeId inode, u32 mode, u32 uid, u32 gid, Wall now) {
    add(dir, name, inode, now);
    Attributes& a = (owned_[inode] = {{}, dir}).attributes;
    a.inode = inode;
    a.mode = mode;
    a.uid = uid;
    a.gid = gid;
    a.nlink = inode.isDirectory() ? 2 : 1;
    a.atime = a.mtime = a.ctime = a.birth = now;
    return a;
}

bool LeasedTree::reserve(InodeId dir, const std::string& name) {
    if (find(dir, name) != InodeId{}) return false;
    dirs_.at(dir)[name] = {};
    names_++;
    return true;
}

void LeasedTree::fill(InodeId dir, const std::string& name, const shard::CommitFile::Reply& file) {
    if (leased(dir)) add(dir, name, file.attributes.inode, file.timeOfDirectory());
}

// --- reads -------------------------------------------------------------------------------------------------

LeasedTree::Local<shard::Lookup> LeasedTree::answer(const shard::Lookup& op) const {
    const auto there = find(op.dir, op.name);
    if (!there) return std::nullopt;
    if (there->none()) return noSuchName(op.name);
    shard::Lookup::Reply reply;
    reply.inode = *there;
    if (const auto own = owned_.find(*there); own != owned_.end()) reply.attributes = own->second.attributes;
    return reply;
}

LeasedTree::Local<shard::ReadDir> LeasedTree::answer(const shard::ReadDir& op) const {
    const auto names = dirs_.find(op.dir);
    if (names == dirs_.end() || taken(op.dir) || op.cookie >= kFirstCookie || names->second.size() >= op.limit)
        return std::nullopt;
    shard::ReadDir::Reply reply{owned_.at(op.dir).dir, {}, true};
    for (const auto& [name, inode] : names->second) {
        if (inode.none()) return std::nullopt;
        reply.entries.push_back({hashOfName(name) + kFirstCookie, name, inode, {}});
        const auto own = owned_.find(inode);
        if (own == owned_.end()) continue;
        reply.entries.back().attributes = own->second.attributes;
        if (op.xattrs) reply.entries.back().xattrs.emplace();
    }
    std::ranges::sort(reply.entries, {}, &shard::DirEntry::cookie);
    return reply;
}

LeasedTree::Local<shard::GetAttr> LeasedTree::answer(const shard::GetAttr& op) const {
    shard::GetAttr::Reply reply;
    for (const InodeId inode : op.inodes) {
        const auto own = owned_.find(inode);
        if (own == owned_.end()) return std::nullopt;
        reply.attributes.emplace_back(own->second.attributes);
    }
    return reply;
}

LeasedTree::Local<shard::GetXattr> LeasedTree::answer(const shard::GetXattr& op) const {
    if (!owned_.contains(op.inode)) return std::nullopt;
    return Error(Code::NoAttribute);
}

LeasedTree::Local<shard::ListXattr> LeasedTree::answer(const shard::ListXattr& op) const {
    if (!owned_.contains(op.inode)) return std::nullopt;
    return shard::ListXattr::Reply{};
}

// --- changes -----------------------------------------------------------------------------------------------

LeasedTree::Local<shard::CommitFile> LeasedTree::decide(const shard::CommitFile& op, Wall now) {
    const auto there = find(op.dir, op.name);
    if (!there || op.commit_mode != shard::CommitMode::kCreate) return std::nullopt;
    if (!there->none()) return Error::exists(*there);
    if (!isInline(op.content.inline_bytes, op.content.size) || !op.xattrs.empty()) return std::nullopt;
    Attributes& a = make(op.dir, op.name, op.inode, S_IFREG | (op.mode & kModeBits), op.uid, op.gid, now);
    a.content = op.content.content;
    a.generation = kFirstGeneration;
    a.size = a.stored = op.content.size;
    if (op.atime != Wall{}) a.atime = op.atime;
    if (op.mtime != Wall{}) a.mtime = op.mtime;
    a.ctime = shard::changeTime(op.ctime, {}, now);
    a.birth = op.birth == Wall{} ? a.ctime : std::min(op.birth, a.ctime);
    return shard::CommitFile::Reply{a, {}, now};
}

// Only the first edit: a shard that was recovered gives another generation than the next one (core/data/generation.h).
LeasedTree::Local<shard::EditContent> LeasedTree::decide(const shard::EditContent& op, Wall now) {
    Attributes* a = attributesOf(op.inode);
    if (!a || a->content != op.content || a->generation != op.base || op.base != kFirstGeneration) return std::nullopt;
    if (!isInline(op.inline_bytes, op.size) || op.locks != Age{}) return std::nullopt;
    a->generation.value++;
    a->size = a->stored = op.size;
    a->mtime = op.mtime.value_or(now);
    setGiven(*a, op, now);
    return shard::EditContent::Reply{*a};
}

LeasedTree::Local<shard::SetAttr> LeasedTree::decide(const shard::SetAttr& op, Wall now) {
    Attributes* a = attributesOf(op.inode);
    if (!a) return std::nullopt;
    if (op.by_reading) {
        a->atime = op.atime.value_or(a->atime);
        return shard::SetAttr::Reply{*a};
    }
    setGiven(*a, op, now);
    if (op.atime_now) a->atime = now;
    a->mtime = op.mtime_now ? now : op.mtime.value_or(a->mtime);
    return shard::SetAttr::Reply{*a};
}

LeasedTree::Local<shard::Symlink> LeasedTree::decide(const shard::Symlink& op, Wall now) {
    const auto there = find(op.dir, op.name);
    if (!there || op.target.contains('\0')) return std::nullopt;
    if (!there->none()) return Error::exists(*there);
    Attributes& a = make(op.dir, op.name, op.inode, S_IFLNK | 0777, op.uid, op.gid, now);
    a.size = op.target.size();
    return shard::Symlink::Reply{a};
}

LeasedTree::Local<shard::MakeDirHere> LeasedTree::decide(const shard::MakeDirHere& op, Wall now) {
    const auto there = find(op.dir, op.name);
    if (!there) return std::nullopt;
    if (!there->none()) return Error::exists(*there);
    Attributes& a = make(op.dir, op.name, op.inode, S_IFDIR | (op.mode & kModeBits), op.uid, op.gid, now);
    a.parent = op.dir;
    dirs_[op.inode];
    return shard::MakeDirHere::Reply{a, true};
}

LeasedTree::Local<shard::RemoveDirHere> LeasedTree::decide(const shard::RemoveDirHere& op, Wall now) {
    const auto there = find(op.dir, op.name);
    if (there && there->none()) return noSuchName(op.name);
    if (!there || !leased(*there)) return std::nullopt;
    if (const auto taken = taken_.find(*there); taken != taken_.end()) {
        if (owned_.at(*there).attributes.entries > 0) return Error(Code::NotEmpty);
        // It may have a locked name.
        if (taken->second.known.size() < u64{1} << taken->second.bits || !dirs_.at(*there).empty()) return std::nullopt;
    }
    if (!dirs_.at(*there).empty()) return Error(Code::NotEmpty);
    remove(op.dir, op.name, now);
    release(*there);
    return shard::RemoveDirHere::Reply{*there};
}

LeasedTree::Local<shard::Unlink> LeasedTree::decide(const shard::Unlink& op, Wall now) {
    const auto there = find(op.dir, op.name);
    if (!there || there->isDirectory() || isElsewhere(*there, op.dir)) return std::nullopt;
    if (there->none() || (!op.expected.none() && *there != op.expected)) return noSuchName(op.name);
    remove(op.dir, op.name, now);
    dropLink(*there, now);
    return shard::Unlink::Reply{*there, {}};
}

LeasedTree::Local<shard::RenameHere> LeasedTree::decide(const shard::RenameHere& op, Wall now) {
    const auto moved = find(op.from_dir, op.from_name), there = find(op.to_dir, op.to_name);
    if (!moved || !there || isElsewhere(*there, op.to_dir)) return std::nullopt;
    if (moved->none() || (!op.moved.none() && *moved != op.moved)) return noSuchName(op.from_name);
    const bool same_dir = op.from_dir == op.to_dir;
    if (moved->isDirectory() && (!same_dir || !there->none())) return std::nullopt;
    if (moved->isDirectory() && !leased(*moved)) return std::nullopt; // Another client may have its lease.
    if (!there->none()) {
        if (op.no_replace) return Error::exists(*there);
        if (*there == *moved) return shard::RenameHere::Reply{};
        if (there->isDirectory()) return std::nullopt;
        remove(op.to_dir, op.to_name, now);
        dropLink(*there, now);
    }
    remove(op.from_dir, op.from_name, now);
    add(op.to_dir, op.to_name, *moved, now);
    if (Attributes* a = attributesOf(*moved)) {
        a->ctime = std::max(a->ctime, now);
        if (same_dir || a->nlink == 1) owned_.at(*moved).dir = op.to_dir;
        else disown(*moved);
    }
    return shard::RenameHere::Reply{*there};
}

LeasedTree::Local<shard::LinkHere> LeasedTree::decide(const shard::LinkHere& op, Wall now) {
    const auto there = find(op.dir, op.name);
    Attributes* a = attributesOf(op.inode);
    if (!there || !a || op.inode.isDirectory() || a->nlink >= kMaxLinks) return std::nullopt;
    if (!there->none()) return Error::exists(*there);
    add(op.dir, op.name, op.inode, now);
    a->nlink++;
    a->ctime = now;
    const shard::LinkHere::Reply reply{*a};
    if (owned_.at(op.inode).dir != op.dir) disown(op.inode);
    return reply;
}

} // namespace skua::client
