#include "cdc/state.h"

#include <algorithm>
#include "cdc/guard.h"
#include "cdc/transaction.h"
#include "cdc/veto.h"
#include "core/base/probe.h"
#include "core/cluster/host_messages.h"
#include "core/net/security/rights.h"
#include "core/wire/level.h"

namespace skua::cdc {

namespace {

constexpr u64 kMostLost = u64{1} << 32; // A recovery skips so many numbers.

// Such a transaction gets no new veto. A shard that was recovered, too, may have forgotten the step that gave a file its new
// name, while another shard has removed the old one. Only going forward saves that file.
bool isFromBeforeRecovery(const store::Reader& r, TxnId id) { return metaOf(r).last_txn.value - id.value >= kMostLost; }

template <class Op>
constexpr bool kAsks = Among<Op, Pending, Check, ListSnapshots>;

bool hasShard(const store::Reader& r, ShardId shard) { return shard.value < metaOf(r).config.shards; }

// Directories go round all shards that are not crowded, so that none fills up with them.
ShardId shardOfDirectory(const store::Reader& r, u64 counter, u16 shards) {
    const std::vector<ShardId> crowded = Crowded::get(r, {}).value_or(CrowdedRow{}).shards;
    ShardId shard{static_cast<u16>(counter % (shards - crowded.size()))};
    for (const ShardId skipped : crowded) shard.value += skipped <= shard;
    return shard;
}

Result<Done> setShards(store::Transaction& t, Meta meta, const SetShards& op) {
    const bool in_order = std::ranges::adjacent_find(op.crowded, std::ranges::greater_equal()) == op.crowded.end();
    if (op.shards > kMostShards || op.crowded.size() >= op.shards || !in_order ||
        (!op.crowded.empty() && op.crowded.back().value >= op.shards))
        return Error(Code::Invalid, "these are not the shards of a cluster");
    if (op.shards < meta.config.shards) return Done{};
    meta.config.shards = op.shards;
    Metas::put(t, {}, meta);
    Crowded::put(t, {}, {op.crowded});
    return Done{};
}

// The transaction in the first key that such a scan finds; 0: there is none.
template <class Table, class Prefix>
TxnId firstTxn(const store::Reader& r, const Prefix& prefix, std::optional<typename Table::Key> from = {}) {
    TxnId first;
    const auto take = [&](const auto& key, const auto&) {
        first = key.txn;
        return false;
    };
    Table::scan(r, prefix, take, std::move(from));
    return first;
}

TxnId firstOf(const store::Reader& r, const EntryName& name) { return firstTxn<Names>(r, NamePrefix{name.dir, name.name}); }

bool mayStart(const store::Reader& r, TxnId id, const std::vector<EntryName>& names) {
    return std::ranges::all_of(names, [&](const EntryName& name) { return firstOf(r, name) == id; });
}

Result<Check::Reply> checkNow(const store::Reader& r, const Check& op) {
    if (op.txns.size() > kMaxChecked) return Error(Code::TooLarge, "too many transactions are asked for at once");
    Check::Reply reply;
    reply.problems = problems(r);
    for (const TxnId txn : op.txns)
        if (!Txns::has(r, {txn})) reply.ended.push_back(txn);
    return reply;
}

} // namespace

// A walk is worth nothing once somebody else may move directories: the lock never changes hands before its holder's end.
TxnId Coordinator::moveHolder(const store::Reader& r) const {
    const TxnId holder = metaOf(r).mover;
    return holder.value != 0 ? holder : firstTxn<Moves>(r, Moves::All{}, TxnKey{lowest_});
}

TxnId Coordinator::lowestUnfinished(const store::Reader& r) {
    const TxnId next{metaOf(r).last_txn.value + 1};
    const TxnId first = firstTxn<Txns>(r, Txns::All{}, TxnKey{lowest_});
    return lowest_ = first.value != 0 ? first : next;
}

raft::StateMachine::Class Coordinator::classify(std::string_view body) const {
    Request request;
    if (!wire::decode(body, request)) return Class::kQuery;
    return std::visit([]<class Op>(const Op&) { return kAsks<Op>; }, request) ? Class::kQuery : Class::kCommand;
}

bool Coordinator::frees(std::string_view body) const {
    return net::isOneOf<RemoveDir, RemoveVolume, DeleteSnapshot, SetSchedule>(body);
}

bool Coordinator::clientsMayAsk(std::string_view body) const {
    return net::isOneOf<MakeDir, RemoveDir, Rename, Link, Exchange, UndeleteDir, Pending, Check, MakeVolume, RemoveVolume,
                        CreateSnapshot, DeleteSnapshot, SetSchedule, ListSnapshots>(body);
}

Result<> Coordinator::admit(const store::Reader&, raft::Time now, const raft::Command& c) {
    Request request;
    if (!wire::decode(c.body, request)) return Error(Code::Invalid, "the request does not decode");
    TRY_OK(raft::levelAllows(now, wire::levelOf(request)));
    TRY_OK(guard(c.limits, request));
    if (std::holds_alternative<SetShards>(request)) return c.server ? Result<>(Ok{}) : net::needsClusterKey();
    const bool of_snapshots = snapshots::isCommand(request) && !std::holds_alternative<PhaseDone>(request);
    if (!c.own && !beginsTransaction(request) && !of_snapshots)
        return Error(Code::NotPermitted, "only a coordinator's leader says this");
    if (!c.own && (c.client.value == 0 || c.request.value == 0))
        return Error(Code::Invalid, "a transaction is answered later, to a client's request id");
    if (!c.own && of_snapshots && !snapshots_.hasRoomFor(request))
        return Error(Code::Busy, "too many snapshots are being taken or deleted");
    if (!c.own && (flights_.size() >= kMaxRunning || waiting_ >= kMaxRunning))
        return Error(Code::Busy, "too many transactions are in flight");
    const auto script = scriptOf(std::move(request));
    return script ? script->check() : Ok{};
}

void Coordinator::apply(store::Transaction& t, raft::Time now, const raft::Command& c, raft::Outcome& out) {
    Request request;
    if (!wire::decode(c.body, request)) {
        out.answer = raft::Answer{Code::Invalid, {}};
    } else if (snapshots::isCommand(request)) {
        snapshots_.rowsChanged();
        if (auto allowed = guard(c.limits, request); !allowed) out.answer = raft::Answer{allowed.error(), {}};
        else snapshots::apply(t, now, c, request, out);
    } else if (const auto* set = std::get_if<SetShards>(&request); set && c.server) {
        out.answer = raft::answerOf(setShards(t, metaOf(t), *set));
    } else if (beginsTransaction(request)) { // Unless it is refused, its answer comes when it ends.
        if (const Result<> begun = begin(t, now, c, std::move(request)); !begun) out.answer = raft::Answer{begun.error(), {}};
    } else if (!c.own) {
        out.answer = raft::Answer{Code::NotPermitted, {}};
    } else {
        out.answer = raft::Answer{};
        if (const auto* done = std::get_if<StepDone>(&request)) {
            proceed(t, now, *done, out);
        } else if (const auto* walk = std::get_if<WalkDone>(&request)) {
            const Error error = walk->loop ? Error(Code::Invalid, "a directory cannot be moved below itself") : walk->error;
            proceed(t, now, {walk->txn, walk->step, error, {}}, out);
        }
    }
}

Result<> Coordinator::begin(store::Transaction& t, raft::Time now, const raft::Command& c, Request&& request) {
    Meta meta = metaOf(t);
    TRY_OK(guard(c.limits, request));
    Txn row;
    row.client = c.client;
    row.request = c.request;
    row.body.value = wire::encode(request);
    if (c.limits) row.confined_to = c.limits->volume;
    const bool makes_volume = std::holds_alternative<MakeVolume>(request);
    const bool makes_directory = makes_volume || std::holds_alternative<MakeDir>(request);
    const auto script = scriptOf(std::move(request));
    TRY_OK(script->check());
    if (meta.config.shards == 0) return Error(Code::Unavailable, "the coordinator is not formatted yet");
    const TxnId id{++meta.last_txn.value};
    meta.volumes = meta.volumes || makes_volume || !row.confined_to.none();
    if (makes_directory) {
        row.locks_first = meta.volumes;
        const u64 counter = ++meta.last_directory;
        row.dir = InodeId::make(InodeType::kDirectory, counter, shardOfDirectory(t, counter, meta.config.shards));
    }
    const auto names = script->names();
    for (const auto& name : names) Names::put(t, {name.dir, name.name, id}, {});
    row.started = mayStart(t, id, names);
    Txns::put(t, {id}, row);
    Metas::put(t, {}, meta);
    if (!row.started) {
        PROBE("a transaction waits for another's name");
        waiting_++;
    }
    if (leading_) logged_[id] = now.age;
    touch(id);
    return Ok{};
}

// The leader has heard something of a transaction's current step, or it is late news of an earlier one.
void Coordinator::proceed(store::Transaction& t, raft::Time now, const StepDone& done, raft::Outcome& out) {
    Meta meta = metaOf(t);
    const TxnId id = done.txn;
    auto row = Txns::get(t, {id});
    if (!row || row->step != done.step || !row->started) return;
    touch(id);
    // A recovery has lost the making of the first volume. This directory is refused, and the next one is made.
    if (done.error.code == Code::CrossDevice && !row->dir.none() && !std::exchange(meta.volumes, true)) Metas::put(t, {}, meta);
    const auto script = scriptOf(*row);
    took(*script, *row, done.error, done.reply.value, now);
    const Next next = due(*script, *row);
    if (std::holds_alternative<Walk>(next) && !row->wants_move) {
        row->wants_move = true;
        if (moveHolder(t).value == 0) {
            meta.mover = id;
            Metas::put(t, {}, meta);
        }
        Moves::put(t, {id}, {});
    }
    if (!std::holds_alternative<Finish>(next)) return Txns::put(t, {id}, *row);
    out.late.push_back(
        {row->client, row->request, row->back ? raft::Answer{row->failure, {}} : raft::Answer{{}, script->reply(*row)}});
    const auto names = script->names();
    Txns::erase(t, {id});
    logged_.erase(id);
    for (const auto& name : names) Names::erase(t, {name.dir, name.name, id});
    if (row->wants_move) {
        const bool held = moveHolder(t) == id;
        Moves::erase(t, {id});
        if (held) { // the lowest of those that want it is next
            meta.mover = {};
            Metas::put(t, {}, meta);
            meta.mover = moveHolder(t);
            Metas::put(t, {}, meta);
            touch(meta.mover);
        }
    }
    for (const auto& name : names) { // who waited for these names
        const TxnId waiting = firstOf(t, name);
        if (waiting.value == 0) continue;
        auto other = Txns::get(t, {waiting});
        if (!other || other->started) continue;
        const auto others = findScript(*other);
        if (!others || !mayStart(t, waiting, others->names())) continue;
        PROBE("a transaction may start, now that another has ended");
        other->started = true;
        if (waiting_ > 0) waiting_--;
        Txns::put(t, {waiting}, *other);
        touch(waiting);
    }
}

std::optional<raft::Answer> Coordinator::query(const store::Reader& r, raft::Time, const raft::Command& c, bool) {
    Request request;
    if (!wire::decode(c.body, request)) return raft::Answer{Code::Invalid, {}};
    if (auto allowed = guard(c.limits, request); !allowed) return raft::Answer{allowed.error(), {}};
    if (const auto* check = std::get_if<Check>(&request)) return raft::answerOf(checkNow(r, *check));
    if (const auto* list = std::get_if<ListSnapshots>(&request))
        return raft::Answer{{}, wire::encode(snapshots::list(r, list->volume))};
    if (!std::holds_alternative<Pending>(request)) return raft::Answer{Code::Invalid, {}};
    Pending::Reply reply;
    reply.watermark = lowestUnfinished(r);
    Txns::scan(r, Txns::All{}, [&](const TxnKey& key, const Txn& row) {
        (row.started ? reply.running : reply.waiting)++;
        if (row.retries > 3 && reply.stuck.size() < 100)
            reply.stuck.push_back("txn=" + std::to_string(key.txn.value) + " phase=" + std::to_string(row.phase) +
                                  " retries=" + std::to_string(row.retries));
        return true;
    });
    return raft::Answer{{}, wire::encode(reply)};
}

void Coordinator::started(const store::Reader&, raft::Time, raft::Leader&) {
    stopped();
    leading_ = true;
}

void Coordinator::stopped() {
    leading_ = false;
    logged_.clear();
    flights_.clear();
    calls_.clear();
    snapshots_ = {};
    all_ = true;
}

u64 Coordinator::track(TxnId id, u32 step) {
    calls_[++lastToken_] = {id, step};
    return lastToken_;
}

bool Coordinator::isLate(TxnId id, Age now) const {
    const auto logged = logged_.find(id);
    return logged == logged_.end() || now.value > logged->second.value + kLockWithin;
}

void Coordinator::drive(const store::Reader& r, raft::Time now, TxnId id, raft::Leader& leader) {
    auto row = Txns::get(r, {id});
    if (!row) {
        flights_.erase(id);
        return;
    }
    if (!row->started) return;
    if (auto f = flights_.find(id); f != flights_.end() && f->second.step == row->step) return; // under way
    if (now.age < row->not_before || snapshots_.holdsBack(id, *row)) {
        touch(id); // look again at the next tick
        return;
    }
    Next next = due(*scriptOf(*row), *row);
    const char* const no_shard = "an id names a shard that is not there"; // Nobody would ever answer.
    if (const auto* walk = std::get_if<Walk>(&next)) {
        if (moveHolder(r) != id) { // touched again when the lock is free
            PROBE("a directory move waits for the move lock");
            return;
        }
        flights_[id] = {.step = row->step, .walk = *walk};
        if (walk->from == walk->avoid) leader.propose(net::encodeRequest(WalkDone{id, row->step, /*loop=*/true, {}}));
        else if (hasShard(r, walk->from.shard())) askParent(id, row->step, walk->from, leader);
        else leader.propose(net::encodeRequest(WalkDone{id, row->step, /*loop=*/false, {Code::NotFound, no_shard}}));
    } else if (auto* send = std::get_if<Send>(&next)) {
        flights_[id] = {.step = row->step, .locking = std::holds_alternative<shard::LockEntry>(send->action)};
        if (!hasShard(r, send->to))
            return leader.propose(net::encodeRequest(StepDone{id, row->step, {Code::NotFound, no_shard}, {}}));
        const shard::Step step{id, row->step, lowestUnfinished(r), std::move(send->action), row->confined_to};
        leader.call(groupOf(send->to), net::encodeRequest(step), track(id, row->step));
    }
}

void Coordinator::askParent(TxnId id, u32 step, InodeId dir, raft::Leader& leader) {
    leader.call(groupOf(dir.shard()), net::encodeRequest(shard::GetParent{dir}), track(id, step));
}

void Coordinator::lead(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (all_) {
        all_ = false;
        waiting_ = 0;
        Txns::scan(r, Txns::All{}, [&](const TxnKey& key, const Txn& row) {
            if (!row.started) waiting_++;
            PROBE("a new coordinator finds a transaction in flight");
            touched_.insert(key.txn);
            return true;
        });
    }
    snapshots_.lead(r, now, lowest_, leader, lastToken_);
    for (const TxnId id : std::exchange(touched_, {})) drive(r, now, id, leader);
}

void Coordinator::heardOfStep(const store::Reader& r, raft::Time now, TxnId id, const Result<std::string>& reply,
                              raft::Leader& leader) {
    Flight& flight = flights_.at(id);
    if (flight.late_lock) return leader.propose(net::encodeRequest(*flight.late_lock)); // The shard has the veto now.
    StepDone done{id, flight.step, {}, {}};
    if (!reply) done.error = explainVeto(reply.error());
    else if (reply->size() <= kMaxStepReply) done.reply.value = *reply; // A longer one is not ours, and does not decode.
    if (reply && flight.locking && isLate(id, now.age) && !isFromBeforeRecovery(r, id)) {
        const auto row = Txns::get(r, {id});
        if (!row) return; // The rows cannot be read, so this replica stops leading.
        if (const auto veto = vetoAfterLock(*row, done, now); veto && hasShard(r, veto->to)) {
            PROBE("a transaction turns back, because it has locked a name late");
            flight.late_lock = done;
            return leader.call(groupOf(veto->to), net::encodeRequest(veto->step), track(id, flight.step));
        }
    }
    leader.propose(net::encodeRequest(done));
}

void Coordinator::heard(const store::Reader& r, raft::Time now, u64 token, const Result<std::string>& reply,
                        raft::Leader& leader) {
    snapshots_.heard(r, token, reply, leader);
    auto call = calls_.find(token);
    if (call == calls_.end()) return;
    const auto [id, step] = call->second;
    calls_.erase(call);
    auto flight = flights_.find(id);
    if (flight == flights_.end() || flight->second.step != step) return;
    if (flight->second.walk) heardOfWalk(r, id, reply, leader);
    else heardOfStep(r, now, id, reply, leader);
}

void Coordinator::heardOfWalk(const store::Reader& r, TxnId id, const Result<std::string>& reply, raft::Leader& leader) {
    Flight& flight = flights_.at(id);
    const auto end = [&](bool loop, Error error) {
        leader.propose(net::encodeRequest(WalkDone{id, flight.step, loop, std::move(error)}));
    };
    if (!reply) return end(false, reply.error());
    shard::GetParent::Reply parent;
    if (!wire::decode(*reply, parent)) return end(false, {Code::Corrupt, "a shard's reply does not decode"});
    InodeId& at = flight.walk->from;
    if (at == kRoot) return end(false, {});
    at = parent.parent;
    if (at == flight.walk->avoid) {
        PROBE("a walk up finds the directory that moves");
        return end(true, {});
    }
    if (!at.wellFormed() || !at.isDirectory()) return end(false, {Code::NotFound, "a directory on the way up is gone"});
    if (++flight.depth > kMaxDepth) return end(false, {Code::Invalid, "the directories are nested too deeply"});
    if (at == kRoot) return end(false, {});
    if (!hasShard(r, at.shard())) return end(false, {Code::NotFound, "a directory on the way up is nowhere"});
    askParent(id, flight.step, at, leader);
}

void Coordinator::summarize(const store::Reader& r, raft::GroupSummary& summary) const {
    summary.shards = metaOf(r).config.shards;
    summary.crowded = Crowded::get(r, {}).value_or(CrowdedRow{}).shards;
}

void Coordinator::format(store::Transaction& t, raft::Time, std::string_view config) {
    Meta meta;
    if (!wire::decode(config, meta.config)) return; // shards 0: every request is answered Unavailable
    Metas::put(t, {}, meta);
}

// Shards remember the steps of lost transactions, and their entries name lost directories.
void Coordinator::recovered(store::Transaction& t) {
    Meta meta = metaOf(t);
    meta.last_txn.value += kMostLost;
    meta.last_directory = std::min(meta.last_directory + kMostLost, InodeId::kMaxCounter);
    Metas::put(t, {}, meta);
}

std::vector<std::string> problems(const store::Reader& r) {
    std::vector<std::string> found;
    Names::scan(r, Names::All{}, [&](const NameKey& key, const Nothing&) {
        if (!Txns::has(r, {key.txn}))
            found.push_back("name \"" + key.name + "\" is kept by txn " + std::to_string(key.txn.value) + ", which has ended");
        return true;
    });
    if (const TxnId mover = metaOf(r).mover; mover.value != 0 && !Moves::has(r, {mover}))
        found.push_back("the move lock is held by txn " + std::to_string(mover.value) + ", which does not want it");
    Moves::scan(r, Moves::All{}, [&](const TxnKey& key, const Nothing&) {
        if (!Txns::has(r, key))
            found.push_back("the move lock is kept by txn " + std::to_string(key.txn.value) + ", which has ended");
        return true;
    });
    return found;
}

} // namespace skua::cdc
