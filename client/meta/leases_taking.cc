// The part of Leases that takes leases on existing directories, and reads their names.
//
// The shard keeps other clients out of a leased directory, but not the holder. So no change of this client may reach the
// directory outside a batch after the grant. The client asks only while none is under way, and one that begins later gives the
// lease up (Leases::giveUp).
#include "client/meta/leases.h"

namespace skua::client {

namespace {
constexpr u64 kAnswersWithin = kSecond; // of changes that are under way; otherwise the client does without the lease

// Any other refusal only means that the shard has to decide.
Result<> unlessSilent(const Error& why) {
    if (why.code != Code::Unavailable && why.code != Code::OutcomeUnknown) return Ok{};
    return Error(Code::Unavailable, why.detail);
}
} // namespace

void Leases::countSent(const std::vector<InodeId>& inodes) {
    for (const InodeId inode : inodes)
        if (inode.isDirectory()) sent_[inode]++;
}

void Leases::countAnswered(const std::vector<InodeId>& inodes, Code outcome) {
    for (const InodeId inode : inodes) {
        if (!inode.isDirectory()) continue;
        if (outcome == Code::OutcomeUnknown) wishes_.unanswered(clock_.now());
        if (--sent_.at(inode) > 0) continue;
        sent_.erase(inode);
        answered_.pulse();
    }
}

// Afterwards the tree can usually decide about these names, if the client has or wants their directories.
Task<Result<>> Leases::prepare(Names names) {
    if (!names.empty() && !holdsNew(names.front().first)) wishes_.changed(clock_.now());
    for (const auto& one : names) { CO_TRY_OK(co_await takeIfWanted(one.first)); }
    for (const auto& one : names) { CO_TRY_OK(co_await learn(one.first, one.second)); }
    co_return Ok{};
}

Task<Result<>> Leases::beforeRemoving(InodeId dir, InodeId victim) {
    if (leasing_ && victim.shard() == dir.shard()) {
        CO_TRY_OK(co_await takeIfWanted(dir));
        if (holds(dir)) {
            const std::string any; // A directory that was empty has one slice.
            CO_TRY_OK(co_await takeIfWanted(victim));
            CO_TRY_OK(co_await learn(victim, any));
        }
    }
    if (!holds(dir)) giveUp(victim); // faster than a recall
    co_return Ok{};
}

Task<Result<>> Leases::takeIfWanted(InodeId dir) {
    if (const auto other = taking_.find(dir); other != taking_.end()) {
        const std::shared_ptr<Event> done = other->second;
        auto waiting = done->wait();
        (void)co_await waiting;
        co_return Ok{};
    }
    // Recalls come through the watch.
    const bool top = dir == kRoot || (limits_ && dir == limits_->volume);
    const bool possible = !top && !holds(dir) && watches_.alive(dir.shard());
    if (!possible || !wishes_.ask(dir, clock_.now()) || !mayTake_()) co_return Ok{};
    const auto done = taking_[dir] = std::make_shared<Event>();
    auto taken = co_await take(dir);
    taking_.erase(dir);
    done->set();
    co_return taken;
}

Task<Result<>> Leases::take(InodeId dir) {
    const ShardId shard = dir.shard();
    for (const u64 until = clock_.now().value + kAnswersWithin; sent_.contains(dir) && clock_.now().value < until;) {
        auto waiting = answered_.wait(clock_, kAnswersWithin);
        (void)co_await waiting;
    }
    SessionPtr session = sessionIn(shard);
    NewId id;
    if (!session) {
        auto taken = co_await reservations_.take(shard);
        if (!taken) co_return unlessSilent(taken.error()); // A full shard gives no ids, but still removes names.
        id = std::move(*taken);
    } else if (session->changes(dir, session->committed())) {
        CO_TRY_OK(co_await makeWay(session));
    }
    // Nothing waits between these checks and the request.
    if (!leasing_ || sent_.contains(dir) || !wishes_.safe(clock_.now())) co_return Ok{};
    shard::TakeLease request{dir, 0, {}};
    session = sessionIn(shard);
    if (!session && id.from) {
        session = beginSession(InodeId::make(InodeType::kDirectory, id.counter | InodeId::kByShard, shard));
        request.reservation = id.reservation();
    }
    if (!session || !session->tree() || session->holds(dir) || session->changes(dir, session->committed())) co_return Ok{};
    request.session = session->token();
    session->expectTaken(dir);
    const Monotonic asked = clock_.now();
    const auto reply = co_await caller_.mutate(groupOf(shard), request);
    session->answered(request, reply, asked);
    if (session->abandoned() && session->settled()) forget(shard, session); // so that a mkdir can begin the next one at once
    if (!reply) co_return unlessSilent(reply.error());
    co_return Ok{};
}

Task<Result<>> Leases::learn(InodeId dir, std::string name) {
    const SessionPtr session = sessionIn(dir.shard());
    const LeasedTree* before = treeIn(dir.shard());
    const std::optional<LeasedTree::Slice> slice = before ? before->missing(dir, name) : std::nullopt;
    if (!slice) co_return Ok{};
    const shard::LeasedNames request{dir, session->token(), slice->first_hash, slice->last_hash};
    const auto reply = co_await caller_.query(groupOf(dir.shard()), request);
    if (!reply) co_return unlessSilent(reply.error());
    if (LeasedTree* tree = session->tree()) tree->learn(*slice, reply->names);
    co_return Ok{};
}

} // namespace skua::client
