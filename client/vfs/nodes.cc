#include "client/vfs/nodes.h"

#include <sys/stat.h>
#include <algorithm>
#include "client/vfs/front.h"

namespace skua::vfs {

void Nodes::heard(Node& node, const Attributes& now) {
    Attributes& attributes = node.attributes;
    const shard::SetAttr& deferred = node.deferred;
    if (attributes.ctime != Wall{} && attributes.size != now.size) front_.sizeChanged(node);
    attributes = now;
    if (node.content && node.content->heard(now)) front_.bytesChanged(node);
    if (deferred.mode) attributes.mode = (attributes.mode & S_IFMT) | *deferred.mode;
    if (deferred.uid) attributes.uid = *deferred.uid;
    if (deferred.gid) attributes.gid = *deferred.gid;
    if (deferred.atime) attributes.atime = *deferred.atime;
    if (deferred.mtime) attributes.mtime = *deferred.mtime;
}

Wall Node::ctime() const {
    return std::max({attributes.ctime, deferred.ctime, content && content->dirty() ? content->changedAt() : Wall{}});
}

Result<> Node::setXattr(const std::string& key, const std::string& value) {
    if (key.size() > kMaxXattrName) return Error(Code::NameTooLong, key);
    std::size_t all = key.size() + value.size();
    for (const shard::Xattr& x : xattrs)
        if (x.name != key) all += x.name.size() + x.value.value.size();
    if (all > kMaxXattrs) return Error(Code::NoSpace, "extended attributes have at most 4 KiB together");
    std::erase_if(xattrs, [&](const shard::Xattr& x) { return x.name == key; });
    xattrs.push_back({key, {value}});
    return Ok{};
}

namespace {
constexpr u64 kLate = kSecond; // an answer may reach the kernel's cache later than we gave it
}

Task<> acquireToDiscard(NodePtr node) {
    node->discarders++;
    auto turn = node->lock.acquire();
    co_await turn;
    node->discarders--;
    co_return Ok{};
}

Nodes::Nodes(Clock& clock, Front& front, u64 keeps_ns) : clock_(clock), front_(front), keeps_(keeps_ns + kLate) {
    auto root = front_.newNode();
    root->ino = 1;
    root->id = kRoot;
    root->lookups = 1; // for ever
    root->attributes.inode = kRoot;
    root->attributes.mode = S_IFDIR | 0755;
    nodes_[1] = root;
}

NodePtr Nodes::of(u64 ino) {
    NodePtr& node = nodes_[ino];
    if (!node) {
        node = front_.newNode();
        node->ino = ino;
        node->id = idOf(ino);
        node->attributes.inode = node->id;
        node->attributes.mode = node->directory() ? S_IFDIR : S_IFREG;
    }
    return node;
}

u64 Nodes::numberOf(InodeId id) const {
    const auto other = renumbered_.find(id);
    return other == renumbered_.end() ? inoOf(id) : other->second;
}

void Nodes::changeId(const NodePtr& node, InodeId id) {
    if (node->id == id) return;
    if (const auto old = renumbered_.find(node->id); old != renumbered_.end() && old->second == node->ino) renumbered_.erase(old);
    if (inoOf(id) != node->ino && !find(id)) renumbered_[id] = node->ino;
    node->id = id;
}

NodePtr Nodes::find(InodeId id) {
    auto it = nodes_.find(numberOf(id));
    return it == nodes_.end() ? nullptr : it->second;
}

NodePtr Nodes::looked(InodeId id, const Attributes& attributes, InodeId dir, const std::string& name) {
    NodePtr node = of(numberOf(id));
    node->lookups++;
    if (!node->pending()) heard(*node, attributes);
    hint(node, dir, name);
    return node;
}

void Nodes::forget(u64 ino, u64 lookups) {
    auto it = nodes_.find(ino);
    if (it == nodes_.end()) return;
    const NodePtr node = it->second;
    node->lookups -= std::min(node->lookups, lookups);
    release(node);
}

void Nodes::release(const NodePtr& node) {
    if (node->lookups > 0 || node->handles > 0 || node->pending() || node->ino == 1) return;
    if (node->content && node->content->dirty() && !node->dropped()) return;
    if (node->anyDeferred()) return;
    const Error& untold = node->directory() ? node->errors.lostBytes : node->errors.incomplete;
    if (untold.code != Code::Ok && node->attributes.nlink > 0) return;
    unhint(node);
    if (const auto other = renumbered_.find(node->id); other != renumbered_.end() && other->second == node->ino)
        renumbered_.erase(other);
    auto it = nodes_.find(node->ino);
    if (it != nodes_.end() && it->second == node) nodes_.erase(it);
}

// Another node that had the name keeps it in `used`: until the kernel has taken in what it was told now, other threads
// may still come to that one.
void Nodes::hint(const NodePtr& node, InodeId dir, const std::string& name) {
    const u64 now = clock_.now().value;
    const Name at{dir, name};
    auto& used = node->used;
    std::erase_if(used, [&](const Node::Used& u) {
        const bool gone = u.until <= now || u.name == at;
        if (gone) forgetHint(u.name, *node);
        return gone;
    });
    if (used.size() == kMostUsed) {
        node->usesMoreUntil = std::max(node->usesMoreUntil, used.front().until);
        forgetHint(used.front().name, *node);
        used.erase(used.begin());
    }
    used.push_back({at, now + keeps_});
    hints_[at] = node;
    node->dir = dir;
    node->name = name;
}

void Nodes::forgetHint(const Name& name, const Node& node) {
    auto it = hints_.find(name);
    if (it != hints_.end() && it->second.lock().get() == &node) hints_.erase(it);
}

void Nodes::unhint(InodeId dir, const std::string& name) {
    const NodePtr node = hinted(dir, name);
    if (!node) return;
    std::erase_if(node->used, [&](const Node::Used& u) { return u.name == Name{dir, name}; });
    forgetHint({dir, name}, *node);
}

void Nodes::unhint(const NodePtr& node) {
    for (const Node::Used& u : node->used) forgetHint(u.name, *node);
    node->used.clear();
}

NodePtr Nodes::hinted(InodeId dir, const std::string& name) {
    auto it = hints_.find({dir, name});
    return it == hints_.end() ? nullptr : it->second.lock();
}

std::optional<std::vector<Name>> Nodes::usableNames(const Node& node) {
    const u64 now = clock_.now().value;
    if (now < node.usesMoreUntil) return std::nullopt;
    std::vector<Name> names;
    for (const Node::Used& u : node.used)
        if (u.until > now) names.push_back(u.name);
    return names;
}

NodePtr Nodes::pending(InodeId dir, const std::string& name) {
    auto it = pending_.find({dir, name});
    return it == pending_.end() ? nullptr : it->second;
}

void Nodes::addPending(const NodePtr& node) {
    CHECK(node->pending());
    pending_[{node->dir, node->name}] = node;
}

void Nodes::removeName(const NodePtr& node) {
    auto it = pending_.find({node->dir, node->name});
    if (it != pending_.end() && it->second == node) pending_.erase(it);
}

void Nodes::removePending(const NodePtr& node) {
    removeName(node);
    node->state = Node::State::kStored;
    node->draft.above = {};
    node->draft.newId = client::NewId(); // its reservation is kept as long as somebody has an id of it
}

std::vector<NodePtr> Nodes::pendingIn(InodeId dir) {
    std::vector<NodePtr> all;
    for (auto it = pending_.lower_bound({dir, ""}); it != pending_.end() && it->first.dir == dir; ++it) all.push_back(it->second);
    return all;
}

bool Nodes::anyPendingIn(InodeId dir) {
    auto it = pending_.lower_bound({dir, ""});
    return it != pending_.end() && it->first.dir == dir;
}

std::vector<NodePtr> Nodes::upFrom(InodeId dir) {
    constexpr std::size_t kDeepest = 256; // names that are out of date can form a loop
    std::vector<NodePtr> path;
    for (NodePtr node = find(dir); node && node->id != kRoot && path.size() < kDeepest; node = find(node->dir))
        path.push_back(node);
    return path;
}

std::string Nodes::pathOf(InodeId dir, const std::string& name) {
    std::string path = name;
    for (int depth = 0; depth < 64 && dir != kRoot; depth++) {
        NodePtr parent = find(dir);
        if (!parent || parent->name.empty()) return ".../" + path;
        path = parent->name + "/" + path;
        dir = parent->dir;
    }
    return "/" + path;
}

std::vector<NodePtr> Nodes::all() {
    std::vector<NodePtr> list;
    for (auto& [ino, node] : nodes_) list.push_back(node);
    return list;
}

} // namespace skua::vfs
