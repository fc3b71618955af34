// mount and umount: skua-fuse, detached.
#include <filesystem>
#include "client/cli/all.h"
#include "client/local/mounts.h"
#include "client/mounts/remount.h"
#include "core/base/config.h"
#include "core/net/monitoring/monitor.h"

namespace skua::cli {

namespace {

int mountHere(const Settings& settings, const std::string& point, const std::vector<std::string>& options) {
    auto config = Config::find(settings.config);
    if (!config) return fail(config.error().detail);
    if (config->file().empty())
        return fail("no cluster is configured; start one with `skua cluster up`, or name a configuration with --config FILE");
    std::error_code ec;
    bool remounts = false;
    for (const client::MountWord& word : client::mountWords(options))
        if (const auto on = word.switchedOn(); word.name == "remount") remounts = !on || *on;
    if (remounts) { // skua-fuse does it, because it knows the options.
        host::Command command{"skua-fuse", local::absolutePoint(point)};
        for (const std::string& list : options) command.insert(command.end(), {"-o", list});
        return execProgram(command);
    }
    auto done = local::mountNow({std::filesystem::absolute(config->file(), ec), point, options}, printWarning);
    return done ? kFine : fail(done.error().detail);
}

} // namespace

void addMount(Commands& all) {
    struct Options {
        std::string point, monitor;
        std::vector<std::string> options;
        bool force = false;
    };
    auto o = std::make_shared<Options>();
    Flags& mount = all.add("mount", "Mounts the file system", "skua mount ~/skua", [&all, o] {
        if (!o->monitor.empty()) o->options.push_back("monitor=" + o->monitor);
        return mountHere(all.settings, o->point, o->options);
    });
    mount.positional("DIR", o->point, "An empty directory");
    mount.repeated("-o", o->options, "Mount options, such as ro,allow_other; `skua-fuse --help` lists them");
    mount.option("--monitor", o->monitor, net::kMonitorHelp);
    Flags& umount = all.add("umount", "Unmounts the file system after all changes are stored", "skua umount ~/skua", [&all, o] {
        auto done = local::unmountNow(all.settings.config, o->point, o->force);
        if (done && *done == client::Unmounted::kUnconfirmed)
            (void)fail(o->point + " is unmounted, but its driver could not be asked whether all changes are committed");
        if (done && *done == client::Unmounted::kStillServes)
            print(o->point +
                  " is unmounted and its closed files are committed; the driver runs on for open files or a copy of the mount\n");
        return done ? kFine : fail(done.error().detail);
    });
    umount.positional("DIR", o->point, "The mount point");
    umount.flag("--force", o->force, "Unmount at once, even if programs use it; their open files keep working");
}

} // namespace skua::cli
