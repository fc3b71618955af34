// admin set-up, set-read-only, confirm-dead: an administrator declares the state of a disk.
// admin drain, undrain, remove: a disk is emptied while it works, and then taken out.
#include <fmt/format.h>
#include "client/admin/disks.h"
#include "client/cli/admin/admin.h"
#include "client/local/disks.h"

namespace skua::cli {

namespace {

using registry::DiskState;

struct DiskWord {
    std::string disk;
    bool force = false;
};

Task<Result<>> declare(Client& client, DiskWord o, DiskState state) {
    CO_TRY(const admin::NamedDisk disk, co_await admin::declareDisk(client, o.disk, state, o.force));
    std::string text = disk.text + ": " + admin::stateName(state);
    text += disk.row.state == state ? ", as before" : std::string(", was ") + admin::stateName(disk.row.state);
    if (state == DiskState::kDead)
        text += fmt::format("; if it returns, `skua admin set-up --disk {}` uses it again", disk.row.id.value);
    print(text + "\n");
    co_return Ok{};
}

Task<Result<>> drain(Client& client, std::string text) {
    CO_TRY(const auto disks, co_await admin::findDisks(client, text));
    CO_TRY(const std::string scarce, co_await admin::checkDrain(client, disks));
    if (!scarce.empty())
        print(fmt::format("warning: {}; until you add a disk, the drain cannot finish and new files miss blocks\n", scarce));
    for (const admin::NamedDisk& disk : disks) {
        if (disk.row.state == DiskState::kDead) {
            print(fmt::format("{} is dead and needs no drain: the cluster rebuilds its blocks on other disks\n", disk.text));
            continue;
        }
        CO_TRY_OK(co_await admin::setDisk(client, disk.row.id, DiskState::kDraining));
        print(
            fmt::format("{}: its blocks move to other disks, and it takes no new ones; `skua status` says how far it is, and "
                        "when it can be taken out\n",
                        disk.text));
    }
    co_return Ok{};
}

Task<Result<>> undrain(Client& client, std::string text) {
    CO_TRY(const auto disks, co_await admin::findDisks(client, text));
    for (const admin::NamedDisk& disk : disks) {
        if (disk.row.state != DiskState::kDraining) {
            print(disk.text + " is not being drained\n");
            continue;
        }
        CO_TRY_OK(co_await admin::setDisk(client, disk.row.id, DiskState::kUp));
        print(disk.text + ": takes blocks again, and keeps those that it has\n");
    }
    co_return Ok{};
}

Task<Result<>> remove(Client& client, net::Pool& pool, std::string text) {
    CO_TRY(const auto disks, co_await admin::removableDisks(client, pool, text));
    for (const admin::NamedDisk& disk : disks) {
        CO_TRY_OK(co_await admin::setDisk(client, disk.row.id, DiskState::kRemoved));
        // The folder of a dead disk may hold its replacement by now.
        if (disk.row.state == DiskState::kDead) print(disk.text + ": removed.\n");
        else print(disk.text + ": removed. To use it again, empty its folder and format it anew: `skua-blocks format`\n");
    }
    co_return Ok{};
}

} // namespace

int removeDisks(client::Process& process, const std::string& text) {
    const registry::ClusterMap before = process.client().cluster.map();
    const int code = withClusterKey(process, [&](Client& client, net::Pool& pool) { return remove(client, pool, text); });
    if (code != kFine) return code;
    for (const std::string& server : admin::emptiedServers(before, text)) {
        const auto said = local::retireServer(process.config().file(), server);
        if (!said) return fail(said.error());
        if (!said->empty()) print(*said + "\n");
    }
    return kFine;
}

void addAdminDisks(Commands& all) {
    auto o = std::make_shared<DiskWord>();
    const auto addState = [&](const std::string& name, const char* help, DiskState state) -> Flags& {
        Flags& f = addKeyed(all, name, help, "skua " + name + " --disk 3",
                            [o, state](Client& client, net::Pool&) { return declare(client, *o, state); });
        f.option("--disk", o->disk,
                 "Id of the disk, as `skua admin servers` shows it; or the name of its server, if it has only one disk");
        f.require("--disk");
        return f;
    };
    addState("admin set-read-only", "Makes a disk read-only: it takes no new blocks", DiskState::kReadOnly);
    addState("admin set-up", "Uses a disk again after set-read-only or confirm-dead", DiskState::kUp);
    addState("admin confirm-dead", "Declares a disk lost, so that nobody waits for it", DiskState::kDead)
        .flag("--force", o->force, "Declare it lost although it responds");
    const char* which = "Its number, as in `skua admin servers`; or a server: all its disks";
    addKeyed(all, "admin drain", "Moves all blocks of a disk to others, so that it can be taken out", "skua admin drain 3",
             [o](Client& client, net::Pool&) { return drain(client, o->disk); })
        .positional("DISK", o->disk, which);
    addKeyed(all, "admin undrain", "A disk that is being drained stays after all", "skua admin undrain 3",
             [o](Client& client, net::Pool&) { return undrain(client, o->disk); })
        .positional("DISK", o->disk, which);
    all.add("admin remove", "Forgets a disk that is dead or drained, and that nothing needs any more", "skua admin remove 3",
            [&all, o] {
                return withProcess(all.settings, [&](client::Process& process) { return removeDisks(process, o->disk); });
            })
        .positional("DISK", o->disk, which);
}

} // namespace skua::cli
