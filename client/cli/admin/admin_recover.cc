// admin recover-group: a group whose majority is gone for good continues with one member's copy.
// With --all, it shows a plan for every such group, asks, and recovers one after the other. Run again, it does what is left.
#include <fmt/format.h>
#include <unistd.h>
#include <iostream>
#include <set>
#include "client/admin/keys.h"
#include "client/admin/recovery/recovery.h"
#include "client/cli/admin/admin.h"

namespace skua::cli {

namespace {

struct Wanted {
    std::string group;
    std::vector<std::string> keep;
    bool damaged = false, all = false, yes = false;
};

bool agreed(bool yes) {
    if (yes) return true;
    if (!isatty(0)) {
        fail("nothing was changed; use --yes to do this without a question");
        return false;
    }
    print(
        "Changes that only the other members had are lost, and their copies are locked out. If their servers can still be "
        "started, start them instead. Continue? [yes/no] ");
    std::fflush(stdout);
    std::string answer;
    if (std::getline(std::cin, answer) && (answer == "yes" || answer == "y")) return true;
    fail("nothing was changed");
    return false;
}

// One run of the command. Its functions return the exit code, or an error that is not printed yet.
class RecoverCommand {
public:
    RecoverCommand(const Settings& settings, const Wanted& wanted, const net::Keys& keys)
        : settings_(settings), wanted_(wanted), credentials_(net::Credentials::server(keys, admin::kAdministrator)) {}

    Result<int> one(const Config& config, const admin::Recover& o) {
        if (o.group != "registry") return connected([&](client::Process& process) { return recoverGroup(process, o); });
        TRY(const auto addresses, config.registry());
        return recoverRegistry(o, addresses);
    }

    // The registry comes first, since only it knows the other groups.
    Result<int> all(const Config& config) {
        TRY(const auto addresses, config.registry());
        const admin::RegistryState state =
            runBlocking(*ring_, admin::lookAtRegistry(registries_.pool(), addresses, wanted_.keep));
        if (state.lost) {
            if (state.keep.empty())
                return fail("the registry lost its majority, and none of the servers named with --keep has a working copy");
            print("registry: most of its members do not work; will continue with the copy of " + state.keep +
                  ". The other groups come next\n");
            if (!agreed(wanted_.yes) || exitCode(recoverRegistry({"registry", state.keep}, addresses)) != kFine) return kFailed;
            done_.push_back(kRegistryGroup);
        }
        return connected([&](client::Process& process) { return byPlan(process); });
    }

private:
    // A recovered registry may suspend the client's key.
    int connected(const ProcessWork& work) { return withProcess(settings_, work, {}, credentials_.name); }

    Result<int> recoverGroup(client::Process& process, const admin::Recover& o) {
        std::optional<Error> locked_out;
        const auto done = process.run(admin::recoverGroup(process.client(), process.pool(), o, locked_out));
        if (locked_out)
            print(fmt::format("the other members of {} are still locked out ({}); run this command again\n", o.group,
                              locked_out->message()));
        TRY_OK(done);
        return o.damaged ? reportDamaged(o) : report(process.client().cluster.map(), o, *done);
    }

    Result<int> recoverRegistry(const admin::Recover& o, const std::vector<std::string>& addresses) {
        TRY(const admin::Recovered done, runBlocking(*ring_, admin::recoverRegistry(*ring_, registries_.pool(), o, addresses)));
        if (o.damaged) return reportDamaged(o);
        const int code = connected([&](client::Process& process) -> Result<int> {
            TRY_OK(process.run(admin::lockOutRegistries(process.client(), process.pool(), done)));
            if (const auto keys = process.run(admin::listKeys(process.client()))) print(admin::noteOnSuspension(*keys));
            return report(process.client().cluster.map(), o, done);
        });
        if (code != kFine) fail("the other members are not locked out yet; run this command again");
        return code;
    }

    // A group that fails does not keep the next from its turn.
    Result<int> byPlan(client::Process& process) {
        client::Cluster& cluster = process.client().cluster;
        TRY_OK(process.run(cluster.refresh()));
        const registry::ClusterMap map = cluster.map();
        for (const std::string& name : wanted_.keep)
            if (auto known = admin::serverNamed(map, name); !known) return usage(known.error().detail);
        const auto plan = admin::planRecovery(map, process.run(admin::askMembers(process.pool(), map)), wanted_.keep);
        if (plan.empty() && done_.empty()) {
            print("nothing to do: no group has lost its majority\n");
            return kFine;
        }
        print(admin::planText(plan));
        if (!plan.empty() && !agreed(wanted_.yes)) return kFailed;
        std::vector<GroupId> failed;
        for (const admin::PlannedRecovery& one : plan) {
            const std::string name = admin::groupName(one.group);
            const int code =
                one.refused.empty() ? exitCode(recoverGroup(process, {name, one.keep})) : fail(name + ": " + one.refused);
            (code == kFine ? done_ : failed).push_back(one.group);
        }
        if (!done_.empty()) print(admin::groupsText(done_) + (done_.size() == 1 ? " continues\n" : " continue\n"));
        (void)process.run(cluster.refresh());
        print(replacements(cluster.map()));
        if (failed.empty()) return kFine;
        return fail(admin::groupsText(failed) + (failed.size() == 1 ? " was" : " were") +
                    " not recovered; see the reason above, then run this command again");
    }

    // With --all, the summary at the end stands for all groups.
    int report(const registry::ClusterMap& map, const admin::Recover& o, const admin::Recovered& done) {
        shutOut_.insert(done.shut_out.begin(), done.shut_out.end());
        if (wanted_.all) return kFine;
        print(fmt::format(
            "{} continues with the copy of {} ({}). Changes that only the other members had are lost, and their copies "
            "are locked out\n",
            o.group, o.keep, done.last_entry));
        if (const std::string next = replacements(map); !next.empty())
            print(
                "these servers are locked out with all their groups; first recover their other groups that lost a majority, "
                "then:\n" +
                next);
        return kFine;
    }

    static int reportDamaged(const admin::Recover& o) {
        print("all groups of " + o.keep +
              " continue with what could be read of its log\n"
              "recent changes may be missing, and other groups may refer to things that are gone\n"
              "the damaged log is in suspect/ in the server's folder\n"
              "next: skua admin fsck\n");
        return kFine;
    }

    std::string replacements(const registry::ClusterMap& map) const {
        std::string text;
        for (const auto& s : map.servers)
            if (shutOut_.contains(s.store))
                text += "next, when its process has ended: skua admin replace-server " + s.name + "\n";
        return text;
    }

    const Settings& settings_;
    const Wanted& wanted_;
    const net::Credentials credentials_;
    const std::unique_ptr<Ring> ring_ = Ring::makeOrExit(); // no client can start while the registry has no majority
    admin::Connections registries_{*ring_, credentials_};
    std::vector<GroupId> done_;
    std::set<u64> shutOut_; // stores
};

Result<int> recover(const Settings& settings, const Wanted& wanted) {
    if (wanted.all) {
        if (!wanted.group.empty()) return usage("--all stands for every group that lost its majority; do not name one");
        if (wanted.damaged) return usage("--damaged is only for a single group; name it instead of --all");
        if (wanted.keep.empty())
            return usage("name the servers that are left with --keep A,B,C: at least one registry, coordinator and shard server");
    } else {
        if (wanted.group.empty()) return usage("name the group, or use --all");
        if (wanted.keep.size() > 1) return usage("a group continues with the copy of one server; use --keep once");
        if (const auto group = admin::groupNamed(wanted.group); !group) return usage(group.error().detail);
        if (wanted.keep.empty() || wanted.keep[0].empty())
            return usage("name the server whose copy to use with --keep NAME; `skua status -v` lists the members");
    }
    TRY(const Config config, Config::find(settings.config));
    auto keys = net::Keys::load(config.path("cluster_key"));
    if (!keys) return fail("this needs the cluster's key: " + keys.error().message());
    if (auto same = config.checkCluster("cluster_key", keys->cluster()); !same) return fail(same.error().detail);
    RecoverCommand command(settings, wanted, *keys);
    return wanted.all ? command.all(config) : command.one(config, {wanted.group, wanted.keep[0], wanted.damaged});
}

} // namespace

void addAdminRecover(Commands& all) {
    auto o = std::make_shared<Wanted>();
    Flags& f =
        all.add("admin recover-group",
                "Lets a metadata group that lost its majority for good continue with one member's copy; changes that only "
                "the other members had are lost",
                "skua admin recover-group shard:0 --keep shard-2", [&all, o] { return exitCode(recover(all.settings, *o)); });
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
