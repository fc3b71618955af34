// Leases: stands between Metadata and the servers, and answers requests in directories that this client has made and leased.
//
//   a read     ──► the tree knows the answer? ──no──► commit earlier decisions ──► the shard
//   a change   ──► the tree can decide it?    ──no──► return the leases that it touches, commit earlier decisions ──► the server
//                       └──yes──► the next batch; the caller waits for it, unless the change may be committed later
//
// Until start() is called, every request goes straight to the servers. Leases need Watches, which bring the recalls.
#pragma once

#include <memory>
#include "client/meta/lease_session.h"
#include "client/meta/reservations.h"

namespace skua::client {

// When a change in a leased directory is committed.
enum class Commit : u8 { kNow, kLater };

class Leases {
public:
    Leases(Clock& clock, net::GroupCaller& caller, Watches& watches, Reservations& reservations)
        : clock_(clock), caller_(caller), watches_(watches), reservations_(reservations) {}
    // With Commit::kLater, no change in a leased directory waits for its commit.
    void start(Commit commit, LeaseSession::Lost lost);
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
    // The client decides nothing about this inode from now on.
    void letGo(InodeId inode);
    void recalled(InodeId dir);
    bool settled(ShardId shard) const;
    // Waits until the decisions so far are committed: those in this shard, and with Commit::kLater also all others.
    // With Commit::kNow, only the `lost` function hears of decisions that the shard refuses.
    Task<Result<>> settle(ShardId shard);
    // Decisions that programs were told of and that are not committed yet.
    bool owes() const;
    void eachAcknowledged(const std::function<void(const shard::Decision&)>& visit) const;

private:
    using SessionPtr = std::shared_ptr<LeaseSession>;
    static ShardId shardOfGroup(GroupId group) { return ShardId{static_cast<u16>(numberOf(group))}; }
    SessionPtr sessionIn(ShardId shard) const;
    LeasedTree* treeIn(ShardId shard);
    Task<> run(ShardId shard, SessionPtr session);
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
    bool leasing_ = false;
    Commit commit_ = Commit::kNow;
    LeaseSession::Lost lost_;
    std::map<ShardId, SessionPtr> sessions_;
    TaskGroup tasks_;
};

template <class R>
Task<Result<typename R::Reply>> Leases::query(GroupId group, R request) {
    const ShardId shard = shardOfGroup(group);
    const Watches::Asking asking(watches_, shard);
    if constexpr (requires(LeasedTree tree) { tree.answer(request); }) {
        if (const LeasedTree* tree = treeIn(shard))
            if (auto local = tree->answer(request)) co_return std::move(*local);
    }
    if (const SessionPtr session = sessionIn(shard); session && !session->settled()) {
        const auto ready = co_await makeWay(session);
        if (!ready && !session->refused()) co_return ready.error();
    }
    co_return co_await caller_.query(group, std::move(request));
}

template <class R>
Task<Result<typename R::Reply>> Leases::mutate(GroupId group, R request, [[maybe_unused]] Commit commit) {
    const ShardId shard = shardOfGroup(group);
    std::optional<Watches::Asking> asking;
    if (kindOf(group) == GroupKind::kShard) asking.emplace(watches_, shard);
    if constexpr (std::is_constructible_v<shard::LeasedAction, R>) {
        // These may publish data in other shards, or remove its original.
        if constexpr (std::is_same_v<R, shard::RenameHere> || std::is_same_v<R, shard::LinkHere> ||
                      std::is_same_v<R, shard::Unlink>) {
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
            session->add({now, request}, later);
            Result<> done = Ok{};
            if (!later) done = co_await session->settle();
            if (done) co_return std::move(*local);
            if (!mayGoOn(*session)) co_return done.error();
        }
    }
    co_return co_await send(group, std::move(request));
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
