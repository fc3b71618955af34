// Nodes: the inodes that the front end knows or that have something uncommitted, and the names that only this client sees yet.
//
// An inode's number for programs is its InodeId's value, and 1 for the root. A node lives while the front end remembers it
// (lookups), while it is open, and while it has bytes or a name that are not committed. A task that works on one holds a NodePtr.
//
// Names are remembered as the front end has them: under which names it may use an inode without asking (name_checks.h), and
// where a file was last seen, for messages and policies.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>
#include "client/vfs/commit/content.h"
#include "client/vfs/locks/locks.h"
#include "client/vfs/node_parts.h"
#include "core/async/sync.h"

namespace skua::vfs {

struct Name {
    InodeId dir;
    std::string name;
    auto operator<=>(const Name&) const = default;
};

class Front;

// Node: one inode. Its life changes only through these methods, and any other order ends the process:
//
//   kStored ─ create() ─► kNew ──────────────────────────────► stored() ─► kStored
//                    └──► kNameless ─ beginLink() ─► kLinking ─► stored() ─► kStored, or failLink() ─► kNameless
//   kNew, kNameless ─ drop() ─► kDropped: it was removed, or closed without a commit
class Node {
public:
    struct Used {
        Name name;
        u64 until = 0;
    };
    struct Acls {
        std::string access, defaults; // empty: none
        u64 until = 0, changes = 0;   // how long they are trusted; how often this client has changed them
        bool any() const { return !access.empty() || !defaults.empty(); }
    };
    struct Listed { // all extended attributes, from a listing
        Wall ctime; // They hold as long as the inode has this one.
        std::vector<shard::Xattr> xattrs;
    };
    struct Draft { // what the first commit of a pending node needs
        client::NewId newId;
        bool contentUsed = false;                 // newId's content went into a commit that failed
        bool truncating = false;                  // made with O_TRUNC
        bool rehomed = false;                     // its directory was removed, and it has moved to another (commit/new_home.h)
        std::vector<std::shared_ptr<Node>> above; // the directories of its path, kept for the same case
    };

    void create(client::NewId ids, bool named);
    void beginLink() { move(nameless(), State::kLinking); }
    void failLink() { move(linking(), State::kNameless); }
    void stored() { move(state_ == State::kNew || linking(), State::kStored); }
    void drop() { move(state_ == State::kNew || nameless(), State::kDropped); }
    // Gives up what was sent of the content. The next commit sends it again, under another id.
    void restartUpload();

    bool oursAlone() const { return state_ != State::kStored; } // no server knows it
    bool pending() const { return oursAlone() && !dropped(); }  // it may still be committed
    bool nameless() const { return state_ == State::kNameless; }
    bool linking() const { return state_ == State::kLinking; }
    bool dropped() const { return state_ == State::kDropped; }
    bool directory() const { return id.isDirectory(); }
    bool dirty() const { return content && content->dirty(); }
    // It has a name, bytes or attributes that the servers are to get.
    bool uncommitted() const { return !dropped() && !nameless() && (pending() || deferred.any() || dirty()); }
    // As programs here see them.
    Wall ctime() const;
    Wall mtime() const { return dirty() ? content->mtime().value_or(attributes.mtime) : attributes.mtime; }
    // The names by which the front end may come to it without asking, and until when.
    const std::vector<Used>& usedNames() const { return used_; }

    u64 ino = 0; // what programs see
    InodeId id;  // the servers'; another one if a name of ours turned out to be taken
    InodeId dir; // hint: where it is, as what
    std::string name;
    Uses uses;

    // attributes.h and xattrs.h keep these up to date.
    Attributes attributes; // last heard, or ours while pending()
    u64 heardAt = 0;       // when `attributes` were the servers'; 0: they may have changed since
    u64 bareUntil = 0;     // it was made here, and until then it is taken to have no xattrs
    u64 changed = 0;       // Nodes::tick() of the last change made here: of attributes, of names in it
    Acls acls;
    std::optional<Listed> listed;

    // commit/commits.h takes these to the servers.
    Draft draft;
    OwnXattrs xattrs;       // while oursAlone()
    bool exclusive = false; // made here with O_EXCL and open since: fchmod() and the like are deferred
    Deferred deferred;
    std::shared_ptr<Content> content; // regular files that are open, or not committed yet
    std::optional<u64> holdDue;       // when to ask the shard again to keep the open file; none: it was never asked
    Errors errors;
    u64 commitPolicy = 0; // commit/timed_commits.h
    WriteParts writes;

    std::shared_ptr<LocksOfFile> locks; // null: nobody has asked for any since it was opened
    u32 locking = 0;                    // requests for locks that are under way
    u32 discarders = 0;                 // requests that wait for the lock in order to remove or replace the content
    Semaphore lock{1};                  // held while content, or a pending node's attributes, are changed or committed

private:
    friend class Nodes; // It keeps `used_` in step with its table of names.
    enum class State : u8 { kStored, kNew, kNameless, kLinking, kDropped };
    void move(bool allowed, State to);

    State state_{};
    std::vector<Used> used_;
    u64 usesMoreUntil_ = 0; // there are further names
};
using NodePtr = std::shared_ptr<Node>;

// Holds a node's lock:  Locked locked = co_await lock(node);
class Locked {
public:
    explicit Locked(NodePtr node) : node_(std::move(node)) {}
    ~Locked() { unlock(); }
    Locked(Locked&&) = default;
    void unlock() {
        if (node_) node_->lock.release();
        node_.reset();
    }

private:
    NodePtr node_;
};

struct [[nodiscard]] Locking : Semaphore::Acquire {
    explicit Locking(const NodePtr& of) : Acquire{of->lock}, node(of) {}
    Locked await_resume() const noexcept { return Locked(node); }
    const NodePtr& node;
};
inline Locking lock(const NodePtr& node) { return Locking(node); }

// Acquires the lock for a request that removes or replaces the content. A commit that holds it stops waiting for space.
Task<> acquireToDiscard(NodePtr node);

class Nodes {
public:
    static constexpr std::size_t kMostUsed = 8; // of a file with many links

    // `keeps_ns`: how long the front end uses a name without asking.
    Nodes(Clock& clock, Front& front, u64 keeps_ns, InodeId root);
    InodeId root() const { return root_; }
    u64 inoOf(InodeId id) const { return id == root_ ? 1 : id.value; }

    // Of a request; made if it is not there (after a lost reply, the front end knows more than the library).
    NodePtr of(u64 ino);
    NodePtr find(InodeId id); // null: not known
    // It has got another id: a name of ours was taken, or its ids came too late. The front end keeps its number, also when it
    // looks the file up again, unless it knows the other inode already.
    void changeId(const NodePtr& node, InodeId id);
    // Counts one more lookup by the front end.
    NodePtr looked(InodeId id, const Attributes& attributes, InodeId dir, const std::string& name);
    // Takes over what the servers say, under what they do not know yet.
    void heard(Node& node, const Attributes& now);
    void forget(u64 ino, u64 lookups);
    // Goes if nothing needs it any more.
    void release(const NodePtr& node);

    // --- names -----------------------------------------------------------------------------------------
    // The front end hears now that `name` is this node.
    void hint(const NodePtr& node, InodeId dir, const std::string& name);
    NodePtr hinted(InodeId dir, const std::string& name); // null: not known; may be out of date
    void unhint(InodeId dir, const std::string& name);    // a name that was removed here: the front end forgets it
    void unhint(const NodePtr& node);                     // all its names
    // By which the front end may come to it without asking. None: there are too many of them.
    std::optional<std::vector<Name>> usableNames(const Node& node);
    NodePtr pending(InodeId dir, const std::string& name); // null: none
    void addPending(const NodePtr& node);
    void removeName(const NodePtr& node); // from the pending ones; its state stays
    std::vector<NodePtr> pendingIn(InodeId dir);
    bool anyPendingIn(InodeId dir);
    // The directory and those above it, as far as they are known, without the root.
    std::vector<NodePtr> upFrom(InodeId dir);
    // "dir/name" as far as it is known, for messages.
    std::string pathOf(const NodePtr& node) { return pathOf(node->dir, node->name); }
    std::string pathOf(InodeId dir, const std::string& name);

    u64 tick() { return ++tick_; }
    std::vector<NodePtr> all();
    // About how much memory the nodes and their names take, without contents and extended attributes.
    u64 bytes() const { return nodes_.size() * kNodeBytes + hints_.size() * kHintBytes + kCopiesOfAName * nameBytes_; }

private:
    static constexpr u64 kNodeBytes = sizeof(Node) + 256, kHintBytes = 192, kCopiesOfAName = 3;
    void forgetHint(const Name& name, const Node& node); // if it is this node's
    u64 numberOf(InodeId id) const;                      // of the node that has it

    const InodeId root_;
    Clock& clock_;
    Front& front_;
    const u64 keeps_;
    std::unordered_map<u64, NodePtr> nodes_;      // by ino
    std::unordered_map<InodeId, u64> renumbered_; // id -> ino, of nodes that have got another id
    std::map<Name, NodePtr> pending_;
    std::map<Name, std::weak_ptr<Node>> hints_;
    u64 nameBytes_ = 0; // of the hints
    u64 tick_ = 0;
};

} // namespace skua::vfs
