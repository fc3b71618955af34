// setup: a cluster on several machines, one command on each (docs/operating/deploy.md). client/setup does the work.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>
#include "client/cli/all.h"
#include "client/setup/machine.h"
#include "client/setup/services.h"

namespace skua::cli {

namespace {

struct SetupOptions {
    setup::SetupWish wish;
    bool dry_run = false, foreground = false;
};

void sayPlan(const setup::SetupPlan& plan) {
    if (plan.makes_cluster) print(fmt::format("new cluster: skua.conf, cluster.key and client.key in {}\n", setup::kFolder));
    for (const setup::NewDisk& disk : plan.format) print(fmt::format("new disk: {}\n", disk.path));
    for (const setup::Service service : plan.runs)
        print(fmt::format("{}: {} at {}\n", std::ranges::count(plan.changed, service) ? "start" : "as before",
                          service == setup::Service::kS3 ? "S3 gateway" : plan.env.get(service, "--name"),
                          plan.env.get(service, "--listen")));
    for (const std::string& note : plan.notes) print(note + "\n");
}

// For the machines that are still to be added, as they are typed.
void sayNext(const setup::SetupPlan& plan) {
    const std::vector<std::string> others = plan.others();
    const std::string next = others.empty() ? "ADDRESS" : others.front();
    const std::vector<std::string> disks = splitList(plan.env.get(setup::Service::kBlocks, "--dir"));
    print(
        fmt::format("\nNext, for each other machine: copy three files to it.\n"
                    "  sudo scp -p {} {} {} root@{}:{}/\n"
                    "Then, on that machine:\n"
                    "  sudo skua setup --address {} {}\n",
                    setup::kSetupConfig, setup::kClusterKey, setup::kClientKey, next, setup::kFolder, next,
                    disks.empty() ? "/data/disk0" : fmt::format("{}", fmt::join(disks, " "))));
    if (!others.empty())
        print(fmt::format("The cluster begins to work when {} {} set up.\n", fmt::join(others, " and "),
                          others.size() == 1 ? "is" : "are"));
    print("Check it:\n  sudo skua status\n");
}

Result<> sayCommands(const setup::SetupPlan& plan) {
    print("\nsystemd does not run here. In a container, repeat this with --foreground. Otherwise start the servers like this:\n");
    for (const setup::Service service : plan.runs) {
        TRY(host::Command command, admin::explained(setup::commandLine(plan.env, service)));
        for (std::string& word : command)
            if (word.empty() || word.find_first_of(" \t\n\"'\\$`;&|()<>") != word.npos) word = shellQuoted(word);
        print(fmt::format("  {}\n", fmt::join(command, " ")));
    }
    return Ok{};
}

Result<int> setUp(const SetupOptions& o) {
    if (::geteuid() != 0 && !o.dry_run) return fail("`skua setup` writes to /etc/skua and starts services: run it with sudo");
    TRY(const setup::SetupPlan plan, setup::planMachine(o.wish));
    if (o.dry_run) print("Nothing is changed. Without --dry-run:\n");
    sayPlan(plan);
    if (o.dry_run) return kFine;
    TRY_OK(setup::prepare(plan));
    if (plan.makes_cluster && o.foreground) sayNext(plan);
    flushOutput();
    if (o.foreground) return setup::runInForeground(plan.env, plan.runs, printProgress) ? kFine : kFailed;
    if (setup::systemdRuns()) {
        TRY_OK(setup::startUnits(plan.runs, plan.changed));
        if (const auto listening = setup::waitListening(plan.env, plan.runs); !listening)
            return fail(listening.error().detail + ". Its log: journalctl -u 'skua-*' -n 50");
    } else {
        TRY_OK(sayCommands(plan));
    }
    if (plan.makes_cluster) sayNext(plan);
    return kFine;
}

} // namespace

void addSetup(Commands& all) {
    auto o = std::make_shared<SetupOptions>();
    const auto run = [o] {
        const Result<int> code = setUp(*o);
        return code ? *code : fail(code.error().detail.empty() ? code.error().message() : code.error().detail);
    };
    Flags& f = all.add("setup", "Prepares this machine for a cluster on several machines, and starts its servers; safe to repeat",
                       "sudo skua setup --address 10.0.0.1 --metadata 10.0.0.1,10.0.0.2,10.0.0.3 /data/disk0 /data/disk1", run);
    f.positional(
        "DISK", o->wish.disks,
        "Empty folders, each on a disk of its own. They are formatted; those that are disks of this cluster stay as they are",
        false);
    f.option("--address", o->wish.address, "IP address of this machine that the others connect to; servers listen there only");
    f.option("--metadata", o->wish.metadata,
             "New cluster: addresses of the machines that keep its metadata, this one first; three, or five");
    f.option("--machines", o->wish.machines,
             "New cluster: how many machines will have disks; files are spread accordingly; 0: as many as --metadata");
    f.option("--shards", o->wish.shards, "New cluster: number of metadata shards to begin with; 0: 16");
    f.option("--port", o->wish.port, "New cluster: first of the four ports that servers use on each machine; 0: 4711");
    f.option("--domain", o->wish.domain, "What this machine's disks fail together with, as rack1 (default: the machine)");
    f.option("--name", o->wish.name, "Ending of the servers' names (default: the host name)");
    f.option("--capacity", o->wish.capacity, "How much of each new disk to use, as 500G (default: all)");
    f.flag("--clear", o->wish.clear,
           "New cluster: do not encrypt, and accept unnamed keys; `skua admin secure` changes that later");
    f.flag("--s3", o->wish.s3, "Also run an S3 gateway on this machine, on port 9000");
    f.flag("--yes", o->wish.yes, "Also take folders on the root file system");
    f.flag("--dry-run", o->dry_run, "Say what would be done, and change nothing");
    f.flag("--foreground", o->foreground, "Run the servers as children of this command, as in a container, until it is ended");
    f.note(
        "Every machine but the first needs skua.conf, cluster.key and client.key from the first one's /etc/skua. See "
        "docs/operating/deploy.md.");
}

} // namespace skua::cli
