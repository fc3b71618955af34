#include "client/vfs/nodes.h"

#include <sys/stat.h>
#include <algorithm>
#include "client/vfs/front.h"

namespace skua::vfs {

void Node::move(bool allowed, State to) {
    CHECK(allowed);
    state_ = to;
    if (pending()) return;
    draft.above = {};
    draft.newId = client::NewId(); // its reservation is kept as long as somebody has an id of it
}

void Node::create(client::NewId ids, bool named) {
    move(!oursAlone(), named ? State::kNew : State::kNameless);
    draft.newId = std::move(ids);
}

void Node::restartUpload() {
    if (content) content->resetStream();
    draft.contentUsed = true;
}

Wall Node::ctime() const {
    return std::max({attributes.ctime, deferred.request().ctime, dirty() ? content->changedAt() : Wall{}});
}

void Nodes::heard(Node& node, const Attributes& now) {
    if (node.attributes.ctime != Wall{} && node.attributes.size != now.size) front_.sizeChanged(node);
    node.attributes = now;
    if (node.content && node.content->heard(now)) front_.bytesChanged(node);
    applyTo(node.attributes, node.deferred.request());
}

namespace {
constexpr u64 kLate = kSecond; // an answer may reach the cache of the front end later than it was given
}

Task<> acquireToDiscard(NodePtr node) {
    node->discarders++;
    auto turn = node->lock.acquire();
    co_await turn;
    node->discarders--;
}

Nodes::Nodes(Clock& clock, Front& front, u64 keeps_ns, InodeId root)
    : root_(root), clock_(clock), front_(front), keeps_(keeps_ns + kLate) {
    of(1)->attributes.mode = S_IFDIR | 0755; // The root is never released.
}

NodePtr Nodes::of(u64 ino) {
    NodePtr& node = nodes_[ino];
    if (!node) {
        node = front_.newNode();
        node->ino = ino;
        node->id = ino == 1 ? root_ : InodeId{ino};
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
    node->uses.lookedUp();
    if (!node->pending()) heard(*node, attributes);
    hint(node, dir, name);
    return node;
}

void Nodes::forget(u64 ino, u64 lookups) {
    auto it = nodes_.find(ino);
    if (it == nodes_.end()) return;
    const NodePtr node = it->second;
    node->uses.forget(lookups);
    release(node);
}

void Nodes::release(const NodePtr& node) {
    if (node->uses.any() || node->pending() || node->ino == 1) return;
    if (node->dirty() && !node->dropped()) return;
    if (node->deferred.any()) return;
    const Result<>& untold = node->directory() ? node->errors.kept() : node->errors.complete();
    if (!untold && node->attributes.nlink > 0) return;
    unhint(node);
    if (const auto other = renumbered_.find(node->id); other != renumbered_.end() && other->second == node->ino)
        renumbered_.erase(other);
    auto it = nodes_.find(node->ino);
    if (it != nodes_.end() && it->second == node) nodes_.erase(it);
}

// Another node that had the name keeps it in `used_`: until the front end has taken in what it was told now, other
// threads may still come to that one.
void Nodes::hint(const NodePtr& node, InodeId dir, const std::string& name) {
    const u64 now = clock_.now().value;
    const Name at{dir, name};
    auto& used = node->used_;
    std::erase_if(used, [&](const Node::Used& u) {
        const bool gone = u.until <= now || u.name == at;
        if (gone) forgetHint(u.name, *node);
        return gone;
    });
    if (used.size() == kMostUsed) {
        node->usesMoreUntil_ = std::max(node->usesMoreUntil_, used.front().until);
        forgetHint(used.front().name, *node);
        used.erase(used.begin());
    }
    used.push_back({at, now + keeps_});
    if (hints_.insert_or_assign(at, node).second) nameBytes_ += name.size();
    node->dir = dir;
    node->name = name;
}

void Nodes::forgetHint(const Name& name, const Node& node) {
    auto it = hints_.find(name);
    if (it == hints_.end() || it->second.lock().get() != &node) return;
    nameBytes_ -= name.name.size();
    hints_.erase(it);
}

void Nodes::unhint(InodeId dir, const std::string& name) {
    const NodePtr node = hinted(dir, name);
    if (!node) return;
    std::erase_if(node->used_, [&](const Node::Used& u) { return u.name == Name{dir, name}; });
    forgetHint({dir, name}, *node);
    if (node->dir != dir || node->name != name || node->used_.empty()) return;
    // Policies and messages follow a name that the file still has.
    node->dir = node->used_.back().name.dir;
    node->name = node->used_.back().name.name;
}

void Nodes::unhint(const NodePtr& node) {
    for (const Node::Used& u : node->used_) forgetHint(u.name, *node);
    node->used_.clear();
}

NodePtr Nodes::hinted(InodeId dir, const std::string& name) {
    auto it = hints_.find({dir, name});
    return it == hints_.end() ? nullptr : it->second.lock();
}

std::optional<std::vector<Name>> Nodes::usableNames(const Node& node) {
    const u64 now = clock_.now().value;
    if (now < node.usesMoreUntil_) return std::nullopt;
    std::vector<Name> names;
    for (const Node::Used& u : node.used_)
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
    for (NodePtr node = find(dir); node && node->id != root_ && path.size() < kDeepest; node = find(node->dir))
        path.push_back(node);
    return path;
}

std::string Nodes::pathOf(InodeId dir, const std::string& name) {
    std::string path = name;
    for (int depth = 0; depth < 64 && dir != root_; depth++) {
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
