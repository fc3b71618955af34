#include "client/vfs/listing.h"

#include "client/vfs/vfs.h"
#include "client/vfs/whiteout.h"

namespace skua::vfs {

namespace {

constexpr u32 kPageOfNames = 1000;
constexpr u64 kListingLasts = 10 * kSecond;
constexpr u64 kAheadLasts = kSecond;
constexpr std::size_t kDots = 2;
constexpr std::size_t kNamesKept = 20'000; // behind the one that is listed, at least half of it

} // namespace

void Listing::begin() {
    const InodeId root = vfs_.nodes.root(), parent = node_->id == root || node_->dir.none() ? root : node_->dir;
    items_.clear();
    first_ = 0;
    ours_.clear();
    cookie_ = 2;
    next_.reset();
    end_ = false;
    items_.push_back({".", node_->id, std::nullopt, 0});
    items_.push_back({"..", parent, std::nullopt, 0});
    for (const NodePtr& node : vfs_.nodes.pendingIn(node_->id)) {
        ours_.insert(node->name);
        items_.push_back({node->name, node->id, node->attributes, vfs_.nodes.tick()});
    }
}

// `request.xattrs` stands for all attributes here.
Task<> Listing::fetch(Vfs& vfs, shard::ReadDir request, std::shared_ptr<Page> into) {
    client::Metadata& metadata = vfs.client.metadata;
    std::optional<client::Watches::Asking> asking;
    if (!client::isAlias(request.dir)) asking.emplace(metadata.watches, request.dir.shard());
    if (asking) co_await metadata.watches.begun(request.dir.shard()); // The beginning of a watch may outdate all earlier ticks.
    into->tick = vfs.nodes.tick();
    into->at = vfs.clock.now().value;
    const client::Detail detail = request.xattrs ? client::Detail::kXattrs : client::Detail::kNames;
    into->reply = co_await metadata.inodes.readDir(request.dir, request.cookie, request.limit, detail);
    into->done.set();
}

void Listing::fetchNext(bool attributes) {
    next_ = std::make_shared<Page>();
    vfs_.start(fetch(vfs_, {node_->id, cookie_, kPageOfNames, attributes}, next_));
}

Task<Result<>> Listing::more(bool attributes) {
    // A reader that has paused gets neither old names nor an old error.
    if (next_ && next_->done.isSet() && (!next_->reply || vfs_.clock.now().value > next_->at + kAheadLasts)) next_.reset();
    if (!next_) fetchNext(attributes);
    const std::shared_ptr<Page> fetched = std::exchange(next_, nullptr);
    auto waiting = fetched->done.wait();
    (void)co_await waiting;
    CO_TRY(auto page, std::move(fetched->reply));
    for (const auto& entry : page.entries) cookie_ = std::max(cookie_, entry.cookie);
    end_ = page.end || page.entries.empty();
    if (!end_) fetchNext(attributes);
    for (auto& entry : page.entries) {
        if (!vfs_.options.read_only && Whiteout::left(entry, vfs_.now())) {
            (void)co_await vfs_.client.metadata.names.unlink(node_->id, entry.name, entry.inode);
        }
        if (Whiteout::hidden(entry)) continue;
        if (!ours_.contains(entry.name))
            items_.push_back(
                {std::move(entry.name), entry.inode, entry.attributes, fetched->tick, fetched->at, std::move(entry.xattrs)});
    }
    co_return Ok{};
}

NodePtr Listing::take(const Item& item) {
    NodePtr node = vfs_.nodes.find(item.inode);
    const bool dots = item.name == "." || item.name == "..";
    // Attributes that are older than what was changed here are not told; nor names of a changed directory; nor attributes of a
    // file that is open: it may have been heard of since.
    // After a notice of any change in their shards, the front end has to look them up one by one, too.
    const bool unchanged =
        item.tick > std::max(vfs_.attributes.lastNotice(item.inode.shard()), vfs_.attributes.lastNotice(node_->id.shard())) &&
        vfs_.clock.now().value < item.at + kListingLasts;
    const bool fresh = unchanged && item.attributes && item.tick > node_->changed &&
                       (!node || (item.tick > node->changed && node->uses.handles() == 0));
    const bool ours = node && node->pending() && node->dir == node_->id && node->name == item.name;
    if (dots || (!fresh && !ours)) return nullptr;
    if (ours) {
        node->uses.lookedUp();
    } else {
        node = vfs_.nodes.looked(item.inode, *item.attributes, node_->id, item.name);
        node->heardAt = item.at;
        if (item.xattrs) node->listed = {item.attributes->ctime, *item.xattrs};
    }
    return node;
}

Task<Result<>> Listing::read(u64 offset, bool attributes, const Visit& visit) {
    auto turn = lock_.acquire();
    co_await turn;
    if (items_.empty() || offset == 0 || offset < first_) {
        begin();
        vfs_.accessTimes.probablyRead(node_);
    }
    Result<> good = Ok{};
    for (u64 index = offset; good;) {
        if (index < first_ + items_.size()) {
            if (!visit(items_[index - first_], index + 1)) break;
            index++;
            continue;
        }
        // "." and ".." alone would tell a program nothing; overlayfs even takes them for all that the directory can say.
        if (end_ || (index > offset && index > kDots)) break;
        for (; items_.size() > kNamesKept && first_ + kNamesKept / 2 < index; first_++) items_.pop_front();
        good = co_await more(attributes);
    }
    lock_.release();
    co_return good;
}

Task<> Listing::close() {
    auto turn = lock_.acquire();
    co_await turn;
    lock_.release();
    node_->uses.close();
    vfs_.nodes.release(node_);
}

} // namespace skua::vfs
