// undelete: removed names and earlier contents come back.
#include "client/tree/undelete.h"
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/mount_path.h"
#include "client/cli/times.h"

namespace skua::cli {

namespace {

struct UndeleteFlags {
    std::string path, to, at;
    u64 number = 0;
    bool recursive = false, json = false;
    const std::string& target() const { return to.empty() ? path : to; }
};

int undeleteFailed(const Error& error, const UndeleteFlags& flags) {
    if (error.code != Code::Exists) return fail(error);
    if (!flags.to.empty()) return fail(told(error) + "; --to needs a name that is free");
    return fail(told(error) + "; `--to PATH` restores the earlier one under another name" +
                (flags.recursive || flags.number > 0 || !flags.at.empty() ? "" : ", and `--number N` replaces a file"));
}

Task<int> undeleteVersion(FileSystem fs, const UndeleteFlags& flags, client::UndeleteRequest request) {
    const auto place = co_await client::undelete(fs, request);
    if (!place) co_return undeleteFailed(place.error(), flags);
    const auto now = co_await fs.stat(*place, client::Follow::kNotLast);
    if (now && now->inode.isDirectory())
        fail(fmt::format("{0} is restored, but empty. To restore everything that was in it: skua undelete -r {0}",
                         shellQuoted(flags.target())));
    if (flags.json) print(nlohmann::json{{"restored", 1}});
    co_return kFine;
}

void tellUndeleted(const UndeleteFlags& flags, const client::Undeleted& done) {
    if (flags.json) {
        nlohmann::json out{{"restored", done.restored}, {"taken", done.taken}, {"left", done.left}};
        if (done.moment) out["moment_ns"] = done.moment->value;
        return print(out);
    }
    if (!done.moment) return;
    const std::string path = shellQuoted(flags.target());
    print(fmt::format("restored {} of {} as it was at {}{}\n", admin::counted(done.restored, "name"), path,
                      exactTime(*done.moment), flags.at.empty() ? ", when its removal began" : ""));
    if (done.taken > 0) print(fmt::format("not restored, because the name exists: {}\n", admin::counted(done.taken, "name")));
    if (done.left > 0)
        print(
            fmt::format("not restored, because removed on another occasion: {}; `skua versions -r {}` lists them, and --at TIME "
                        "chooses another moment\n",
                        admin::counted(done.left, "name"), path));
}

Task<int> undeleteAll(FileSystem fs, const UndeleteFlags& flags, client::UndeleteRequest request) {
    client::Undeleted result;
    const auto done = co_await client::undeleteTree(fs, request, result);
    if (done.code() == Code::Conflict && result.moment)
        co_return fail(
            fmt::format("{0} exists and is not empty, so nothing was restored. `skua versions -r {0}` lists the names that "
                        "were removed in it; `skua undelete -r --at {1} {0}` restores the last ones",
                        shellQuoted(flags.path), exactTime(*result.moment)));
    if (!done && result.restored > 0) co_return fail(told(done.error()) + "; run the command again to restore the rest");
    if (!done) co_return undeleteFailed(done.error(), flags);
    tellUndeleted(flags, result);
    co_return kFine;
}

Result<int> runUndelete(const Commands& all, const UndeleteFlags& flags) {
    Settings settings = all.settings;
    TRY(const ClusterPath from, clusterPath(flags.path));
    client::UndeleteRequest request{from.path, "", flags.number};
    if (all.given("--at")) {
        if (flags.number > 0 && !flags.recursive) return usage("--number and --at each choose a version; use only one");
        TRY(request.at, ofOption("--at", parseTime(flags.at)));
    }
    if (auto chosen = useClusterOf(from, settings); !chosen) return fail(chosen.error().detail);
    if (all.given("--to")) {
        TRY(const ClusterPath to, ofOption("--to", clusterPath(flags.to)));
        request.to = to.path;
        // The version stays in its cluster, so a mount of another one must be refused.
        if (const auto config = Config::find(settings.config); config && !to.point.empty()) settings.config = config->file();
        if (!useClusterOf(to, settings))
            return fail(fmt::format("--to: {} is not known to be in the cluster of {}; restore it there, and copy it", flags.to,
                                    flags.path));
    }
    return withClientCode(settings, [&](Client& client) {
        return flags.recursive ? undeleteAll(FileSystem(client), flags, request)
                               : undeleteVersion(FileSystem(client), flags, request);
    });
}

} // namespace

void addUndelete(Commands& all) {
    auto o = std::make_shared<UndeleteFlags>();
    Flags& f = all.add("undelete", "Restores removed files and directories, or an earlier version of a file",
                       "skua undelete -r /photos", [&all, o] { return runUndelete(all, *o); });
    f.positional("PATH", o->path, "Path that the file or directory had, in SkuaFS or on a mount");
    f.flag("-r,--recursive", o->recursive, "Restore a removed or emptied directory as it was when its removal began");
    f.option("--to", o->to, "Restore under this path, which must not exist; PATH stays as it is");
    f.option("--number", o->number, "Number of the version, as `skua versions` shows it; 0: the one that was removed last");
    f.option("--at", o->at, "Restore what was there at this time: @SECONDS, 2026-11-22T13:05:07");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
