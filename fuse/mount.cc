#include "fuse/mount.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>
#include "client/vfs/paths/file_time.h"
#include "core/base/log.h"
#include "core/base/version.h"
#include "fuse/kernel/callers.h"

namespace skua::fuse {

namespace {
constexpr u64 kLookAgain = 50 * kMillisecond; // at callers that were interrupted
constexpr u64 kHoldEvery = 10 * kMinute;
constexpr u64 kHoldSoon = 20 * kSecond; // when space is short, removed files stay for only a minute (shard/space/reclaim.h)
constexpr u64 kAccessTimesGrace = 2 * kSecond; // in the end
constexpr u64 kSoon = 700 * kMillisecond;
constexpr u64 kSpaceEvery = kMinute;
constexpr u32 kBlockSize = 1u << 20; // programs read and write in such pieces
} // namespace

Mount::Mount(Clock& now, client::Client& c, MountOptions o)
    : clock(now),
      client(c),
      options(std::move(o)),
      nodes(now, static_cast<u64>(options.watched_entry_timeout * kSecond)),
      repeats(now),
      linkRepeats(now),
      memory(options.dirty_mib << 20) {
    client.metadata.locks().setTold([this](const std::vector<InodeId>& inodes) { locksLost(inodes); });
    client.spaceWait.unwanted = [this](ContentId content) {
        return std::ranges::any_of(withContent_, [content](const auto& one) {
            const NodePtr node = one.second.lock();
            const Stream* stream = node && node->discarders > 0 && node->content ? node->content->stream().get() : nullptr;
            return stream && stream->content() == content;
        });
    };
    client.spaceWait.reservedDataWaits = [this] {
        return std::ranges::any_of(withContent_, [](const auto& one) {
            const NodePtr node = one.second.lock();
            return node && node->content && node->content->inReservedSpace();
        });
    };
}

Mount::~Mount() {
    client.metadata.locks().setTold({});
    client.metadata.locks().setLeaseEnds({});
    directoryHolds.stop();
    client.spaceWait.unwanted = {};
    client.spaceWait.reservedDataWaits = {};
}

void Mount::startBackground() {
    client.metadata.watches().start({[this](const shard::Notice& notice) { caches.changed(notice); },
                                     [this](ShardId shard) { caches.missed(shard); },
                                     [this](InodeId inode, u64 question) { closedHolders.asked(inode, question); }});
    client.metadata.locks().setLeaseEnds([this](InodeId inode) { return unlocking.leaseEnds(inode); });
    if (options.leases)
        client.metadata.leases().start(
            options.async_close ? client::Commit::kLater : client::Commit::kNow,
            [this](const shard::Decision& decision, const Error& why) { decisionLost(decision, why); });
    tasks_.spawn(learnLevel());
    tasks_.spawn(renewHolds());
    tasks_.spawn(keepSpaceKnown());
}

// The first file and the first mkdir should know the level already, also soon after it has risen.
Task<> Mount::learnLevel() {
    constexpr int kEagerLooks = 60;
    for (int look = 0; !stop_.isSet() && !client.metadata.spread().hasLevel(kLevel); look += look < kEagerLooks) {
        auto next = stop_.wait(clock, look < kEagerLooks ? kSecond : kSpaceEvery);
        (void)co_await next;
    }
    co_return Ok{};
}

// So that what df shows while servers are away is not much older.
Task<> Mount::keepSpaceKnown() {
    for (bool stopped = false; !stopped;) {
        (void)co_await heardSoon(spaceAsked, learnSpace);
        auto next = stop_.wait(clock, kSpaceEvery);
        stopped = co_await next;
    }
    co_return Ok{};
}

Task<> Mount::askOnce(Mount& mount, AskedPtr& slot, AskedPtr asked, Task<Result<>> (*ask)(Mount&)) {
    asked->result = co_await ask(mount);
    if (slot == asked) slot.reset();
    asked->done.set();
    co_return Ok{};
}

Task<Result<>> Mount::heardSoon(AskedPtr& slot, Task<Result<>> (*ask)(Mount&)) {
    AskedPtr asked = slot;
    if (!asked) {
        asked = slot = std::make_shared<Asked>();
        asked->since = clock.now();
        tasks_.spawn(askOnce(*this, slot, asked, ask));
    }
    co_return co_await waitBriefly(asked);
}

Task<Result<>> Mount::waitBriefly(AskedPtr asked) {
    const u64 end = asked->since.value + kSoon, now = clock.now().value;
    if (now < end) {
        auto waiting = asked->done.wait(clock, end - now);
        (void)co_await waiting;
    }
    co_return asked->done.isSet() ? asked->result : Result<>(Ok{});
}

Task<> Mount::finish(std::shared_ptr<Event> done) {
    stop_.set();
    client.metadata.locks().setLeaseEnds({});
    client.folds.stop();
    client.spaceWait.stop();
    auto told = accessTimes.done().wait(clock, kAccessTimesGrace);
    (void)co_await told;
    // What still asks does so for callers that have gone, or lets go of something: once more, and no longer.
    client.metadata.watches().stop();
    client.metadata.leases().stop();
    client.metadata.caller().end();
    client.services.end();
    (void)co_await tasks_.all();
    done->set();
    co_return Ok{};
}

// --- answering ----------------------------------------------------------------------------------------------

struct stat Mount::statOf(InodeId inode, const Attributes& a) {
    struct stat st{};
    st.st_ino = Nodes::inoOf(inode);
    st.st_mode = a.mode;
    st.st_nlink = a.nlink;
    st.st_uid = a.uid;
    st.st_gid = a.gid;
    st.st_size = static_cast<off_t>(a.size);
    st.st_blocks = static_cast<blkcnt_t>((a.stored + 511) / 512);
    st.st_blksize = kBlockSize;
    st.st_rdev = static_cast<dev_t>(a.device);
    st.st_atim = client::timeOf(a.atime);
    st.st_mtim = client::timeOf(a.mtime);
    st.st_ctim = client::timeOf(a.ctime);
    return st;
}

struct stat Mount::statOf(const Node& node) {
    struct stat st = statOf(node.id, node.attributes);
    st.st_ino = node.ino;
    st.st_atim = client::timeOf(accessTimes.of(node));
    st.st_ctim = client::timeOf(node.ctime());
    if (node.content && node.content->dirty()) {
        st.st_size = static_cast<off_t>(node.content->size());
        st.st_blocks = static_cast<blkcnt_t>((node.content->stored() + 511) / 512);
        if (node.content->mtime()) st.st_mtim = client::timeOf(*node.content->mtime());
    }
    st.st_blocks += static_cast<blkcnt_t>((allowance.promised(node) + 511) / 512);
    return st;
}

fuse_entry_param Mount::entryOf(Node& node) {
    fuse_entry_param e{};
    e.ino = node.ino;
    e.attr = statOf(node);
    e.attr_timeout = caches.attributeTimeout(node);
    e.entry_timeout = caches.nameTimeout(node);
    return e;
}

void Mount::interrupted(std::shared_ptr<Request::InFlight> flight) {
    interrupted_.push_back(std::move(flight));
    if (watching_) return;
    watching_ = true;
    struct Later {
        static Task<> begin(Mount& mount) {
            Sleep breath(mount.clock, 0);
            co_await breath; // out of libfuse's locks
            (void)co_await mount.watchInterrupted();
            co_return Ok{};
        }
    };
    tasks_.spawn(Later::begin(*this));
}

Task<> Mount::watchInterrupted() {
    while (!interrupted_.empty()) {
        std::vector<std::shared_ptr<Request::InFlight>> still;
        std::swap(still, interrupted_);
        for (auto& flight : still) {
            if (!flight->req) continue;
            if (!callers::fatalSignalPending(flight->pid)) {
                interrupted_.push_back(std::move(flight));
                continue;
            }
            fuse_req_t req = std::exchange(flight->req, nullptr);
            fuse_reply_err(req, EINTR);
        }
        if (interrupted_.empty()) break;
        Sleep nap(clock, kLookAgain);
        co_await nap;
    }
    watching_ = false;
    co_return Ok{};
}

// --- attributes and names -------------------------------------------------------------------------------------

Task<Result<>> Mount::refresh(NodePtr node) {
    if (node->pending || node->dropped || fresh(*node) > 0) co_return Ok{};
    // df and umount look at the mount point, too. What was never heard of is waited for.
    if (node->ino == 1 && node->attributes.ctime.value != 0) {
        auto heard = co_await heardSoon(rootAsked, refreshRoot);
        co_return heard;
    }
    auto done = co_await refreshNow(node);
    co_return done;
}

Task<Result<>> Mount::refreshRoot(Mount& mount) {
    auto done = co_await mount.refreshNow(mount.nodes.of(1));
    co_return done;
}

Task<Result<>> Mount::refreshNow(NodePtr node) {
    const u64 before = node->changed;
    auto now = co_await client.metadata.getAttr(node->id);
    if (!now) co_return now.error();
    if (node->pending || node->changed != before) co_return Ok{}; // ours are newer
    heardNow(node, *now);
    co_return Ok{};
}

void Mount::changedDir(InodeId dir) {
    if (NodePtr node = nodes.find(dir)) changed(node);
}

void Mount::newIn(InodeId dir, Wall when) {
    const NodePtr node = nodes.find(dir);
    if (!node) return;
    changedHere(node);
    Attributes& a = node->attributes;
    a.mtime = std::max(a.mtime, when);
    a.ctime = std::max(a.ctime, when);
}

void Mount::heardNow(const NodePtr& node, const Attributes& attributes) {
    node->heard(attributes);
    node->heardAt = clock.now().value;
}

double Mount::fresh(const Node& node) {
    if (node.heardAt == 0) return 0;
    const double age = static_cast<double>(clock.now().value - node.heardAt) / kSecond;
    return std::max(0.0, static_cast<double>(caches.attributesLast(node.id)) / kSecond - age);
}

Task<Result<>> Mount::seeUnderLock(NodePtr node, Attributes now) {
    const bool other = node->cachedContent != now.content || node->cachedGeneration != now.generation;
    if (node->attributes.generation <= now.generation || node->attributes.content != now.content) heardNow(node, now);
    CO_TRY_OK(co_await caches.showAnew(node, now));
    if (other) caches.forgetAttributes(*node); // no notice disturbs the request for the new size
    co_return Ok{};
}

Task<> Mount::dropPagesOf(u64 ino) {
    if (dropPages) (void)co_await dropPages(ino);
    co_return Ok{};
}

// With the node's lock.
void Mount::discard(const NodePtr& node, const Error& why) {
    log::error("changes are lost path={} error={}", nodes.pathOf(node), why.message());
    node->lostBytes = why;
    node->content->discard();
    node->deferred.ctime = {};
    giveBack(*node->content);
    changed(node);
    node->cachedContent = ContentId(); // the kernel's pages show them, too
    tasks_.spawn(dropPagesOf(node->ino));
}

Task<> Mount::giveUp(NodePtr node, Error why) {
    auto turn = node->lock.acquire();
    co_await turn;
    Locked locked(node);
    if (!node->pending && node->content && node->content->dirty()) discard(node, why);
    co_return Ok{};
}

void Mount::locksLost(const std::vector<InodeId>& inodes) {
    std::set<InodeId> written;
    for (const NodePtr& node : nodes.all())
        if (node->content && node->content->dirty()) written.insert(node->id);
    // What was written under them is refused when it is committed (publishLocked).
    for (const InodeId inode : inodes)
        if (!written.contains(inode)) client.metadata.locks().gaveUp(inode);
}

Content& Mount::contentOf(const NodePtr& node) {
    if (!node->content) node->content = std::make_shared<Content>(client, memory, node->id, node->pending);
    withContent_[node->ino] = node;
    return *node->content;
}

NodePtr Mount::made(InodeId dir, const std::string& name, const Attributes& attributes, bool has_acls) {
    NodePtr node = nodes.looked(attributes.inode, attributes, dir, name);
    changed(node);
    if (node->directory()) changedDir(dir);
    else newIn(dir, attributes.birth);
    // If the coordinator has made it, its shard does not know that this mount has seen it.
    if (node->directory() && !(node->id.counter() & InodeId::kByShard)) return node;
    node->heardAt = clock.now().value;
    if (!has_acls) node->bareUntil = node->heardAt + static_cast<u64>(options.attr_timeout * kSecond);
    return node;
}

Task<Result<NodePtr>> Mount::makeOurs(NodePtr dir, std::string name, u32 mode, client::Owner owner, bool truncating) {
    CO_TRY(client::NewId id, co_await client.metadata.reservations().take(dir->id.shard()));
    const InodeId inode = id.inode(InodeType::kFile);
    Attributes a;
    a.inode = inode;
    a.mode = S_IFREG | mode;
    a.uid = owner.uid;
    a.gid = owner.gid;
    a.nlink = 1;
    a.atime = a.mtime = a.ctime = a.birth = now();
    const NodePtr node = nodes.looked(inode, a, dir->id, name);
    node->pending = true;
    node->truncating = truncating;
    node->newId = std::move(id);
    node->above = nodes.upFrom(dir->id);
    nodes.addPending(node);
    directoryHolds.created(node);
    contentOf(node);
    changed(node);
    changedHere(dir);
    co_return node;
}

Task<Result<NodePtr>> Mount::makeNameless(NodePtr dir, u32 mode, client::Owner owner) {
    CO_TRY(client::NewId id, co_await client.metadata.reservations().take(dir->id.shard()));
    const NodePtr node = nodes.of(Nodes::inoOf(id.inode(InodeType::kFile)));
    node->lookups++;
    Attributes& a = node->attributes;
    a.mode = S_IFREG | mode;
    a.uid = owner.uid;
    a.gid = owner.gid;
    a.atime = a.mtime = a.ctime = a.birth = now();
    node->dir = dir->id; // whose policy it has
    node->name = "(a file without a name)";
    node->pending = node->nameless = true;
    node->newId = std::move(id);
    contentOf(node);
    changed(node);
    co_return node;
}

Task<Result<>> Mount::giveName(NodePtr node, InodeId dir, std::string name) {
    auto turn = node->lock.acquire();
    co_await turn;
    Locked locked(node);
    if (node->dropped) co_return Error(Code::NotFound, "the file was closed before it got a name");
    if (!node->nameless) co_return Error(Code::Conflict, "another thread gives it a name at the same time");
    if (dir.shard() != node->dir.shard()) { // whose ids it has
        node->content->resetStream();
        node->contentUsed = true;
    }
    node->dir = dir;
    node->name = std::move(name);
    node->nameless = false;
    node->linking = true;
    node->attributes.nlink = 1;
    nodes.addPending(node);
    auto done = co_await publishLocked(node);
    node->linking = false;
    if (done) {
        locked.unlock();
        co_await handOverLocks(*this, node);
        co_return Ok{};
    }
    nodes.removeName(node);
    node->nameless = true;
    node->attributes.nlink = 0;
    node->failed = Error();
    co_return done;
}

Task<Result<Attributes>> Mount::makeEmpty(InodeId dir, std::string name, Inherited is, client::Commit when) {
    for (int attempt = 0;; attempt++) {
        CO_TRY(const client::NewId id, co_await client.metadata.reservations().take(dir.shard()));
        shard::CommitFile request;
        request.dir = dir;
        request.name = name;
        request.reservation = id.reservation();
        request.inode = id.inode(InodeType::kFile);
        request.mode = is.mode;
        request.uid = is.owner.uid;
        request.gid = is.owner.gid;
        request.xattrs = is.acls;
        request.content.content = id.content();
        request.content.inline_bytes.emplace();
        if (givesTimes()) request.birth = request.atime = request.mtime = request.ctime = now();
        auto reply = co_await client.metadata.commitFile(std::move(request), when);
        if (reply) newIn(dir, reply->timeOfDirectory());
        if (reply) co_return reply->attributes;
        if (reply.code() != Code::Expired || attempt > 0) co_return reply.error();
        client.metadata.reservations().drop(dir.shard(), id.reservation());
    }
}

void Mount::removed(const NodePtr& node) {
    client.spaceWait.fileRemoved();
    if (node->attributes.nlink > 0) node->attributes.nlink--;
    node->heardAt = 0;
    changed(node);
    if (node->attributes.nlink > 0) return;
    allowance.releaseIfRemoved(*node);
    nodes.unhint(node);
    if (node->handles > 0) {
        node->unlinked = true;
        node->held = true;
    }
}

void Mount::drop(const NodePtr& node) {
    nodes.removePending(node);
    nodes.unhint(node);
    directoryHolds.left(node->dir);
    changedDir(node->dir);
    changed(node);
    node->dropped = true;
    node->nameless = false;
    node->attributes.nlink = 0;
    if (node->content) node->content->resetStream();
    nodes.release(node);
}

Task<> Mount::holdAll(std::vector<NodePtr> open) {
    shard::Hold request;
    for (const NodePtr& node : open) {
        node->held = true;
        node->holdDue = clock.now().value + kHoldEvery;
        request.inodes.push_back(node->id);
    }
    const auto held = co_await client.metadata.leases().mutate(groupOf(open[0]->id.shard()), request);
    if (held) co_return Ok{};
    log::warn("open files could not be held files={} error={}", open.size(), held.error().message());
    for (const NodePtr& node : open) node->holdDue = 0;
    co_return Ok{};
}

Task<> Mount::renewHolds() {
    constexpr std::size_t kHeldAtOnce = 1024;
    for (;;) {
        auto waiting = stop_.wait(clock, kHoldSoon);
        const bool stopped = co_await waiting;
        if (stopped) co_return Ok{};
        std::map<ShardId, std::vector<NodePtr>> due, open;
        for (const auto& one : std::map(withContent_)) {
            const NodePtr node = one.second.lock();
            // Where nobody writes any more, or not soon, what was sent still needs a reservation that lives.
            const std::shared_ptr<Stream> stream = node && node->content ? node->content->stream() : nullptr;
            if (stream && (stream->lapsed() || stream->copies())) tasks_.spawn(pour(node));
            if (stream && stream->checkDisks()) tasks_.spawn(feed(node->content, stream));
            if (node) open[node->id.shard()].push_back(node);
            if (!node || node->handles == 0 || node->pending || node->dropped || clock.now().value < node->holdDue) continue;
            std::vector<NodePtr>& of_shard = due[node->id.shard()];
            of_shard.push_back(node);
            if (of_shard.size() == kHeldAtOnce) tasks_.spawn(holdAll(std::exchange(of_shard, {})));
        }
        for (auto& of_shard : open) tasks_.spawn(caches.followAll(std::move(of_shard.second)));
        for (auto& of_shard : due)
            if (!of_shard.second.empty()) tasks_.spawn(holdAll(std::move(of_shard.second)));
    }
}

} // namespace skua::fuse
