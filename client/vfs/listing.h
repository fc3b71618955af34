// Listing: an open directory. Names that only this client sees come first, then pages of the shard's.
//
// Offsets count what was listed. A reader may go back (far back: the directory is read again), and starts anew with 0.
#pragma once

#include <deque>
#include <set>
#include "client/vfs/nodes.h"

namespace skua::vfs {

class Listing {
public:
    struct Item {
        std::string name;
        InodeId inode;
        std::optional<Attributes> attributes;
        u64 tick = 0; // when it was heard
        u64 at = 0;   // the same by the clock
        std::optional<std::vector<shard::Xattr>> xattrs{};
    };
    // Gets an item and the offset behind it. False: it does not take the item, and wants no more.
    using Visit = std::function<bool(const Item&, u64 next)>;

    Listing(Vfs& vfs, NodePtr dir) : vfs_(vfs), node_(std::move(dir)) { node_->uses.open(); }
    const NodePtr& node() const { return node_; }
    // Visits some items from `offset` on, "." and ".." included; none only at the end. `visit` outlives the call.
    Task<Result<>> read(u64 offset, bool attributes, const Visit& visit);
    // Within a visit: the item's node, with one lookup more. Null: the item is too old to stand for a lookup.
    NodePtr take(const Item& item);
    // Waits for reads that are under way. It must end before the object does.
    Task<> close();

private:
    struct Page {
        u64 tick = 0, at = 0; // as in Item
        Result<shard::ReadDir::Reply> reply = Error(Code::Unavailable);
        Event done;
    };
    static Task<> fetch(Vfs& vfs, shard::ReadDir request, std::shared_ptr<Page> into);
    void fetchNext(bool attributes);
    void begin();
    Task<Result<>> more(bool attributes);

    Vfs& vfs_;
    const NodePtr node_;
    std::deque<Item> items_; // from first_ on; what was listed long ago is forgotten
    u64 first_ = 0, cookie_ = 2;
    std::set<std::string> ours_; // already listed as pending
    std::shared_ptr<Page> next_; // It is fetched while the reader takes in the one before it.
    bool end_ = false;
    Semaphore lock_{1};
};

} // namespace skua::vfs
