// cp: files and trees into skua, out of it and within it.
#include <fmt/format.h>
#include <cstdio>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/tree/copy/copier.h"

namespace skua::cli {

namespace {

constexpr std::size_t kShown = 50; // failures
constexpr u32 kMostJobs = 256;

int copy(const Settings& settings, CopyOptions options, std::vector<std::string> paths, bool json) {
    if (paths.size() < 2)
        return usage("the destination is missing; write skua cp SOURCE... DEST, such as skua cp FILE skua:/path");
    const std::string target = paths.back();
    paths.pop_back();
    bool remote = isRemote(target);
    for (const auto& p : paths) {
        if (p.empty()) return usage("a path is empty");
        if (!isRemote(p) && !isRemote(target))
            return usage(fmt::format("{} and {} are both local files; write skua:/path for a path in SkuaFS", p, target));
        remote = remote || isRemote(p);
    }
    if (target.empty()) return usage("a path is empty");
    if (options.jobs < 1 || options.jobs > kMostJobs) {
        options.jobs = std::clamp<u32>(options.jobs, 1, kMostJobs);
        fail(fmt::format("warning: --jobs takes 1 to {}, so {} is used", kMostJobs, options.jobs));
    }
    if (options.update && (target == "-" || std::ranges::count(paths, "-") > 0))
        return usage("--update compares sizes and times, which standard input and output do not have");
    if (options.verify && target == "-") return usage("--verify cannot read standard output back");
    if (json && target == "-") return usage("--json would mix with the file on standard output");
    return withProcess(settings, [&](client::Process& process) {
        Copier copier(process, options);
        const bool fine = process.run(copier.run(paths, target));
        const auto& failures = copier.failures();
        for (std::size_t i = 0; i < failures.size() && i < kShown; i++) fail(failures[i]);
        if (failures.size() > kShown) fail("... and " + std::to_string(failures.size() - kShown) + " more failures");
        const std::vector<std::string> unkept = copier.unkept().lines();
        for (const std::string& line : unkept) fail(line);
        if (json) {
            nlohmann::json out = {{"files", copier.progress().files},
                                  {"bytes", copier.progress().bytes},
                                  {"skipped", copier.skipped()},
                                  {"seconds", copier.progress().seconds()},
                                  {"not_kept", unkept},
                                  {"failures", failures}};
            print(out);
        }
        return fine ? kFine : kFailed;
    });
}

} // namespace

void addCp(Commands& all) {
    struct Options {
        CopyOptions copy;
        std::vector<std::string> paths;
        bool json = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f =
        all.add("cp", "Copies files into SkuaFS, out of it, or within it; keeps permissions, attributes, hard links and times",
                "skua cp -r photos skua:/photos", [&all, o] { return copy(all.settings, o->copy, o->paths, o->json); });
    f.positional("SOURCE... DEST", o->paths, "skua:/path is in SkuaFS, `-` is standard input or output, anything else is local");
    f.flag("-r,--recursive", o->copy.recursive, "Copy directories with everything in them; symbolic links stay links");
    f.option("-j,--jobs", o->copy.jobs, "Number of files at the same time");
    f.flag("--update", o->copy.update,
           "Skip files that exist with the same size and are not older; continues an interrupted copy");
    f.flag("--verify", o->copy.verify, "Read each file back and compare it");
    f.flag("--json", o->json, "Print a summary as JSON");
}

} // namespace skua::cli
