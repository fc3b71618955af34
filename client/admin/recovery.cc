// admin recover-group: a group whose majority is gone for good goes on with one member's copy. A human's decision: what only
// the others had is lost, and their folders must never be served again.
#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "client/admin/recovery.h"
#include "client/cli/all.h"
#include "core/base/config.h"

namespace skua::cli {

Task<Result<raft::HostStatus::Reply>> hostStatusOf(net::Pool& pool, net::Address address) {
    net::Message message;
    message.kind = net::Kind::kHost;
    message.body = wire::encode(raft::HostRequest{raft::HostStatus{}});
    CO_TRY(const net::Message answer, co_await pool.call(address, std::move(message), 2 * kSecond));
    raft::HostStatus::Reply reply;
    if (!wire::decode(answer.body, reply)) co_return Error(Code::Corrupt, address.text + ": its status does not decode");
    co_return reply;
}

namespace {

constexpr u64 kPatience = 15 * kSecond; // a leader's promise has to end, the group to begin

// A member, and what it says of the group; none: it does not answer.
struct Copy {
    std::string name;
    net::Address address;
    ServerId id;
    std::optional<raft::GroupStatus> status;
};

void take(Copy& copy, const raft::HostStatus::Reply& reply, GroupId group) {
    if (reply.name != copy.name) return; // another process has its port
    copy.id = reply.self.server;
    for (const auto& g : reply.groups)
        if (g.group == group) copy.status = g;
}

Task<std::vector<Copy>> askAll(net::Pool& pool, std::vector<Copy> copies, GroupId group) {
    for (Copy& copy : copies) {
        const auto reply = co_await hostStatusOf(pool, copy.address);
        if (reply && copy.name.empty()) copy.name = reply->name;
        if (reply) take(copy, *reply, group);
        if (copy.name.empty()) copy.name = copy.address.text;
    }
    co_return copies;
}

Result<std::vector<Copy>> membersOf(const registry::ClusterMap& map, GroupId group) {
    std::vector<Copy> copies;
    const auto row = std::find_if(map.groups.begin(), map.groups.end(), [&](const auto& g) { return g.id == group; });
    if (row == map.groups.end()) return Error(Code::NotFound, "there is no group " + groupName(group));
    for (const raft::Member& m : row->members)
        for (const auto& s : map.servers)
            if (s.id == m.server) copies.push_back({s.name, s.address, s.id, {}});
    return copies;
}

std::string said(const raft::GroupStatus& s) {
    return "entry " + std::to_string(s.last.value) + " of term " + std::to_string(s.last_term.value);
}

// By an earlier recovery, alone.
bool wentOn(const raft::GroupStatus& s) { return s.leading && s.voters == 1 && !s.shut_out.empty(); }

// The copy to keep, if it may be; Busy: look again soon.
Result<const Copy*> choose(const std::vector<Copy>& copies, const Recover& o) {
    const Copy *kept = nullptr, *alone = nullptr;
    std::size_t there = 0;
    std::string leads;
    for (const Copy& c : copies) {
        if (c.name == o.keep) kept = &c;
        if (!c.status) continue;
        if (c.status->leading) leads = c.name;
        if (wentOn(*c.status)) alone = &c;
        there += c.status->trouble.empty();
    }
    if (!kept) {
        std::string names;
        for (const Copy& c : copies) names += (names.empty() ? "" : ", ") + c.name;
        return Error(Code::Invalid, fmt::format("{} has no copy of {}; the members are {}", o.keep, o.group, names));
    }
    if (!kept->status)
        return Error(Code::Unavailable,
                     fmt::format("{} does not answer, or has no copy of {}. Start it; if its data was set aside, that is in "
                                 "suspect/ in its folder",
                                 o.keep, o.group));
    if (o.damaged && copies.size() == 1) return kept;
    if (!kept->status->trouble.empty()) {
        const char* why = copies.size() == 1 ? "; if there is no backup of its folder, use --damaged" : "";
        return Error(Code::Unavailable,
                     fmt::format("the copy of {} on {} does not work{}: {}", o.group, o.keep, why, kept->status->trouble));
    }
    if (o.damaged) return Error(Code::Invalid, o.group + " has other members; --damaged is only for a group with a single copy");
    if (alone == kept) return kept; // said again: what may be left to do is done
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
    return kept;
}

// A leader that has just gone is waited out.
Task<Result<>> ask(Clock& clock, net::Pool& pool, net::Address to, raft::RecoverGroup recover) {
    const u64 end = clock.now().value + kPatience;
    for (;;) {
        net::Message message;
        message.kind = net::Kind::kHost;
        message.body = wire::encode(raft::HostRequest{recover});
        const auto answer = co_await pool.call(to, std::move(message), 5 * kSecond);
        if (answer) co_return Ok{};
        if (answer.error().code != Code::Busy || clock.now().value >= end) co_return answer.error();
        Sleep nap(clock, 200 * kMillisecond);
        co_await nap;
    }
}

Task<Result<raft::GroupStatus>> untilItLeads(Clock& clock, net::Pool& pool, net::Address to, GroupId group) {
    const u64 end = clock.now().value + kPatience;
    while (clock.now().value < end) {
        const auto reply = co_await hostStatusOf(pool, to);
        if (reply)
            for (const auto& g : reply->groups)
                if (g.group == group && g.leading) co_return g;
        Sleep nap(clock, 50 * kMillisecond);
        co_await nap;
    }
    co_return Error(Code::OutcomeUnknown,
                    "the server was told to continue, but does not lead the group yet; `skua status` shows whether it does");
}

// With the cluster's key: whoever says this shuts servers out.
Result<> abandonOthers(client::Process& process, const net::Credentials& credentials, const registry::AbandonCopies& abandon) {
    net::Pool pool(process.ring(), credentials);
    net::GroupCaller caller(process.ring(), pool, process.client().cluster, ClientId{randomFromKernel() | 1},
                            Random(randomFromKernel()));
    auto done = process.run(caller.mutate(kRegistryGroup, abandon));
    (void)process.run(pool.stop());
    if (!done) return done.error();
    return Ok{};
}

void report(const registry::ClusterMap& map, const raft::GroupStatus& leads, const Copy& kept, const Recover& o) {
    if (o.left_behind) return o.left_behind->insert(leads.shut_out.begin(), leads.shut_out.end());
    print(
        fmt::format("{} continues with the copy of {} ({}). Changes that only the other members had are lost, and their copies "
                    "are locked out\n",
                    o.group, o.keep, said(*kept.status)));
    bool others = false;
    for (const auto& s : map.servers) {
        if (std::find(leads.shut_out.begin(), leads.shut_out.end(), s.store) == leads.shut_out.end()) continue;
        if (!std::exchange(others, true))
            print(
                "these servers are locked out with all their groups; first recover their other groups that lost a majority, "
                "then:\n");
        print("next, when its process has ended: skua admin replace-server " + s.name + "\n");
    }
}

// All groups of the server: they have one log.
int goOnDamaged(Ring& ring, net::Pool& pool, const Copy& kept, const Recover& o, GroupId group) {
    if (auto done = runBlocking(ring, ask(ring, pool, kept.address, {group, false, true})); !done) return fail(done.error());
    const auto leads = runBlocking(ring, untilItLeads(ring, pool, kept.address, group));
    if (!leads) return fail(leads.error());
    print("all groups of " + o.keep +
          " continue with what could be read of its log\n"
          "recent changes may be missing, and other groups may refer to things that are gone\n"
          "the damaged log is in suspect/ in the server's folder\n"
          "next: skua admin fsck\n");
    return kFine;
}

// Who has just lost its majority still leads for a moment.
Task<std::vector<Copy>> look(Clock& clock, net::Pool& pool, std::vector<Copy> members, GroupId group, Recover o) {
    const u64 end = clock.now().value + kPatience;
    for (;;) {
        std::vector<Copy> copies = co_await askAll(pool, members, group);
        if (choose(copies, o).code() != Code::Busy || clock.now().value >= end) co_return copies;
        Sleep nap(clock, 200 * kMillisecond);
        co_await nap;
    }
}

} // namespace

// The others are shut out before there is another history, but not before it is known that there may be one.
int recoverByMap(client::Process& process, const net::Credentials& credentials, net::Pool& pool, const Recover& o,
                 GroupId group) {
    if (auto fresh = process.run(process.client().cluster.refresh()); !fresh) return fail(fresh.error());
    auto members = membersOf(process.client().cluster.map(), group);
    if (!members) return fail(members.error());
    const std::vector<Copy> copies = process.run(look(process.ring(), pool, std::move(*members), group, o));
    auto kept = choose(copies, o);
    if (!kept) return fail(kept.error());
    const net::Address to = (*kept)->address;
    if (o.damaged) return goOnDamaged(process.ring(), pool, **kept, o, group);
    const bool again = wentOn(*(*kept)->status);
    registry::AbandonCopies abandon{group, (*kept)->id, false, (*kept)->status->shut_out};
    if (!again)
        if (auto may = process.run(ask(process.ring(), pool, to, {group, true})); !may) return fail(may.error());
    if (auto done = abandonOthers(process, credentials, abandon); !done) return fail(done.error());
    if (auto done = again ? Result<>(Ok{}) : process.run(ask(process.ring(), pool, to, {group})); !done) {
        if (done.error().code == Code::OutcomeUnknown) return fail(done.error());
        abandon.take_back = true; // it has refused: nothing has happened
        if (auto back = abandonOthers(process, credentials, abandon); !back)
            print(fmt::format("the other members of {} are still locked out ({}); run this command again\n", o.group,
                              back.error().message()));
        return fail(done.error());
    }
    auto leads = process.run(untilItLeads(process.ring(), pool, to, group));
    if (!leads) return fail(leads.error());
    report(process.client().cluster.map(), *leads, **kept, o);
    return kFine;
}

// It is told afterwards.
int recoverRegistry(const Commands& all, Ring& ring, const net::Credentials& credentials, net::Pool& pool, const Recover& o,
                    const std::vector<std::string>& addresses) {
    std::vector<Copy> members;
    for (const std::string& text : addresses) members.push_back({{}, net::Address{text}, {}, {}});
    const std::vector<Copy> copies = runBlocking(ring, look(ring, pool, std::move(members), kRegistryGroup, o));
    auto kept = choose(copies, o);
    if (!kept) return fail(kept.error());
    const net::Address to = (*kept)->address;
    if (o.damaged) return goOnDamaged(ring, pool, **kept, o, kRegistryGroup);
    if (!wentOn(*(*kept)->status))
        if (auto done = runBlocking(ring, ask(ring, pool, to, {kRegistryGroup})); !done) return fail(done.error());
    auto leads = runBlocking(ring, untilItLeads(ring, pool, to, kRegistryGroup));
    if (!leads) return fail(leads.error());
    const int code = withProcess(all.settings, [&](client::Process& process) {
        const registry::AbandonCopies abandon{kRegistryGroup, (*kept)->id, false, leads->shut_out};
        if (auto done = abandonOthers(process, credentials, abandon); !done) return fail(done.error());
        report(process.client().cluster.map(), *leads, **kept, o);
        return kFine;
    });
    if (code != kFine) std::fputs("skua: the other members are not locked out yet; run this command again\n", stderr);
    return code;
}

namespace {

struct Wanted {
    std::string group;
    std::vector<std::string> keep;
    bool damaged = false, all = false, yes = false;
};

int recoverGroup(const Commands& all, const Wanted& wanted) {
    if (wanted.all && !wanted.group.empty()) return usage("--all stands for every group that lost its majority; do not name one");
    if (wanted.all && wanted.damaged) return usage("--damaged is only for a single group; name it instead of --all");
    if (wanted.all) return recoverAll(all, wanted.keep, wanted.yes);
    if (wanted.group.empty()) return usage("name the group, or use --all");
    if (wanted.keep.size() > 1) return usage("a group continues with the copy of one server; use --keep once");
    const Recover o{wanted.group, wanted.keep.empty() ? "" : wanted.keep[0], wanted.damaged};
    auto group = groupNamed(o.group);
    if (!group) return usage(group.error().detail);
    if (o.keep.empty()) return usage("name the server whose copy to use with --keep NAME; `skua status -v` lists the members");
    auto config = Config::find(all.settings.config);
    if (!config) return fail(config.error());
    auto keys = net::Keys::load(config->path("cluster_key"));
    if (!keys) return fail("this needs the cluster's key: " + keys.error().message());
    if (auto same = config->checkCluster("cluster_key", keys->cluster()); !same) return fail(same.error().detail);
    auto ring = Ring::makeOrExit();
    const auto credentials = net::Credentials::server(*keys, "skua admin");
    int code = kFailed;
    if (*group == kRegistryGroup) {
        auto addresses = config->registry();
        if (!addresses) return fail(addresses.error());
        net::Pool pool(*ring, credentials);
        code = recoverRegistry(all, *ring, credentials, pool, o, *addresses);
        (void)runBlocking(*ring, pool.stop());
        return code;
    }
    return withProcess(all.settings, [&](client::Process& process) {
        net::Pool pool(process.ring(), credentials);
        code = recoverByMap(process, credentials, pool, o, *group);
        (void)process.run(pool.stop());
        return code;
    });
}

} // namespace

void addAdminRecover(Commands& all) {
    auto o = std::make_shared<Wanted>();
    Flags& f = all.add("admin recover-group",
                       "Lets a metadata group that lost its majority for good continue with one member's copy; changes that only "
                       "the other members had are lost",
                       "skua admin recover-group shard:0 --keep shard-2", [&all, o] { return recoverGroup(all, *o); });
    f.example("skua admin recover-group --all --keep registry-1,cdc-1,shard-1");
    f.positional("GROUP", o->group, "registry, cdc or shard:NUMBER", false);
    f.option("--keep", o->keep,
             "Server whose copy is used: the one with the longest log. With --all: the servers that are left, as A,B,C");
    f.flag("--all", o->all, "Every group that lost its majority. Shows what will happen, and asks first");
    f.flag("--yes", o->yes, "With --all: do not ask");
    f.flag("--damaged", o->damaged,
           "The only copy has a damaged log: continue with what can be read. Recent changes may be missing");
}

} // namespace skua::cli
