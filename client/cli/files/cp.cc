// cp: files and trees into skua, out of it and within it.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/modes.h"
#include "client/cli/progress.h"
#include "client/tree/copy/copier.h"

namespace skua::cli {

namespace {

constexpr std::size_t kShown = 50; // failures
constexpr u32 kMostJobs = 256;

int copy(const Settings& settings, client::CopyOptions options, std::vector<std::string> paths, bool json) {
    if (paths.size() < 2)
        return usage("the destination is missing; write skua cp SOURCE... DEST, such as skua cp FILE skua:/path");
    const std::string target = paths.back();
    paths.pop_back();
    for (const auto& p : paths) {
        if (p.empty()) return usage("a path is empty");
        if (!isRemote(p) && !isRemote(target))
            return usage(fmt::format("{} and {} are both local files; write skua:/path for a path in SkuaFS", p, target));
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
    options.creator = ourCreator();
    options.pipeClosed = pipeClosed;
    return withProcess(settings, [&](client::Process& process) {
        Progress progress(process.ring());
        client::Copier copier(process.client(), process.ring(), options, progress);
        process.run(progress.during(copier.run(paths, target)));
        std::vector<std::string> failures;
        for (const client::CopyFailure& one : copier.failures())
            failures.push_back(std::holds_alternative<Error>(one) ? told(std::get<Error>(one)) : std::get<std::string>(one));
        for (std::size_t i = 0; i < failures.size() && i < kShown; i++) fail(failures[i]);
        if (failures.size() > kShown) fail("... and " + std::to_string(failures.size() - kShown) + " more failures");
        const std::vector<std::string> unkept = copier.unkept().lines();
        for (const std::string& line : unkept) fail(line);
        if (json) {
            nlohmann::json out = {{"files", progress.files},       {"bytes", progress.bytes}, {"skipped", copier.skipped()},
                                  {"seconds", progress.seconds()}, {"not_kept", unkept},      {"failures", failures}};
            print(out);
        }
        return failures.empty() ? kFine : kFailed;
    });
}

} // namespace

void addCp(Commands& all) {
    struct Options {
        client::CopyOptions copy;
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
