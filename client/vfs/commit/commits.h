// Commits: how what was written here reaches the servers. Large new files are on their way while they are written (stream.h),
// and one commit at the end makes the whole change visible.
//
// The error of a commit also stays in Node::errors until a program has heard of it, or the file is closed.
#pragma once

#include "client/vfs/nodes.h"

namespace skua::vfs {

class Vfs;

class Commits {
public:
    Commits(Vfs& vfs, Event& stop) : vfs_(vfs), stop_(stop) {}

    Task<Policy> policyFor(NodePtr node);
    Content& contentOf(const NodePtr& node);
    // With the lock. Afterwards everybody sees what was written.
    Task<Result<>> publishLocked(NodePtr node);
    Task<Result<>> publish(NodePtr node); // after files that were closed earlier
    // The same, and it waits for what was decided under leases (client/meta/leases.h), which publish() may leave for later.
    Task<Result<>> makeDurable(NodePtr node);
    // Chooses the ctime that the next commit gives the file, and shows it from now on.
    void fixChangeTime(Node& node);
    // After a write: sends what can be sent, and waits if too much is unsent.
    Task<> writeBehind(NodePtr node);
    // Nobody has it open, and what it has is committed or wanted by nobody.
    void forgetContent(const NodePtr& node);
    // A handle of the node is closed; `commit`: what it may have written is committed, else forgotten with it.
    Task<> closed(NodePtr node, bool commit);
    // Discards changes that could not be committed before their lock was released.
    Task<> giveUp(NodePtr node, Error why);
    // Keeps open files, and the blocks that were sent for them, alive at the servers until `stop` is set.
    Task<> renewHolds();

    // For client/space/space_wait.h.
    bool unwanted(ContentId content) const;
    bool anyInReservedSpace() const;

private:
    Task<Result<shard::NewContent>> upload(NodePtr node, int& attempt);
    Task<Result<>> commitFresh(NodePtr node);
    Task<Result<>> commitExisting(NodePtr node);
    Task<Result<>> commitAttributes(NodePtr node);
    void committed(const NodePtr& node, const Attributes& now);
    Task<Result<>> commitInline(NodePtr node, Policy policy);
    Task<Result<>> commitWhole(NodePtr node, bool unconditionally);
    Task<Result<>> prepareStream(NodePtr node);
    bool beginAnew(const NodePtr& node, Code refusal, int attempt);
    Task<Result<>> moveToNewHome(NodePtr node);
    static Task<> feed(std::shared_ptr<Content> content, std::shared_ptr<Stream> stream);
    void giveBack(Content& content); // what was stored in vain
    Task<Result<bool>> unconfirmedWasApplied(NodePtr node);
    Task<> holdAll(std::vector<NodePtr> open); // of one shard
    void discard(const NodePtr& node, const Error& why);

    Vfs& vfs_;
    Event& stop_;
    std::map<u64, std::weak_ptr<Node>> withContent_; // by Node::ino; these are few among all nodes
};

} // namespace skua::vfs
