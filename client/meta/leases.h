// Leases: stands between the requests of metadata.h and the servers, and answers requests in directories that this client has
// leased.
//
//   a read     ──► the tree knows the answer? ──no──► commit earlier decisions that could change the answer ──► the shard
//   a change   ──► the tree can decide it?    ──no──► return the leases that it touches, commit earlier decisions ──► the server
//                       └──yes──► the next batch; the caller waits for it, unless the change may be committed later
//
// A lease comes with a new directory, or is taken during a burst of changes in an existing one (leases_taking.cc).
//
// Requests that name an inode of a snapshot go to Snapshots instead.
//
// Until start() is called, every request goes straight to the servers. Leases need Watches, which bring the recalls.
#pragma once

#include <algorithm>
#include <memory>
#include "client/meta/lease_session.h"
#include "client/meta/lease_wishes.h"
#include "client/meta/reservations.h"
#include "client/meta/snapshots.h"

namespace skua::client {

// When a change in a leased directory is committed.
enum class Commit : u8 { kNow, kLater };

class Leases {
public:
    Leases(Clock& clock, net::GroupCaller& caller, Watches& watches, Reservations& reservations, Snapshots& snapshots)
        : clock_(clock), caller_(caller), watches_(watches), reservations_(reservations), snapshots_(snapshots) {}
    // With Commit::kLater, no change in a leased directory waits for its commit.
    // `may_take` says whether the cluster has Feature::kTakenLeases.
    void start(Commit commit, LeaseSession::Lost lost, std::function<bool()> may_take);
    // Changes are squashed here as the servers will squash them, so that no batch is refused for that.
    void setLimits(net::LimitsPtr limits) { limits_ = std::move(limits); }
    const net::LimitsPtr& limits() const { return limits_; }
    InodeId root() const { return limits_ && limits_->confined() ? limits_->volume : kRoot; }
    // Commits everything, returns all leases, and takes no new ones.
    void close();
    void stop(); // nothing more is sent
    Task<> stopped() { return tasks_.all(); }

    template <class R>
    Task<Result<typename R::Reply>> query(GroupId group, R request);
    template <class R>
    Task<Result<typename R::Reply>> mutate(GroupId group, R request, Commit commit = Commit::kNow);

    bool any() const { return !sessions_.empty(); }
    bool holds(InodeId dir);
    bool holdsNew(InodeId dir); // It has been leased since this client made it.
    // Before a program removes `victim` from `dir`. Afterwards the client has both leases, or none on `victim`.
    Task<Result<>> beforeRemoving(InodeId dir, InodeId victim);
    // The client decides nothing about this inode from now on.
    void giveUp(InodeId inode);
    void recalled(InodeId dir);
    bool settled(ShardId shard) const;
    // Waits until the decisions so far are committed: those in this shard, and with Commit::kLater also all others.
    // With Commit::kNow, only the `lost` function hears of decisions that the shard refuses.
    Task<Result<>> settle(ShardId shard);
    // Decisions that programs were told of and that are not committed yet.
    bool owes() const;
    void eachAcknowledged(const std::function<void(const shard::Decision&)>& visit) const;

private:
    template <class T, class... Those>
    static constexpr bool kOneOf = (std::is_same_v<T, Those> || ...);
    using SessionPtr = std::shared_ptr<LeaseSession>;
    static ShardId shardOfGroup(GroupId group) { return ShardId{static_cast<u16>(numberOf(group))}; }
    SessionPtr sessionIn(ShardId shard) const;
    LeasedTree* treeIn(ShardId shard);
    SessionPtr beginSession(InodeId token);
    Task<> run(ShardId shard, SessionPtr session);
    void forget(ShardId shard, const SessionPtr& session);
    bool anyTaken() const;

    // leases_taking.cc. An error means that the shard does not answer.
    using Names = std::vector<std::pair<InodeId, std::string>>;
    Task<Result<>> prepare(Names names);
    Task<Result<>> takeIfWanted(InodeId dir);
    Task<Result<>> take(InodeId dir);
    Task<Result<>> learn(InodeId dir, std::string name);
    void countSent(const std::vector<InodeId>& inodes);
    void countAnswered(const std::vector<InodeId>& inodes, Code outcome);

    template <class R>
    static Names namesOf(const R& request);
    template <class Reply>
    static InodeId endedBy(const Reply& reply);
    // Whether decisions after the first `committed` ones may change the answer to a read, by its request or by its reply.
    template <class R>
    static bool outdates(const LeaseSession& session, u64 committed, const R& request);
    template <class Reply>
    static bool outdatesReply(const LeaseSession& session, u64 committed, const Reply& reply);
    // Unavailable: earlier decisions are not committed yet, so the request must not be sent.
    Task<Result<>> makeWay(SessionPtr session);
    Task<Result<>> settleOthers(ShardId but);
    // After a refused batch, changes may be sent one by one, unless they could depend on acknowledged ones that are lost.
    bool mayGoOn(const LeaseSession& session) const { return session.refused() && commit_ == Commit::kNow; }
    Task<Result<>> makeWayFor(GroupId group, std::vector<InodeId> inodes);

    template <class R>
    Task<Result<typename R::Reply>> send(GroupId group, R request);
    Task<Result<shard::MakeDirHere::Reply>> send(GroupId group, shard::MakeDirHere request);
    Task<Result<shard::CommitFile::Reply>> send(GroupId group, shard::CommitFile request);

    Clock& clock_;
    net::GroupCaller& caller_;
    Watches& watches_;
    Reservations& reservations_;
    Snapshots& snapshots_;
    net::LimitsPtr limits_;
    bool leasing_ = false;
    Commit commit_ = Commit::kNow;
    LeaseSession::Lost lost_;
    std::function<bool()> mayTake_;
    LeaseWishes wishes_;
    std::map<InodeId, u32> sent_;                      // changes in each directory that are under way outside batches
    std::map<InodeId, std::shared_ptr<Event>> taking_; // Changes of names in these directories wait for the event.
    Event answered_;                                   // pulsed when a directory leaves `sent_`
    std::map<ShardId, SessionPtr> sessions_;
    TaskGroup tasks_;
};

template <class R>
Leases::Names Leases::namesOf(const R& request) {
    if constexpr (requires { request.name; }) return {{request.dir, request.name}};
    else if constexpr (requires { request.to_name; })
        return {{request.from_dir, request.from_name}, {request.to_dir, request.to_name}};
    else return {};
}

template <class Reply>
InodeId Leases::endedBy(const Reply& reply) {
    if constexpr (std::is_same_v<Reply, shard::Unlink::Reply>) return reply.inode;
    else if constexpr (requires { reply.removed; }) return reply.removed;
    else if constexpr (requires { reply.replaced; }) return reply.replaced;
    else return {};
}

// A decision that gives a name to an inode, or takes one away, concerns that inode. So OpenNamed need not look at the directory.
template <class R>
bool Leases::outdates(const LeaseSession& session, u64 committed, const R& request) {
    const auto changed = [&](InodeId inode) { return session.changes(inode, committed); };
    if constexpr (kOneOf<R, shard::Lookup, shard::ReadDir>) return changed(request.dir);
    else if constexpr (kOneOf<R, shard::GetAttr>) return std::ranges::any_of(request.inodes, changed);
    else if constexpr (kOneOf<R, shard::Open, shard::OpenNamed, shard::ReadLink, shard::GetXattr, shard::ListXattr>)
        return changed(request.inode);
    else return true;
}

template <class Reply>
bool Leases::outdatesReply(const LeaseSession& session, u64 committed, const Reply& reply) {
    const auto changed = [&](InodeId inode) { return session.changes(inode, committed); };
    if constexpr (kOneOf<Reply, shard::Lookup::Reply>) return changed(reply.inode);
    else if constexpr (kOneOf<Reply, shard::ReadDir::Reply>)
        return std::ranges::any_of(reply.entries, changed, &shard::DirEntry::inode);
    else return false;
}

template <class R>
Task<Result<typename R::Reply>> Leases::query(GroupId group, R request) {
    if (const u64 alias = aliasIn(request); alias != 0) {
        if constexpr (std::is_constructible_v<shard::SnapshotRead, R>) {
            const shard::SnapshotRead read = request;
            CO_TRY(const std::string bytes, co_await snapshots_.answer(alias, read));
            if (typename R::Reply reply{}; wire::decode(bytes, reply)) co_return reply;
        }
        co_return Error(Code::NotSupported, "a snapshot has only the files and directories of its moment");
    }
    const ShardId shard = shardOfGroup(group);
    const Watches::Asking asking(watches_, shard);
    if (watches_.beginning(shard)) co_await watches_.begun(shard);
    if constexpr (std::is_same_v<R, shard::Lookup>) {
        if (const LeasedTree* tree = treeIn(shard); tree && tree->missing(request.dir, request.name)) {
            CO_TRY_OK(co_await learn(request.dir, request.name));
        }
    }
    if constexpr (requires(LeasedTree tree) { tree.answer(request); }) {
        if (const LeasedTree* tree = treeIn(shard))
            if (auto local = tree->answer(request)) co_return std::move(*local);
    }
    if (const SessionPtr session = sessionIn(shard); session && !session->settled()) {
        // Most inodes in a taken directory are the shard's to tell, and programs would wait for a commit before each of them.
        if (const u64 committed = session->committed(); session->hasTaken() && !outdates(*session, committed, request)) {
            auto reply = co_await caller_.query(group, request);
            if (!reply || !outdatesReply(*session, committed, *reply)) co_return reply;
        }
        const auto ready = co_await makeWay(session);
        if (!ready && !session->refused()) co_return ready.error();
    }
    co_return co_await caller_.query(group, std::move(request));
}

template <class R>
Task<Result<typename R::Reply>> Leases::mutate(GroupId group, R request, [[maybe_unused]] Commit commit) {
    if (aliasIn(request) != 0) co_return inSnapshot();
    const ShardId shard = shardOfGroup(group);
    if (limits_) { CO_TRY_OK(shard::squash(*limits_, request)); }
    std::optional<Watches::Asking> asking;
    if (kindOf(group) == GroupKind::kShard) asking.emplace(watches_, shard);
    if (asking && watches_.beginning(shard)) co_await watches_.begun(shard);
    if constexpr (std::is_constructible_v<shard::LeasedAction, R>) {
        if (leasing_) {
            Names names = namesOf(request);
            CO_TRY_OK(co_await prepare(std::move(names)));
        }
        // These may publish data in other shards, or remove its original. So may any change in a directory that existed before.
        if (kOneOf<R, shard::RenameHere, shard::LinkHere, shard::Unlink> || anyTaken()) {
            CO_TRY_OK(co_await settleOthers(shard));
        }
        LeasedTree* tree = treeIn(shard);
        if constexpr (requires { request.reservation; }) {
            if (request.reservation != ReservationId{} && !reservations_.lives(shard, request.reservation)) tree = nullptr;
        }
        const Wall now = clock_.wall();
        LeasedTree::Local<R> local;
        if (tree) local = tree->decide(request, now);
        if (local && !*local) co_return local->error();
        if (local) {
            const SessionPtr session = sessionIn(shard);
            if constexpr (requires { request.lease; }) request.lease = session->token();
            const bool later = (commit == Commit::kLater || commit_ == Commit::kLater) && !session->behind();
            session->add({now, request}, later, endedBy(**local));
            Result<> done = Ok{};
            if (!later) done = co_await session->settle();
            if (done) co_return std::move(*local);
            if (!mayGoOn(*session)) co_return done.error();
        }
    }
    std::vector<InodeId> inodes;
    shard::eachInodeOf(request, [&](InodeId inode) { inodes.push_back(inode); });
    countSent(inodes);
    auto reply = co_await send(group, std::move(request));
    countAnswered(inodes, reply.code());
    co_return reply;
}

template <class R>
Task<Result<typename R::Reply>> Leases::send(GroupId group, R request) {
    if (!sessions_.empty()) {
        std::vector<InodeId> inodes;
        shard::eachInodeOf(request, [&](InodeId inode) { inodes.push_back(inode); });
        CO_TRY_OK(co_await makeWayFor(group, inodes));
    }
    co_return co_await caller_.mutate(group, std::move(request));
}

} // namespace skua::client
