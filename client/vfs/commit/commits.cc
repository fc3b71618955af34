#include "client/vfs/commit/commits.h"

#include <utility>
#include "client/vfs/commit/new_home.h"
#include "client/vfs/vfs.h"
#include "core/base/log.h"
#include "core/data/geometry.h"

namespace skua::vfs {

namespace {
constexpr u64 kBeginStream = 2u << 20; // smaller files are sent when they are committed
constexpr u64 kFeed = 1u << 20;
constexpr u64 kEvictAt = 4u << 20;
constexpr u64 kUnsentMost = 16u << 20; // of one file; then writing waits
constexpr int kRenewals = 10;          // of a commit's ids: an hour passed each time, in which the shard heard nothing
constexpr int kNewHomes = 100;         // of a new file, while other clients remove its directory again and again
constexpr int kUnknownOutcomes = 10;   // commits in a row that got no answer
constexpr u64 kHoldEvery = 10 * kMinute;
constexpr u64 kHoldSoon = 20 * kSecond; // when space is short, removed files stay for only a minute (shard/space/reclaim.h)

// Nobody says by which of its hard links a program has opened a file. So the directory with the longest retention counts.
Task<Result<InodeId>> keepsLongest(client::Metadata& metadata, NodePtr node) {
    std::set<InodeId> dirs{node->dir};
    for (const Node::Used& used : node->usedNames()) dirs.insert(used.name.dir);
    std::pair<u64, InodeId> best{0, node->dir};
    if (dirs.size() == 1) co_return best.second;
    for (const InodeId dir : dirs) {
        const auto policy = co_await metadata.policies.of(dir);
        if (policy) best = std::max(best, {policy->retention, dir});
        else if (policy.code() != Code::NotFound) co_return policy.error();
    }
    co_return best.second;
}

// Attributes that go with a content.
template <class Commit>
void addDeferred(Node& node, Commit& request) {
    const shard::SetAttr& d = node.deferred.request();
    request.mode = d.mode;
    request.uid = d.uid;
    request.gid = d.gid;
    request.atime = d.atime;
    request.ctime = d.ctime;
}
} // namespace

// Resolved; the cluster's default where the directory is not known, or gone.
Task<Policy> Commits::policyFor(NodePtr node) {
    if (!node->dir.none()) {
        auto policy = co_await vfs_.client.metadata.policies.of(node->dir);
        if (policy) co_return *policy;
    }
    co_return vfs_.client.cluster.defaultPolicy();
}

// A stream for a content without a base, under an id that was not used yet.
Task<Result<>> Commits::prepareStream(NodePtr node) {
    const std::shared_ptr<Content> content = node->content;
    if (content->stream()) co_return Ok{};
    Policy policy = co_await policyFor(node);
    if (content->stream()) co_return Ok{};
    client::NewId id = node->draft.newId;
    const bool own = node->pending() && id.from && !node->draft.contentUsed;
    if (!own) {
        const ShardId shard = node->pending() ? node->dir.shard() : node->id.shard();
        CO_TRY(id, co_await vfs_.client.metadata.reservations.take(shard));
        if (content->stream()) co_return Ok{};
        if (node->pending()) { // inode and content are of one reservation: the inode is another one from now on
            node->draft.newId = id;
            node->draft.contentUsed = false;
            vfs_.nodes.changeId(node, id.inode(InodeType::kFile));
        }
    }
    content->beginStream(std::move(policy), id);
    co_return Ok{};
}

Task<> Commits::feed([[maybe_unused]] std::shared_ptr<Content> keeps_the_bytes, std::shared_ptr<Stream> stream) {
    (void)co_await stream->feed();
}

Task<> Commits::writeBehind(NodePtr node) {
    const std::shared_ptr<Content> content = node->content;
    if (!content || !content->noBase() || !content->dirty() || node->dropped()) co_return;
    if (content->stream() && content->stream()->lapsed()) { // what it sent can be read for a day yet, and is sent anew
        Locked locked = co_await lock(node);
        if (content->stream() && content->stream()->lapsed()) { node->restartUpload(); }
    }
    if (!content->stream()) {
        if (content->overlay().contiguous(0, kBeginStream) < kBeginStream) co_return;
        auto ready = co_await prepareStream(node);
        if (!ready) co_return; // the commit will say so
    }
    const std::shared_ptr<Stream> stream = content->stream();
    if (!stream) co_return;
    if (!stream->feeding() && stream->waiting() >= kFeed) vfs_.start(feed(content, stream));
    // Who writes from the beginning to the end will not touch it again: its memory serves for what follows, and no
    // other is needed (memory that was never used costs as much as all the rest). Others may: it is kept.
    const u64 most = vfs_.options.dirty_mib << 20;
    const bool once = (node->uses.direct() > 0 && stream->sequential()) || stream->copies();
    const u64 enough = stream->copies() ? 1 : kEvictAt; // where the copies were read from, they will be erased
    if (once ? stream->durable() >= enough : vfs_.memory.used() > most / 4 * 3) {
        Locked locked = co_await lock(node);
        const u64 bytes = once ? ~0ull : most / 4;
        const std::shared_ptr<Stream> current = content->stream();
        if (current) co_await current->evict(bytes);
    }
    while (stream->feeding() && stream->waiting() > kUnsentMost) {
        auto waiting = stream->progress().wait();
        (void)co_await waiting;
    }
}

// --- commits -------------------------------------------------------------------------------------------------

Task<Result<>> Commits::publish(NodePtr node) {
    co_await vfs_.closes.earlier();
    Locked locked = co_await lock(node);
    co_return co_await publishLocked(node);
}

Task<Result<>> Commits::makeDurable(NodePtr node) {
    CO_TRY_OK(co_await publish(node));
    co_return co_await vfs_.client.metadata.leases.settle(node->id.shard());
}

// Other clients see the change only after the commit. With the time of the last write, an incremental backup that ran in between
// would never copy it.
void Commits::fixChangeTime(Node& node) {
    if (!node.uncommitted() || node.deferred.request().ctime == node.ctime() || !vfs_.givesTimes()) return;
    node.deferred.setCtime(std::max(vfs_.now(), Wall{node.ctime().value + 1}));
}

Task<Result<>> Commits::publishLocked(NodePtr node) {
    if (!node->uncommitted()) co_return Ok{};
    const std::shared_ptr<Content> content = node->content;
    const Wall shown = node->ctime();
    if (node->deferred.request().ctime == Wall{}) fixChangeTime(*node);
    else node->deferred.setCtime(shown);
    const bool was_pending = node->pending();
    const shard::Amount growth{growthOf(*node), node->pending()};
    Result<> done = Ok{};
    for (int attempt = 0;; attempt++) {
        done = Ok{};
        if (node->pending()) {
            done = co_await commitFresh(node);
        } else {
            if (node->dirty()) done = co_await commitExisting(node);
            // What did not go with the content.
            if (done && node->deferred.any()) done = co_await commitAttributes(node);
        }
        // On a hard mount a commit stays unanswered only if this machine was cut off for minutes. A second one does no harm.
        if (done.code() != Code::OutcomeUnknown || !vfs_.client.services.hard() || attempt == kUnknownOutcomes) break;
        node->restartUpload();
    }
    node->deferred.setCtime({});
    vfs_.attributes.changedHere(node);
    if (node->ctime() != shown) vfs_.front.attributesChanged(*node);
    if (done) {
        if (node->attributes.nlink > 0)
            vfs_.client.metadata.quotas.used(vfs_.client.metadata.policies.lastOf(node->dir).quota_root, growth);
        node->errors.forgetFailure();
        vfs_.timedCommits.committed(*node);
        if (content) giveBack(*content);
        if (was_pending) co_await vfs_.directoryHolds.settle(node->dir);
        co_return done;
    }
    node->restartUpload();
    if (content && done.code() == Code::LockLost) { // others may have had the lock since, and written
        discard(node, done.error());
        vfs_.client.metadata.locks.gaveUp(node->id);
    }
    node->heardAt = 0;
    node->errors.commitFailed(done.error());
    log::warn("commit failed path={} error={}", vfs_.nodes.pathOf(node), done.error().message());
    co_return done;
}

// Sends the rest of a content without a base. Each time that it must begin anew counts as an attempt.
Task<Result<shard::NewContent>> Commits::upload(NodePtr node, int& attempt) {
    const std::shared_ptr<Content> content = node->content;
    for (;; attempt++) {
        CO_TRY_OK(co_await prepareStream(node));
        const std::shared_ptr<Stream> stream = content->stream();
        if (stream->lapsed() && beginAnew(node, Code::Expired, attempt)) continue;
        if (content->size() <= client::inlineMost(stream->policy())) { CO_TRY_OK(co_await content->restore()); }
        auto finished = co_await stream->finish(content->size());
        if (!beginAnew(node, finished.code(), attempt)) co_return std::move(finished);
    }
}

// Our name becomes everybody's.
Task<Result<>> Commits::commitFresh(NodePtr node) {
    const std::shared_ptr<Content> content = node->content;
    Result<> under_its_name = Ok{};
    for (int attempt = 0;; attempt++) {
        shard::CommitFile request;
        CO_TRY(request.content, co_await upload(node, attempt));
        request.dir = node->dir;
        request.name = node->name;
        request.reservation = node->draft.newId.reservation();
        request.inode = node->id;
        request.commit_mode = shard::CommitMode::kCreate;
        request.mode = node->attributes.mode & 07777;
        request.uid = node->attributes.uid;
        request.gid = node->attributes.gid;
        request.atime = node->attributes.atime;
        request.mtime = content->mtime().value_or(node->attributes.mtime);
        request.ctime = node->deferred.request().ctime;
        if (request.ctime != Wall{}) request.birth = node->attributes.birth;
        const client::Sent sent = content->sentAsHere(request.content.content, {});
        request.xattrs = node->xattrs.all();
        auto reply = co_await vfs_.client.metadata.contents.commitFile(std::move(request));
        if (reply.code() == Code::OutcomeUnknown) content->unconfirmed(sent);
        if (reply) {
            committed(node, reply->attributes);
            vfs_.nodes.removeName(node);
            node->stored();
            vfs_.attributes.newIn(node->dir, reply->timeOfDirectory());
            if (!under_its_name) vfs_.directoryHolds.left(node->dir);
            co_return under_its_name;
        }
        if (beginAnew(node, reply.code(), attempt)) continue;
        if (reply.code() == Code::NotFound && !node->linking() && attempt < kNewHomes) {
            CO_TRY_OK(co_await moveToNewHome(node));
            continue;
        }
        if (reply.code() != Code::Exists || node->linking()) co_return reply.error();
        // Somebody else made the name meanwhile: our bytes go over theirs. (Or we did, and did not hear of it.)
        const InodeId there = reply.error().inode;
        // The program has not opened a file in another directory, and may have no right to change it.
        if (!there.isFile() ||
            (node->draft.rehomed && there != node->id)) { // a shell does not notice that close() fails, so the bytes are kept
            if (!under_its_name) co_return under_its_name;
            vfs_.nodes.removeName(node);
            vfs_.nodes.unhint(node);
            node->name = recoveredName(node->name, node->id);
            vfs_.nodes.addPending(node);
            node->restartUpload();
            under_its_name = Error(there.isDirectory() ? Code::IsDirectory : Code::Exists,
                                   "another client has taken the name; the file is stored as " + node->name);
            continue;
        }
        vfs_.nodes.removeName(node);
        node->stored();
        vfs_.nodes.changeId(node, there);
        node->draft.truncating = node->draft.truncating && content->dirty();
        content->follow(there, node->draft.truncating);
        if (!content->dirty()) { // nothing was written: it is simply theirs
            content->discard();
            co_return Ok{};
        }
        co_return co_await commitExisting(node);
    }
}

Task<Result<>> Commits::commitAttributes(NodePtr node) {
    CO_TRY(const Attributes now, co_await vfs_.client.metadata.inodes.setAttr(node->deferred.request()));
    node->deferred = {};
    vfs_.attributes.heardNow(node, now);
    co_return Ok{};
}

// All of it is the servers' now.
void Commits::committed(const NodePtr& node, const Attributes& now) {
    node->deferred = {};
    node->content->committed(now);
    node->errors.rewritten();
    vfs_.attributes.heardNow(node, now);
    vfs_.front.committedWhole(*node);
}

// An earlier commit of the whole content, of which nobody heard, was applied.
Task<Result<bool>> Commits::unconfirmedWasApplied(NodePtr node) {
    const std::shared_ptr<Content> content = node->content;
    if (content->unconfirmedWhole().none()) co_return false;
    CO_TRY(const Attributes now, co_await vfs_.client.metadata.inodes.getAttr(node->id));
    if (content->unconfirmedWhole().none() || now.content != content->unconfirmedWhole()) co_return false;
    content->resetStream(); // what was sent once more is in nobody's file
    committed(node, now);
    co_return true;
}

Task<Result<>> Commits::commitExisting(NodePtr node) {
    const std::shared_ptr<Content> content = node->content;
    Policy policy = co_await policyFor(node);
    Result<> done = Error(Code::Conflict);
    CO_TRY(bool there, co_await unconfirmedWasApplied(node));
    if (there) co_return Ok{};
    if (content->noBase() && !content->unconfirmed()) {
        const bool unconditionally = content->whole();
        if (!unconditionally && content->size() <= client::inlineMost(policy)) {
            done = co_await commitInline(node, policy);
        } else {
            done = co_await commitWhole(node, unconditionally);
        }
        if (done || unconditionally || done.code() != Code::Conflict) co_return done;
        CO_TRY(there, co_await unconfirmedWasApplied(node));
        if (there) co_return Ok{};
        content->resetStream();
    }
    const Attributes before = content->committed() ? *content->committed() : Attributes();
    std::optional<Attributes> all;
    client::Sent sent;
    if (content->unconfirmed()) { CO_TRY(all, co_await content->learn()); }
    if (!all) {
        CO_TRY_OK(co_await content->restore());
        client::Edit edit = content->edit(policy);
        edit.ctime = node->deferred.request().ctime;
        auto edited = co_await client::editFile(vfs_.client, std::move(edit), &sent);
        if ((edited.code() == Code::OutcomeUnknown && sent.generation.value != 0) || (!edited && sent.begun))
            content->unconfirmed(sent);
        CO_TRY(all, std::move(edited));
    }
    const Attributes now = *all;
    content->committed(now, sent.patches);
    node->errors.rewritten();
    node->deferred.dropMtime(); // older than what was written
    vfs_.attributes.heardNow(node, now);
    vfs_.front.committedEdit(node, before);
    co_return Ok{};
}

// A small content over an empty one: no block, one round trip, no past version.
Task<Result<>> Commits::commitInline(NodePtr node, Policy policy) {
    const std::shared_ptr<Content> content = node->content;
    CO_TRY_OK(co_await content->restore());
    const Attributes base = *content->committed();
    shard::EditContent request;
    request.inode = node->id;
    request.content = base.content;
    request.base = base.generation;
    request.size = content->size();
    request.mtime = content->mtime();
    CHECK(content->size() <= client::inlineMost(policy));
    request.inline_bytes = Bytes{content->overlay().flat(content->size())};
    addDeferred(*node, request);
    const client::Sent sent = content->sentAsHere(base.content, Generation{base.generation.value + 1});
    auto now = co_await vfs_.client.metadata.contents.edit(std::move(request));
    if (now.code() == Code::OutcomeUnknown) content->unconfirmed(sent);
    if (!now) co_return now.error();
    committed(node, now->attributes);
    co_return Ok{};
}

Task<Result<>> Commits::commitWhole(NodePtr node, bool unconditionally) {
    const std::shared_ptr<Content> content = node->content;
    for (int attempt = 0;; attempt++) {
        CO_TRY(const InodeId dir, co_await keepsLongest(vfs_.client.metadata, node));
        shard::SetContent request;
        CO_TRY(request.content, co_await upload(node, attempt));
        request.inode = node->id;
        CHECK(content->stream()); // Only the holder of the node's lock ends the stream.
        request.reservation = content->stream()->id().reservation();
        request.mtime = content->mtime();
        if (!unconditionally) {
            request.base = content->committed()->content;
            request.base_generation = content->committed()->generation;
        }
        addDeferred(*node, request);
        const client::Sent sent = content->sentAsHere(request.content.content, {});
        auto now = co_await vfs_.client.metadata.contents.setContent(std::move(request), dir);
        if (now.code() == Code::OutcomeUnknown) {
            content->unconfirmed(sent);
            content->unconfirmedWhole(sent.content);
        }
        if (now) {
            committed(node, *now);
            co_return Ok{};
        }
        if (!beginAnew(node, now.code(), attempt)) co_return now.error();
    }
}

// True: the refusal concerns only the blocks that were sent, and the next attempt sends the bytes again.
bool Commits::beginAnew(const NodePtr& node, Code refusal, int attempt) {
    const std::shared_ptr<Stream> stream = node->content->stream();
    // Stale: their disks are lost (client/data/mend.h), but the bytes may still be in memory.
    if (attempt >= kRenewals || !stream || (refusal != Code::Expired && refusal != Code::Stale)) return false;
    if (refusal == Code::Expired) { // This machine slept or was cut off. What was sent is read back.
        log::warn("written anew: the reservation of what was written has ended path={}", vfs_.nodes.pathOf(node));
        vfs_.client.metadata.reservations.drop(stream->id().from->shard, stream->id().reservation());
    }
    node->restartUpload();
    return true;
}

// Another client has removed the directory of a new file.
Task<Result<>> Commits::moveToNewHome(NodePtr node) {
    const std::string before = vfs_.nodes.pathOf(node);
    CO_TRY(const Name home, co_await newHomeOf(vfs_, node));
    vfs_.nodes.removeName(node);
    vfs_.nodes.unhint(node);
    vfs_.directoryHolds.left(node->dir);
    node->draft.rehomed = node->draft.rehomed || home.dir != node->dir;
    node->dir = home.dir;
    if (!vfs_.nodes.pending(node->dir, node->name)) vfs_.nodes.addPending(node);
    node->restartUpload();
    log::warn("another client removed the directory of a new file path={} stored_in={}", before, home.name);
    co_return Ok{};
}

void Commits::giveBack(Content& content) {
    for (client::NewId& id : content.spent()) vfs_.start(vfs_.client.giveUp(std::move(id)));
}

void Commits::forgetContent(const NodePtr& node) {
    if (!node->content) return;
    node->content->discard();
    giveBack(*node->content);
    node->content.reset();
    withContent_.erase(node->ino);
}

// --- closing --------------------------------------------------------------------------------------------------

Task<> Commits::closed(NodePtr node, bool commit) {
    CHECK(node->uses.handles() > 0);
    if (commit && !node->directory() && node->content) {
        // What failed and was told is not tried again: the program knows.
        const bool known = node->errors.failed() && node->errors.told();
        if (!known) (void)co_await publish(node);
    }
    if (!node->uses.close() || node->directory()) {
        vfs_.nodes.release(node);
        co_return;
    }
    Locked locked = co_await lock(node);
    // What was changed since the commit above, while this descriptor was still counted: with async_close that is usual.
    if (!node->errors.failed() && node->content && (commit || !node->pending())) (void)co_await publishLocked(node);
    if (node->uses.handles() > 0) co_return; // opened again meanwhile
    if (node->nameless()) vfs_.names.drop(node);
    node->locks.reset(); // who still releases some has it too
    const bool lost = node->content && node->uncommitted();
    if (lost) log::error("never committed path={} error={}", vfs_.nodes.pathOf(node), node->errors.failure().message());
    const Result<> kept = node->errors.takeLoss();
    if ((lost || !kept) && !node->errors.told()) vfs_.losses.add(vfs_.nodes.pathOf(node));
    if (node->pending()) vfs_.names.drop(node);
    vfs_.space.releaseIfRemoved(*node);
    forgetContent(node);
    node->errors.forgetFailure();
    node->exclusive = false;
    node->deferred = {};
    if (std::exchange(node->holdDue, std::nullopt)) (void)co_await vfs_.client.metadata.inodes.hold(node->id, true);
    locked.unlock();
    vfs_.nodes.release(node);
}

// With the node's lock.
void Commits::discard(const NodePtr& node, const Error& why) {
    log::error("changes are lost path={} error={}", vfs_.nodes.pathOf(node), why.message());
    node->errors.lose(why);
    node->content->discard();
    node->deferred.setCtime({});
    giveBack(*node->content);
    vfs_.attributes.changed(node);
    vfs_.front.changesDiscarded(node);
}

Task<> Commits::giveUp(NodePtr node, Error why) {
    Locked locked = co_await lock(node);
    if (!node->pending() && node->dirty()) discard(node, why);
}

Content& Commits::contentOf(const NodePtr& node) {
    if (!node->content) node->content = std::make_shared<Content>(vfs_.client, vfs_.memory, node->id, node->pending());
    withContent_[node->ino] = node;
    return *node->content;
}

Task<> Commits::holdAll(std::vector<NodePtr> open) {
    shard::Hold request;
    for (const NodePtr& node : open) {
        node->holdDue = vfs_.clock.now().value + kHoldEvery;
        request.inodes.push_back(node->id);
    }
    const auto held = co_await vfs_.client.metadata.leases.mutate(groupOf(open[0]->id.shard()), request);
    if (held) co_return;
    log::warn("open files could not be held files={} error={}", open.size(), held.error().message());
    for (const NodePtr& node : open)
        if (node->holdDue) node->holdDue = 0;
}

Task<> Commits::renewHolds() {
    constexpr std::size_t kHeldAtOnce = 1024;
    for (;;) {
        auto waiting = stop_.wait(vfs_.clock, kHoldSoon);
        const bool stopped = co_await waiting;
        if (stopped) co_return;
        std::map<ShardId, std::vector<NodePtr>> due, open;
        for (const auto& one : std::map(withContent_)) {
            const NodePtr node = one.second.lock();
            // Where nobody writes any more, or not soon, what was sent still needs a reservation that lives.
            const std::shared_ptr<Stream> stream = node && node->content ? node->content->stream() : nullptr;
            if (stream && (stream->lapsed() || stream->copies())) vfs_.start(writeBehind(node));
            if (stream && stream->checkDisks()) vfs_.start(feed(node->content, stream));
            if (!node || client::isAlias(node->id)) continue; // A snapshot keeps its files.
            open[node->id.shard()].push_back(node);
            if (node->uses.handles() == 0 || node->oursAlone() || vfs_.clock.now().value < node->holdDue.value_or(0)) continue;
            std::vector<NodePtr>& of_shard = due[node->id.shard()];
            of_shard.push_back(node);
            if (of_shard.size() == kHeldAtOnce) vfs_.start(holdAll(std::exchange(of_shard, {})));
        }
        for (auto& of_shard : open) vfs_.front.stillOpen(std::move(of_shard.second));
        for (auto& of_shard : due)
            if (!of_shard.second.empty()) vfs_.start(holdAll(std::move(of_shard.second)));
    }
}

bool Commits::unwanted(ContentId content) const {
    return std::ranges::any_of(withContent_, [content](const auto& one) {
        const NodePtr node = one.second.lock();
        const Stream* stream = node && node->discarders > 0 && node->content ? node->content->stream().get() : nullptr;
        return stream && stream->content() == content;
    });
}

bool Commits::anyInReservedSpace() const {
    return std::ranges::any_of(withContent_, [](const auto& one) {
        const NodePtr node = one.second.lock();
        return node && node->content && node->content->inReservedSpace();
    });
}

} // namespace skua::vfs
