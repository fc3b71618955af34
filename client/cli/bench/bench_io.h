// The parts of `skua bench io`: bench_io.cc has the flags and the report, bench_io_run.cc the workloads, bench_io_stages.cc the
// view of requests and processes, and bench_io_plot.cc the picture.
#pragma once

#include <map>
#include <set>
#include "client/cli/bench/bench_common.h"

namespace skua::cli {

struct IoFlags {
    std::string disk, path = "/", plot;
    std::vector<std::string> workloads; // empty: all
    u32 streams = 2, rounds = 3, degraded = 0;
    u64 mib = 512, small_kib = 16;
    double seconds = 0.5;
    bool json = false, stages = false;
};

using RequestTimes = std::map<std::string, Latencies>;  // by kind of request
using ProcessorSeconds = std::map<std::string, double>; // by process or thread

struct IoResult : Measured {    // ops_per_s is the median of the rounds
    std::string raw_name;       // the workload of `skua bench disk` to compare with
    double raw_ops_per_s = 0;   // 0: it was not measured
    std::vector<double> rounds; // MB/s
    u64 bytes = 0;
    u64 decoded = 0; // reads that were computed from other blocks
    RequestTimes requests;
    ProcessorSeconds processor;
};

// Stops the process's client at the end.
Result<std::vector<IoResult>> runIoWorkloads(client::Process& process, const IoFlags& flags);
std::string plotIoResults(std::vector<IoResult>& results, const IoFlags& flags); // returns SVG

// Passes requests on. It can time them, and can make disks unreachable for its own client.
class ObservedTransport final : public net::Transport {
public:
    explicit ObservedTransport(client::Process& process) : process_(process) {}
    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override;

    bool timing = false;
    RequestTimes times;
    std::set<BlockServiceId> unreachable;

private:
    client::Process& process_;
};

// What this client has used so far, and the servers if the configuration belongs to a local cluster.
ProcessorSeconds processorSeconds(const Config& config);

} // namespace skua::cli
