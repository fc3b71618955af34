#include "client/meta/leases.h"

#include <algorithm>

namespace skua::client {

void Leases::start(Commit commit, LeaseSession::Lost lost, std::function<bool()> may_take) {
    leasing_ = true;
    commit_ = commit;
    lost_ = std::move(lost);
    mayTake_ = std::move(may_take);
}

void Leases::close() {
    leasing_ = false;
    for (auto& [_, session] : sessions_) session->close();
}

void Leases::stop() {
    leasing_ = false;
    for (auto& [_, session] : sessions_) session->abandon();
}

Leases::SessionPtr Leases::sessionIn(ShardId shard) const {
    const auto found = sessions_.find(shard);
    return found == sessions_.end() ? nullptr : found->second;
}

LeasedTree* Leases::treeIn(ShardId shard) {
    const SessionPtr session = sessionIn(shard);
    return session ? session->tree() : nullptr;
}

bool Leases::holds(InodeId dir) {
    const LeasedTree* tree = treeIn(dir.shard());
    return tree && tree->leased(dir);
}

bool Leases::holdsNew(InodeId dir) { return holds(dir) && !treeIn(dir.shard())->taken(dir); }

bool Leases::anyTaken() const {
    return std::ranges::any_of(sessions_, [](const auto& one) { return one.second->hasTaken(); });
}

void Leases::giveUp(InodeId inode) {
    LeasedTree* tree = treeIn(inode.shard());
    if (!tree) return;
    if (sessionIn(inode.shard())->holds(inode)) recalled(inode);
    else tree->disown(inode);
}

void Leases::recalled(InodeId dir) {
    if (const SessionPtr session = sessionIn(dir.shard())) session->giveBack(dir);
}

bool Leases::settled(ShardId shard) const {
    const SessionPtr session = sessionIn(shard);
    return !session || session->settled();
}

Task<Result<>> Leases::settle(ShardId shard) {
    // This shard comes first: while the others are waited for, its decisions could be refused unnoticed.
    if (const SessionPtr session = sessionIn(shard)) {
        auto done = co_await session->settle();
        if (!done && !mayGoOn(*session)) co_return done;
    }
    co_return co_await settleOthers(shard);
}

Task<Result<>> Leases::settleOthers(ShardId but) {
    std::vector<SessionPtr> others;
    for (const auto& [shard, session] : sessions_)
        if (commit_ == Commit::kLater && shard != but && !session->settled()) others.push_back(session);
    for (const SessionPtr& session : others) { CO_TRY_OK(co_await makeWay(session)); }
    co_return Ok{};
}

bool Leases::owes() const {
    bool any = false;
    eachAcknowledged([&](const shard::Decision&) { any = true; });
    return any;
}

void Leases::eachAcknowledged(const std::function<void(const shard::Decision&)>& visit) const {
    for (const auto& [_, session] : sessions_) session->eachAcknowledged(visit);
}

Leases::SessionPtr Leases::beginSession(InodeId token) {
    const auto session = std::make_shared<LeaseSession>(clock_, caller_, watches_, token, lost_);
    sessions_[token.shard()] = session;
    tasks_.spawn(run(token.shard(), session));
    return session;
}

Task<> Leases::run(ShardId shard, SessionPtr session) {
    co_await session->run();
    forget(shard, session);
}

void Leases::forget(ShardId shard, const SessionPtr& session) {
    if (sessionIn(shard) == session) sessions_.erase(shard);
}

Task<Result<>> Leases::makeWay(SessionPtr session) {
    const auto done = co_await session->settle();
    if (done || mayGoOn(*session)) co_return Ok{};
    co_return Error(done.code() == Code::OutcomeUnknown ? Code::Unavailable : done.code(), done.error().detail);
}

Task<Result<>> Leases::makeWayFor(GroupId group, std::vector<InodeId> inodes) {
    std::erase(inodes, InodeId{});
    for (const InodeId inode : inodes) giveUp(inode);
    std::vector<SessionPtr> earlier;
    for (const auto& [shard, session] : sessions_) {
        const bool touched = groupOf(shard) == group || std::ranges::count(inodes, shard, &InodeId::shard) > 0;
        if (!session->settled() && (touched || commit_ == Commit::kLater)) earlier.push_back(session);
    }
    for (const SessionPtr& session : earlier) { CO_TRY_OK(co_await makeWay(session)); }
    co_return Ok{};
}

// A directory outside the leased ones is made by the shard, which grants a lease on it.
Task<Result<shard::MakeDirHere::Reply>> Leases::send(GroupId group, shard::MakeDirHere request) {
    const std::vector<InodeId> parent{request.dir};
    CO_TRY_OK(co_await makeWayFor(group, parent));
    const ShardId shard = request.dir.shard();
    if (leasing_ && !sessions_.contains(shard)) beginSession(request.inode);
    const SessionPtr session = treeIn(shard) ? sessionIn(shard) : nullptr;
    request.lease = session ? session->token() : 0;
    if (session) session->expect(request.inode);
    const Monotonic asked = clock_.now();
    auto reply = co_await caller_.mutate(group, request);
    if (session) session->answered(request.inode, reply, asked);
    co_return reply;
}

// A file with blocks does not cost its directory the lease.
Task<Result<shard::CommitFile::Reply>> Leases::send(GroupId group, shard::CommitFile request) {
    const InodeId dir = request.dir;
    const std::string name = request.name;
    LeasedTree* tree = treeIn(dir.shard());
    std::vector<InodeId> touched;
    if (!tree || !tree->reserve(dir, name)) touched.push_back(dir);
    const auto ready = co_await makeWayFor(group, touched);
    Result<shard::CommitFile::Reply> reply = ready ? Error(Code::Io) : ready.error();
    if (ready) reply = co_await caller_.mutate(group, std::move(request));
    if (!reply) giveUp(dir);
    else if (LeasedTree* still = treeIn(dir.shard())) still->fill(dir, name, *reply);
    co_return reply;
}

} // namespace skua::client
