// What members the groups shall have, and who leads: the registry's leader tells a group's leader, one step at a time. The
// group's own log decides; what it says comes back with heartbeats, and the rows follow.
//
//   a server came back empty (another store), a human replaced it, or its copy moves (moves.h):
//   voters a b c ──► learner c' ──► c' has caught up: voters a b c c' ──► voters a b c'
#include <algorithm>
#include <set>
#include "core/base/log.h"
#include "core/base/sim_check.h"
#include "core/cluster/host_messages.h"
#include "registry/ops/apply.h"
#include "registry/state.h"

namespace skua::registry {

namespace {

constexpr u64 kLongestMoveNs = 6 * kHour; // then the registry chooses again

// Who shall be a voter in this one's place; itself if nothing has changed.
raft::Member wantedFor(const store::Reader& r, const raft::Member& voter, const Move* move) {
    if (move) return voter == move->from ? move->to : voter;
    auto server = Servers::get(r, {voter.server});
    if (server && server->replaced_by.value != 0) {
        auto other = Servers::get(r, {server->replaced_by});
        if (other && other->store != 0 && !Barred::has(r, {other->store})) return {other->id, other->store};
    }
    // Store 0: of a member that was made before it told its store.
    if (!server || server->store == 0 || voter.store == 0 || Barred::has(r, {server->store})) return voter;
    return {voter.server, server->store};
}

// Who may join a group that has too few members: of its role, not in it with any store, and not with a copy of another past.
bool mayJoin(const store::Reader& r, const GroupRow& group, const ServerRow& s) {
    if (s.role != roleOf(group.id) || s.store == 0 || s.replaced_by.value != 0 || Barred::has(r, {s.store})) return false;
    return !hasServer(group.members, s.id);
}

// The next step to the members that shall be; none: these are they.
// `up` servers may be taken into a group that has fewer than `replicas`: one that was recovered, from one copy. A learner that is
// `gone` again leaves its place to one of them.
std::optional<raft::Members> nextStep(const store::Reader& r, const GroupRow& row, u32 replicas, const std::set<ServerId>& up,
                                      const std::set<ServerId>& gone, const Move* move) {
    const raft::Members now{row.members, row.learners};
    raft::Members next = now;
    std::vector<raft::Member> wanted;
    for (const raft::Member& voter : now.voters) {
        const raft::Member w = wantedFor(r, voter, move);
        if (w != voter) wanted.push_back(w);
    }
    if (now.voters.size() < replicas && wanted.empty()) {
        const auto joins = firstThat<Servers>(r, [&](const ServerRow& s) { return mayJoin(r, row, s) && up.contains(s.id); });
        for (const raft::Member& learner : now.learners) {
            auto server = Servers::get(r, {learner.server});
            if (!server || server->store != learner.store || !mayJoin(r, row, *server)) continue;
            if (joins && gone.contains(learner.server)) continue;
            std::erase(next.learners, learner);
            next.voters.push_back(learner);
            return next;
        }
        if (joins && now.learners.empty()) {
            next.learners.push_back({joins->id, joins->store});
            return next;
        }
    }
    for (const raft::Member& learner : now.learners) { // its server came back empty once more, or its move was given up
        if (std::find(wanted.begin(), wanted.end(), learner) != wanted.end()) continue;
        std::erase(next.learners, learner);
        return next;
    }
    for (const raft::Member& voter : now.voters) {
        const raft::Member w = wantedFor(r, voter, move);
        if (w == voter) continue;
        if (now.votes(w)) std::erase(next.voters, voter);
        else if (now.learns(w)) {
            std::erase(next.learners, w);
            next.voters.push_back(w);
        } else next.learners.push_back(w);
        return next;
    }
    return std::nullopt;
}

} // namespace

std::optional<ServerRow> Registry::leaderOf(const store::Reader& r, GroupId group, Age now) const {
    for (const auto& [id, heard] : memory_.heard) {
        if (now.value - heard.at.value > kUpWithin) continue;
        if (std::find(heard.leads.begin(), heard.leads.end(), group) != heard.leads.end()) return Servers::get(r, {id});
    }
    return std::nullopt;
}

void Registry::noteMembers(const store::Reader& r, const GroupRow& told, raft::Leader& leader) {
    auto known = Groups::get(r, {told.id});
    if (!known || known->configuration >= told.configuration) return;
    leader.propose(net::encodeRequest(SetGroup{told}));
}

bool Registry::mayHave(const store::Reader& r, ServerId server, ServerRole role) const {
    // An earlier release cannot read how a rebuilt registry begins.
    const bool rebuilt = role == ServerRole::kRegistry && metaOf(r).version.epoch >= kRebuiltEpoch;
    return memory_.levels.mayHaveGroups(r, server) && (!rebuilt || memory_.levels.knows(server, levelFor(Feature::kRestore)));
}

Moves Registry::lookAtMoves(const store::Reader& r, Age now) const {
    const Meta meta = metaOf(r);
    Moves all;
    all.replicas = std::max<u32>(1, meta.config.replicas);
    all.dead_after_ns = dead_.after_ns ? dead_.after_ns : deadAfter(meta.config.local);
    std::map<std::string, std::string> racks; // by machine; `skua setup --domain` names them only for block servers
    forEach<Servers>(r, [&](const ServerRow& row) {
        if (row.role == ServerRole::kBlocks) racks[machineOf(row)] = row.domain;
        if (row.role == ServerRole::kBlocks || row.role == ServerRole::kMount) return;
        Host& host = all.hosts[row.id] = {row, now.value - startedAt_.value};
        host.leaving = memory_.leaving.contains(row.id);
        const auto at = memory_.heard.find(row.id);
        if (const auto came = memory_.registered.find(row.name); came != memory_.registered.end())
            host.silent_ns = std::min(host.silent_ns, now.value - came->second.value);
        if (at == memory_.heard.end() || at->second.at < startedAt_) return;
        const Heard& heard = at->second;
        host.silent_ns = std::min(host.silent_ns, now.value - heard.at.value);
        host.takes = row.store != 0 && row.replaced_by.value == 0 && !host.leaving && !heard.low &&
                     !Barred::has(r, {row.store}) && mayHave(r, row.id, row.role);
        if (now.value > heard.at.value + kUpWithin) return;
        host.steady_ns = 1 + heard.at.value - heard.since.value;
        for (const GroupId group : heard.leads) all.leaders[group] = row.id;
    });
    for (auto& [_, host] : all.hosts)
        if (const auto rack = racks.find(machineOf(host.row)); rack != racks.end() && host.row.domain == host.row.name)
            host.row.domain = rack->second;
    forEach<Groups>(r, [&](const GroupRow& row) {
        all.groups[row.id] = row;
        for (const raft::Member& m : row.members) all.copies[m.server]++;
    });
    return all;
}

void Registry::planMoves(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (now.age.value <= startedAt_.value + kUpWithin) return; // a new leader listens first
    // A move is checked before each of its steps.
    if (memory_.move ? now.age.value < memory_.mended_at.value + kRetryMendNs
                     : now.age.value < memory_.planned_at.value + kSecond)
        return;
    memory_.planned_at = now.age;
    const auto old = [&](const auto& one) { return now.age.value > one.second.value + kGoneNs; };
    std::erase_if(memory_.leaving, old);
    std::erase_if(memory_.registered, old);
    const Moves all = lookAtMoves(r, now.age);
    if (memory_.move) return watchMove(all, now.age);
    if (const auto forget = all.toForget()) {
        log::info("metadata server is removed from the map server={} why=\"it is silent and has no groups\"",
                  all.host(forget->id).row.name);
        leader.propose(net::encodeRequest(*forget));
        return;
    }
    const auto move = all.next();
    if (!move || (move->why == Move::Why::kSpread && now.age.value < memory_.moved_at.value + all.dead_after_ns / 10)) return;
    log::info("member moves group={} from={} to={} why=\"{}\"", numberOf(move->group), all.host(move->from.server).row.name,
              move->why == Move::Why::kSurplus ? "none" : all.host(move->to.server).row.name, all.reason(*move));
    memory_.move = move;
    memory_.moved_at = now.age;
    watchMove(all, now.age);
}

void Registry::watchMove(const Moves& all, Age now) {
    memory_.mended_for = {};
    moveIsSafe_ = all.safe(*memory_.move, kJustHeardNs);
    const std::string& from = all.host(memory_.move->from.server).row.name;
    if (std::ranges::count(all.groups.at(memory_.move->group).members, memory_.move->from) == 0) {
        log::info("member has moved group={} from={}", numberOf(memory_.move->group), from);
    } else {
        const bool too_long = now.value > memory_.moved_at.value + kLongestMoveNs;
        const char* why = too_long ? "the move takes too long" : all.obstacle(*memory_.move);
        if (!why) return;
        // The target counts as new again, so that other servers are tried first.
        if (const auto to = memory_.heard.find(memory_.move->to.server); too_long && to != memory_.heard.end())
            to->second.since = to->second.at;
        log::warn("member stays group={} server={} why=\"{}\"", numberOf(memory_.move->group), from, why);
    }
    memory_.move.reset();
    memory_.moved_at = now;
}

// ReplaceServer refuses servers that share a group, as most do once groups have spread. The leader first moves the old server's
// copies elsewhere, for as long as the caller repeats the request.
Result<> Registry::admitReplacement(const store::Reader& r, Age now, const ReplaceServer& op) {
    const Moves all = lookAtMoves(r, now);
    const bool listens = now.value <= startedAt_.value + kUpWithin;
    if (!all.canSeparate(op.id, op.with, listens)) {
        memory_.leaving.erase(op.id);
        return Ok{};
    }
    memory_.leaving[op.id] = now;
    return Error(Code::Busy, fmt::format("the groups of {} are still moving to other servers; run the command again to continue",
                                         all.host(op.id).row.name));
}

void Registry::mendGroups(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (memory_.mended_at.value != 0 && now.age.value < memory_.mended_at.value + kRetryMendNs) return;
    memory_.mended_at = now.age;
    const MapVersion version = metaOf(r).version;
    if (memory_.mended_for == version) return; // these are the members that shall be
    bool due = false;
    const u32 replicas = std::max<u32>(1, metaOf(r).config.replicas);
    std::set<ServerId> needed, up, gone;
    for (const auto& [id, heard] : memory_.heard)
        if (now.age.value - heard.at.value <= kJustHeardNs) up.insert(id);
    forEach<Servers>(r, [&](const ServerRow& row) {
        const auto heard = memory_.heard.find(row.id);
        const Age last = heard == memory_.heard.end() ? startedAt_ : heard->second.at;
        if (now.age.value > last.value + kGoneNs) gone.insert(row.id);
    });
    forEach<Groups>(r, [&](const GroupRow& row) {
        for (const auto* list : {&row.members, &row.learners})
            for (const raft::Member& m : *list) needed.insert(m.server);
        due = due || !row.formatted;
        if (!row.formatted) return;
        const Move* move = memory_.move && memory_.move->group == row.id ? &*memory_.move : nullptr;
        if (move && !moveIsSafe_) return;
        auto next = nextStep(r, row, replicas, up, gone, move);
        due = due || row.members.size() < replicas; // until somebody comes
        if (!next) return;
        SIM_CHECK(raft::wellFormed(*next) && std::abs(std::ssize(next->voters) - std::ssize(row.members)) <= 1);
        due = true;
        const auto may = [&](const raft::Member& m) { return mayHave(r, m.server, roleOf(row.id)); };
        if (!std::ranges::all_of(next->learners, may)) return; // its folder gets the cluster's level first
        Telling& t = memory_.mending[row.id];
        if (t.token != 0 || now.age < t.not_before) return;
        auto leads = leaderOf(r, row.id, now.age);
        if (!leads) return;
        t.token = ++lastToken_;
        const raft::ChangeGroup change{row.id, {row.members, row.learners}, *next};
        leader.tellHost(leads->address.text, net::encodeRequest(change), t.token);
    });
    forEach<Servers>(r, [&](const ServerRow& row) {
        if (row.replaced_by.value == 0 || needed.contains(row.id)) return;
        due = true;
        leader.propose(net::encodeRequest(DropServer{row.id}));
    });
    if (!due) memory_.mended_for = version;
}

// Nobody leads two groups more than another one that could: a few groups at a time are handed over, each of which stands still
// for some milliseconds.
void Registry::spreadLeaders(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (now.age.value < std::max(memory_.leads_at, startedAt_).value + kSpreadLeadersNs) return;
    memory_.leads_at = now.age;
    std::map<ServerId, u64> leads;
    for (const auto& [id, heard] : memory_.heard)
        if (now.age.value - heard.at.value <= 2 * kSecond) leads[id] = heard.leads.size();
    u32 told = 0;
    Groups::scan(r, Groups::All{}, [&](const GroupKey& key, const GroupRow& row) {
        if (!row.formatted || row.members.size() < 2 || !row.learners.empty()) return true;
        auto leader_row = leaderOf(r, key.id, now.age);
        if (!leader_row || !leads.contains(leader_row->id)) return true;
        const raft::Member* least = nullptr;
        for (const raft::Member& m : row.members) {
            if (!leads.contains(m.server) || memory_.heard.at(m.server).low || memory_.clocks_off.contains(m.server)) continue;
            if (!least || leads[m.server] < leads[least->server]) least = &m;
        }
        if (!least || leads[least->server] + 2 > leads[leader_row->id]) return true;
        Telling& t = memory_.mending[key.id];
        if (t.token != 0 || now.age < t.not_before) return true;
        t.token = ++lastToken_;
        leader.tellHost(leader_row->address.text, net::encodeRequest(raft::MoveLeader{key.id, *least}), t.token);
        leads[leader_row->id]--;
        leads[least->server]++;
        return ++told < kSpreadTogether;
    });
    if (told > 0) memory_.leads_at = Age{now.age.value - kSpreadLeadersNs + 2 * kSecond}; // the next one soon
}

} // namespace skua::registry
