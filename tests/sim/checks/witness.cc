#include "tests/sim/checks/witness.h"

#include <xxhash.h>
#include <algorithm>
#include "core/net/security/rights.h"
#include "shard/names/entries.h"
#include "shard/schema.h"
#include "tests/sim/checks/spans.h"

namespace skua::sim {

namespace {

u64 hashOf(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

// If the command is a step that sets a name which its transaction has not locked, this returns the name's key.
std::optional<shard::EntryKey> unlockedEntryOf(const store::Reader& rows, const raft::Command& command) {
    shard::Request request;
    if (!net::isOneOf<shard::Step>(command.body) || !shard::decodeRequest(command.body, request)) return std::nullopt;
    const auto& step = std::get<shard::Step>(request);
    const auto* set = std::get_if<shard::SetEntry>(&step.action);
    if (!set) return std::nullopt;
    const shard::EntryKey key = shard::entries::keyOf(set->dir, set->name);
    const auto entry = shard::Entries::get(rows, key);
    if (entry && entry->lock == step.txn) return std::nullopt;
    return key;
}

InodeId targetOf(const store::Reader& rows, const shard::EntryKey& key) {
    return shard::Entries::get(rows, key).value_or(shard::Entry{}).target;
}

// A production machine, watched.
class Watched final : public raft::StateMachine {
public:
    Watched(World& world, Witness& witness, GroupId group, u64 store, std::unique_ptr<raft::StateMachine> machine,
            std::shared_ptr<bool> replaying, const Release& release)
        : world_(world),
          witness_(witness),
          group_(group),
          store_(store),
          machine_(std::move(machine)),
          replaying_(std::move(replaying)),
          release_(release) {}

    Class classify(std::string_view body) const override { return machine_->classify(body); }
    bool background(std::string_view body) const override { return machine_->background(body); }
    bool clientsMayAsk(std::string_view body) const override { return machine_->clientsMayAsk(body); }
    bool anyMemberAnswers(std::string_view body) const override { return machine_->anyMemberAnswers(body); }
    bool waitsForRows(std::string_view body) const override { return machine_->waitsForRows(body); }
    Prefetch prefetch(raft::Time t, const raft::Command& c) const override { return machine_->prefetch(known(t), c); }
    void summarize(const store::Reader& r, raft::GroupSummary& summary) const override { machine_->summarize(r, summary); }
    // frees() stays as it is: full disks are not simulated for clients, and the checker knows no refusal for want of room.
    void recovered(store::Transaction& t) override { machine_->recovered(t); }
    void raiseNumbers(store::Transaction& t) override { machine_->raiseNumbers(t); }
    Result<> admit(const store::Reader& r, raft::Time t, const raft::Command& c) override {
        return machine_->admit(r, known(t), c);
    }
    void apply(store::Transaction& rows, raft::Time now, const raft::Command& c, raft::Outcome& out) override {
        const auto before_it = raft::AppliedRow::get(rows, {});
        if (rows.failed()) return;
        if (!before_it) world_.fail(fmt::format("group {} applies an entry to rows of no group", group_.value));
        const u64 index = before_it->index.value + 1;
        auto [at, _] = witness_.entries.emplace(std::pair(group_.value, index), hashOf(c.body));
        if (at->second != hashOf(c.body))
            world_.fail(fmt::format("group {} has applied two commands at one index", group_.value));
        u64& newest = witness_.newest[{group_.value, store_}];
        const bool again = index <= newest;
        newest = std::max(newest, index);
        if (!again && *replaying_) world_.count("fault crash after durable, before applied");
        if (c.client.value != 0 && c.request.value != 0) {
            auto [request, first] = witness_.requests.emplace(std::tuple(group_.value, c.client.value, c.request.value), index);
            if (!first && request->second != index)
                world_.fail(fmt::format("group {} has applied request {} of client {} twice", group_.value, c.request.value,
                                        c.client.value));
        }
        const auto unlocked = kindOf(group_) == GroupKind::kShard ? unlockedEntryOf(rows, c) : std::nullopt;
        const InodeId target = unlocked ? targetOf(rows, *unlocked) : InodeId{};
        machine_->apply(rows, known(now), c, out);
        const bool changed = unlocked && targetOf(rows, *unlocked) != target;
        if (rows.failed()) return; // a read failed: nothing comes of it
        if (changed) world_.fail("a transaction has changed a name that it has not locked");
        // What the machine was told of the level is a part of it, whether it mattered for this entry or not.
        std::string all = fmt::format("level {}", known(now).level);
        for (const auto& [key, value, fresh] : rows.writes())
            all.append(key).append(value ? "=" : "-").append(value.value_or(""));
        auto add = [&](const raft::Answer& a) { all += "!" + a.error.message() + "/" + a.body; };
        if (out.answer) add(*out.answer);
        for (const auto& late : out.late) add(late.answer);
        auto [before, first_time] = witness_.outcomes.emplace(std::pair(group_.value, index), hashOf(all));
        if (first_time && witness_.spans) witness_.spans->applied(group_, c, out, rows.writes());
        if (first_time && group_ == kCoordinatorGroup) {
            if (!out.answer && !c.own) world_.transactions[{c.client, c.request}] = world_.daytime();
            for (const auto& late : out.late) world_.transactions.erase({late.client, late.request});
        }
        if (again) world_.count("entries replayed");
        else if (!first_time) world_.count("entries applied by another replica");
        if (!first_time && before->second != hashOf(all))
            world_.fail(fmt::format("group {} has applied an entry again, and something else came of it", group_.value));
    }
    std::optional<raft::Answer> query(const store::Reader& r, raft::Time t, const raft::Command& c, bool last) override {
        return machine_->query(r, known(t), c, last);
    }
    raft::Answer tell(const store::Reader& r, raft::Time t, const raft::Command& c, raft::Leader& l) override {
        return machine_->tell(r, known(t), c, l);
    }
    void started(const store::Reader& r, raft::Time t, raft::Leader& l) override { machine_->started(r, known(t), l); }
    void stopped() override { machine_->stopped(); }
    bool busy() const override { return machine_->busy(); }
    void lead(const store::Reader& r, raft::Time t, raft::Leader& l) override { machine_->lead(r, known(t), l); }
    void heard(const store::Reader& r, raft::Time t, u64 token, const Result<std::string>& reply, raft::Leader& l) override {
        machine_->heard(r, known(t), token, reply, l);
    }
    void format(store::Transaction& t, raft::Time now, std::string_view config) override {
        machine_->format(t, now, config);
        if (release_.given_reservations == 0 || kindOf(group_) != GroupKind::kShard) return;
        shard::CounterRow counters = shard::Counters::get(t, {}).value_or(shard::CounterRow{});
        counters.last_reservation = release_.given_reservations;
        shard::Counters::put(t, {}, counters);
    }
    bool fits(const store::Reader& r, Wall now, std::string_view body) override { return machine_->fits(r, now, body); }

private:
    // As its release has it: an earlier one does what it always did, whatever the level.
    raft::Time known(raft::Time t) const {
        t.level = std::min(t.level, release_.level);
        return t;
    }

    World& world_;
    Witness& witness_;
    const GroupId group_;
    const u64 store_;
    std::unique_ptr<raft::StateMachine> machine_;
    const std::shared_ptr<bool> replaying_;
    const Release release_;
};

} // namespace

std::unique_ptr<raft::StateMachine> watch(World& world, Witness& witness, GroupId group, u64 store,
                                          std::unique_ptr<raft::StateMachine> machine, std::shared_ptr<bool> replaying,
                                          const Release& release) {
    return std::make_unique<Watched>(world, witness, group, store, std::move(machine), std::move(replaying), release);
}

void Witness::look(World& world, GroupId id, const raft::Group& group, Index applied, Index& seen) {
    if (applied <= seen) return;
    for (; seen < applied; seen.value++) {
        const Index i{seen.value + 1};
        if (!group.log().has(i)) continue; // of a snapshot, or not kept
        const u64 hash = hashOf(*group.log().at(i).bytes);
        if (committed.try_emplace({id.value, i.value}, hash).first->second != hash)
            world.fail(fmt::format("group {} has applied two entries at index {}", id.value, i.value));
    }
    last[id.value] = std::max(last[id.value], applied);
}

void Witness::compare(World& world, const raft::Server& server, const store::Kv& kv, std::map<GroupId, Index>& seen) {
    for (const auto& [id, _] : server.appliedIndexes()) {
        std::string prefix, all;
        wire::putKey(prefix, id);
        const store::Prefixed own(kv, prefix);
        if (raft::InstallingRow::has(own, {})) continue; // they are nobody's
        // As the rows have it: those of a snapshot are there before the group is told.
        const Index applied = raft::AppliedRow::get(own, {}).value_or(raft::Applied{}).index;
        if (std::exchange(seen[id], applied) == applied) continue;
        own.scan({}, {}, [&](std::string_view key, std::string_view value) {
            all.append(key).append("=").append(value).append(";");
            return true;
        });
        if (kv.failed()) { // they are spoilt: what is there is no answer
            kv.forgive();
            continue;
        }
        auto [known, first] = rows.emplace(std::pair(id.value, applied.value), hashOf(all));
        if (!first) world.count("rows compared");
        if (known->second != hashOf(all))
            world.fail(fmt::format("replicas of group {} that have applied entry {} have other rows", id.value, applied.value));
    }
}

} // namespace skua::sim
