// bench io: how fast this client writes and reads, compared with a raw disk.
#include "client/cli/bench/bench_io.h"

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/host/programs.h"

namespace skua::cli {

namespace {

// Returns the JSON of `skua bench disk`, or null if there is no disk to compare with.
Result<nlohmann::json> rawDisk(const IoFlags& flags, const Config& config) {
    const std::string local = std::filesystem::path(config.file()).parent_path() / "blocks-0/disk0";
    const u64 mib = std::min<u64>(flags.mib, 512);
    std::error_code absent;
    if (flags.disk.empty() &&
        (::access(local.c_str(), W_OK) != 0 || std::filesystem::space(local, absent).available >> 20 < 2 * mib))
        return nlohmann::json();
    const std::string& folder = flags.disk.empty() ? local : flags.disk;
    TRY(const std::string program, host::findProgram("skua-blocks"));
    host::Command command{program, "bench", "--json", "--mib", std::to_string(mib), "--depth", std::to_string(flags.streams)};
    command.insert(command.end(), {"--seconds", fmt::to_string(flags.seconds), folder});
    TRY(const host::Finished finished, host::runProgram(command, {.captured = 1}));
    nlohmann::json raw = nlohmann::json::parse(finished.captured, nullptr, false);
    if (!raw.contains("workloads")) return Error(Code::Invalid, fmt::format("the disk under {} could not be measured", folder));
    return raw;
}

double perGib(const IoResult& result, double amount) { return amount * (1u << 30) / static_cast<double>(result.bytes); }

void printIoJson(std::vector<IoResult>& results, const IoFlags& flags, const nlohmann::json& raw) {
    nlohmann::json out = {{"mib", flags.mib}, {"streams", flags.streams}, {"degraded", flags.degraded}};
    if (!raw.is_null()) out["disk"] = raw;
    for (IoResult& result : results) {
        if (result.name == "write" || result.name == "read") {
            out[result.name + "_mb_s"] = result.megabytesPerSecond();
            out[result.name + "s"] = result.rounds;
        }
        nlohmann::json& row = out["workloads"].emplace_back(nlohmann::json::parse(result.json()));
        row["rounds_mb_s"] = result.rounds;
        row["decoded"] = result.decoded;
        if (result.raw_ops_per_s > 0) row["ratio_to_disk"] = result.ops_per_s / result.raw_ops_per_s;
        if (!flags.stages) continue;
        for (auto& [stage, times] : result.requests)
            row["stages"][stage] =
                nlohmann::json::parse(fmt::format(R"({{"count": {}, {}}})", times.ns.size(), times.jsonFields()));
        for (const auto& [name, used] : result.processor) row["cpu_s_per_gib"][name] = perGib(result, used);
    }
    print(out);
}

void printStages(IoResult& result) {
    print(fmt::format("\n{}\n  {:<16} {:>10} {}\n", result.name, "request", "count", Latencies::heading()));
    for (auto& [stage, times] : result.requests)
        print(fmt::format("  {:<16} {:10} {}\n", stage, times.ns.size(), times.columns()));
    print(fmt::format("  {:<16} {:>10} {:>10}\n", "processor time", "s/GiB", "us/op"));
    const auto operations = static_cast<double>(result.latencies.ns.size());
    for (const auto& [name, used] : result.processor)
        print(fmt::format("  {:<16} {:10.2f} {:10.0f}\n", name, perGib(result, used), used * 1e6 / operations));
}

void printIoTable(std::vector<IoResult>& results, const IoFlags& flags, bool compared) {
    print(Measured::heading() + (compared ? "  raw ops/s  ratio\n" : "\n"));
    u64 decoded = 0;
    for (IoResult& result : results) {
        print(result.columns());
        print(compared ? fmt::format(" {:10.0f} {:6.3f}\n", result.raw_ops_per_s, result.ops_per_s / result.raw_ops_per_s)
                       : "\n");
        decoded += result.decoded;
    }
    if (flags.degraded > 0)
        print(fmt::format("\nDisks that this run has left out: {}. Reads that were computed from other blocks: {}.\n",
                          flags.degraded, decoded));
    if (!compared) print("\nAdd --disk DIR to compare with the raw disk under a local folder.\n");
    if (flags.stages) std::ranges::for_each(results, printStages);
}

Result<int> benchIo(client::Process& process, const IoFlags& flags) {
    // A wrong path is reported before the measurement, and an old picture stays until there is a new one.
    if (!flags.plot.empty() && !std::ofstream(flags.plot, std::ios::app)) return kernelError(-errno, flags.plot);
    TRY(const nlohmann::json raw, rawDisk(flags, process.config()));
    TRY(std::vector<IoResult> results, runIoWorkloads(process, flags));
    if (!raw.is_null())
        for (const auto& row : raw["workloads"]) // the last row of each name has our depth
            for (IoResult& result : results)
                if (row["name"] == result.raw_name) result.raw_ops_per_s = row["ops_per_s"];
    if (flags.json) printIoJson(results, flags, raw);
    else printIoTable(results, flags, !raw.is_null());
    if (!flags.plot.empty() && !(std::ofstream(flags.plot) << plotIoResults(results, flags) << std::flush))
        return kernelError(-errno, flags.plot);
    return kFine;
}

Result<int> runBenchIo(const Settings& settings, IoFlags o) {
    if (o.streams < 1 || o.streams > 64) return usage("--streams takes 1 to 64");
    if (o.rounds < 1 || o.rounds > 100) return usage("--rounds takes 1 to 100");
    if (o.mib < 1) return usage("--mib takes at least 1");
    if (o.mib > 1u << 30) return usage("--mib takes at most 1073741824");
    if (!(o.seconds > 0 && o.seconds <= 60)) return usage("--seconds takes more than 0 and at most 60");
    if (o.small_kib < 1 || o.small_kib > 1024) return usage("--small-kib takes 1 to 1024");
    for (const std::string& name : o.workloads)
        if (name != "sequential" && name != "random" && name != "small" && name != "mixed")
            return usage("--workload takes sequential, random, small or mixed");
    if (o.small_kib != IoFlags().small_kib && !o.workloads.empty() && std::ranges::count(o.workloads, "small") == 0)
        return usage("--small-kib is only for the workload small");
    TRY(o.path, ofOption("--path", remotePath(o.path)));
    return withProcess(settings, [&](client::Process& process) { return benchIo(process, o); });
}

} // namespace

void addBenchIo(Commands& all) {
    auto o = std::make_shared<IoFlags>();
    Flags& f = all.add("bench io", "Measures how fast this client writes and reads", "skua bench io --mib 1024 --disk /data",
                       [&all, o] { return runBenchIo(all.settings, *o); });
    f.option("--mib,--size-mib", o->mib, kInMib, "How much to write and read in each round, MiB");
    f.option("--streams", o->streams, "Number of files at the same time");
    f.option("--rounds", o->rounds, "Number of rounds; the median is shown");
    f.option("--path", o->path, "Directory in SkuaFS for the test files; its policy is used");
    f.option("--disk", o->disk,
             "Local folder whose disk is measured for comparison (default: the first disk of a local cluster)");
    f.option("--workload", o->workloads, "Any of sequential, random, small and mixed, with commas (default: all)");
    f.option("--seconds", o->seconds, "Duration of a round of the random, small and mixed workloads");
    f.option("--small-kib", o->small_kib, kInKib, "Size of the small files, KiB");
    f.option("--degraded", o->degraded, "Read as if this many disks had failed; other clients are not affected");
    f.option("--plot", o->plot, "Also draw the results into this SVG file");
    f.flag("--stages", o->stages, "Also show the latency of each kind of request, and the processor time of each process");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
