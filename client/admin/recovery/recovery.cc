#include "client/admin/recovery/recovery.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>

namespace skua::admin {

namespace {

constexpr u64 kPatience = 15 * kSecond; // a leader's promise has to end, the group to begin

// A member, and what it says of the group; none: it does not answer.
struct Copy {
    std::string name;
    net::Address address;
    ServerId id;
    std::optional<raft::GroupStatus> status;
};

Task<std::vector<Copy>> askAll(net::Pool& pool, std::vector<Copy> copies, GroupId group) {
    for (Copy& copy : copies) {
        const auto reply = co_await hostStatusOf(pool, copy.address);
        if (copy.name.empty()) copy.name = reply ? reply->name : copy.address.text;
        if (!reply || reply->name != copy.name) continue; // another process may have its port
        copy.id = reply->self.server;
        for (const auto& g : reply->groups)
            if (g.group == group) copy.status = g;
    }
    co_return copies;
}

Result<std::vector<Copy>> membersOf(const registry::ClusterMap& map, GroupId group) {
    std::vector<Copy> copies;
    const auto row = std::ranges::find(map.groups, group, &registry::GroupRow::id);
    if (row == map.groups.end()) return Error(Code::NotFound, "there is no group " + groupName(group));
    for (const raft::Member& m : row->members)
        if (const auto* s = serverWithId(map, m.server)) copies.push_back({s->name, s->address, s->id, {}});
    return copies;
}

std::string said(const raft::GroupStatus& s) {
    return "entry " + std::to_string(s.last.value) + " of term " + std::to_string(s.last_term.value);
}

// By an earlier recovery, alone.
bool wentOn(const raft::GroupStatus& s) { return s.leading && s.voters == 1 && !s.shut_out.empty(); }

// The copy to keep, if it may be; Busy: look again soon.
Result<Copy> choose(const std::vector<Copy>& copies, const Recover& o) {
    const Copy *kept = nullptr, *alone = nullptr;
    std::size_t there = 0;
    std::string leads;
    std::vector<std::string> names;
    for (const Copy& c : copies) {
        names.push_back(c.name);
        if (c.name == o.keep) kept = &c;
        if (!c.status) continue;
        if (c.status->leading) leads = c.name;
        if (wentOn(*c.status)) alone = &c;
        there += c.status->trouble.empty();
    }
    if (!kept)
        return Error(Code::Invalid,
                     fmt::format("{} has no copy of {}; the members are {}", o.keep, o.group, fmt::join(names, ", ")));
    if (!kept->status)
        return Error(Code::Unavailable,
                     fmt::format("{} does not answer, or has no copy of {}. Start it; if its data was set aside, that is in "
                                 "suspect/ in its folder",
                                 o.keep, o.group));
    if (o.damaged && copies.size() == 1) return *kept;
    if (!kept->status->trouble.empty()) {
        const char* why = copies.size() == 1 ? "; if there is no backup of its folder, use --damaged" : "";
        return Error(Code::Unavailable,
                     fmt::format("the copy of {} on {} does not work{}: {}", o.group, o.keep, why, kept->status->trouble));
    }
    if (o.damaged) return Error(Code::Invalid, o.group + " has other members; --damaged is only for a group with a single copy");
    if (alone == kept) return *kept; // said again: what may be left to do is done
    if (alone) return Error(Code::Exists, fmt::format("{} already continues with the copy of {}", o.group, alone->name));
    // Alone and not leading: the others were shut out already, and whether it was told to go on is not known.
    const bool again = copies.size() == 1 && leads.empty();
    if (there > copies.size() / 2 && !again)
        return Error(Code::Exists, fmt::format("{} does not need this: {} of {} members are there, and {}", o.group, there,
                                               copies.size(), leads.empty() ? "will elect a leader" : leads + " leads it"));
    if (!leads.empty()) return Error(Code::Busy, fmt::format("{} still leads {}; try again in a few seconds", leads, o.group));
    for (const Copy& c : copies) {
        if (!c.status || !c.status->trouble.empty() || c.name == o.keep) continue;
        // As a vote is given: a longer log of an older term has less that may have been acknowledged.
        if (std::pair(c.status->last_term, c.status->last) > std::pair(kept->status->last_term, kept->status->last))
            return Error(Code::Invalid, fmt::format("{0} has more of {1} ({2}) than {3} ({4}); use --keep {0}", c.name, o.group,
                                                    said(*c.status), o.keep, said(*kept->status)));
    }
    return *kept;
}

// A leader that has just gone is waited out.
Task<Result<>> ask(Clock& clock, net::Pool& pool, net::Address to, raft::RecoverGroup recover) {
    const u64 end = clock.now().value + kPatience;
    for (;;) {
        const auto answer = co_await askServer(pool, to, recover, 5 * kSecond);
        if (answer) co_return Ok{};
        if (answer.error().code != Code::Busy || clock.now().value >= end) co_return answer.error();
        co_await sleepFor(clock, 200 * kMillisecond);
    }
}

Task<Result<Recovered>> untilItLeads(Clock& clock, net::Pool& pool, Copy kept, GroupId group) {
    const u64 end = clock.now().value + kPatience;
    while (clock.now().value < end) {
        const auto reply = co_await hostStatusOf(pool, kept.address);
        if (reply)
            for (const auto& g : reply->groups)
                if (g.group == group && g.leading) co_return Recovered{kept.id, said(*kept.status), g.shut_out};
        co_await sleepFor(clock, 50 * kMillisecond);
    }
    co_return Error(Code::OutcomeUnknown,
                    "the server was told to continue, but does not lead the group yet; `skua status` shows whether it does");
}

// This request shuts servers out, so it needs the cluster's key.
Task<Result<>> abandonOthers(Client& client, net::Pool& pool, registry::AbandonCopies abandon) {
    net::GroupCaller caller(client.clock, pool, client.cluster, ClientId{randomFromKernel() | 1}, Random(randomFromKernel()));
    CO_TRY_OK(co_await caller.mutate(kRegistryGroup, abandon));
    co_return Ok{};
}

// A leader that has just lost its majority still leads for a moment.
Task<Result<Copy>> findKept(Clock& clock, net::Pool& pool, std::vector<Copy> members, GroupId group, Recover o) {
    const u64 end = clock.now().value + kPatience;
    for (;;) {
        const std::vector<Copy> copies = co_await askAll(pool, members, group);
        Result<Copy> kept = choose(copies, o);
        if (kept.code() != Code::Busy || clock.now().value >= end) co_return kept;
        co_await sleepFor(clock, 200 * kMillisecond);
    }
}

} // namespace

// The others are shut out before there is another history, but not before it is known that there may be one.
Task<Result<Recovered>> recoverGroup(Client& client, net::Pool& pool, Recover o, std::optional<Error>& still_locked_out) {
    CO_TRY(const GroupId group, groupNamed(o.group));
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const std::vector<Copy> members, membersOf(client.cluster.map(), group));
    CO_TRY(const Copy kept, co_await findKept(client.clock, pool, members, group, o));
    const raft::RecoverGroup check{group, true}, recover{group, false, o.damaged};
    registry::AbandonCopies abandon{group, kept.id, false, kept.status->shut_out};
    if (o.damaged) {
        CO_TRY_OK(co_await ask(client.clock, pool, kept.address, recover));
    } else if (wentOn(*kept.status)) {
        CO_TRY_OK(co_await abandonOthers(client, pool, abandon));
    } else {
        CO_TRY_OK(co_await ask(client.clock, pool, kept.address, check));
        CO_TRY_OK(co_await abandonOthers(client, pool, abandon));
        const Result<> done = co_await ask(client.clock, pool, kept.address, recover);
        if (!done && done.code() != Code::OutcomeUnknown) {
            abandon.take_back = true; // it has refused: nothing has happened
            const Result<> back = co_await abandonOthers(client, pool, abandon);
            if (!back) still_locked_out = back.error();
        }
        CO_TRY_OK(done);
    }
    co_return co_await untilItLeads(client.clock, pool, kept, group);
}

Task<Result<Recovered>> recoverRegistry(Clock& clock, net::Pool& pool, Recover o, std::vector<std::string> addresses) {
    std::vector<Copy> members;
    for (const std::string& text : addresses) members.push_back({{}, net::Address{text}, {}, {}});
    CO_TRY(const Copy kept, co_await findKept(clock, pool, members, kRegistryGroup, o));
    const raft::RecoverGroup recover{kRegistryGroup, false, o.damaged};
    if (o.damaged || !wentOn(*kept.status)) { CO_TRY_OK(co_await ask(clock, pool, kept.address, recover)); }
    co_return co_await untilItLeads(clock, pool, kept, kRegistryGroup);
}

Task<Result<>> lockOutRegistries(Client& client, net::Pool& pool, Recovered done) {
    return abandonOthers(client, pool, {kRegistryGroup, done.kept, false, done.shut_out});
}

} // namespace skua::admin
