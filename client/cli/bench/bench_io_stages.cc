// bench io --stages and --degraded: which requests a workload sends, and which processes work for it.
#include <ctime>
#include <filesystem>
#include <fstream>
#include "client/cli/bench/bench_io.h"

namespace skua::cli {
namespace {

struct Destination {
    std::string stage; // empty: the request is not part of a workload
    BlockServiceId disk;
};

Destination destinationOf(const net::Message& request) {
    Destination out;
    if (net::GroupRequest decoded; request.kind == net::Kind::kGroup && wire::decode(request.body, decoded))
        out.stage = decoded.group == kRegistryGroup ? "" : "Metadata";
    const auto note = [&](const auto& one) {
        out.stage = one.kName;
        if constexpr (requires { one.service; }) out.disk = one.service;
    };
    if (blocks::Request decoded; request.kind == net::Kind::kBlocks && wire::decode(request.body, decoded))
        std::visit(note, decoded);
    return out;
}

double secondsOnClock(clockid_t clock) {
    timespec time{};
    ::clock_gettime(clock, &time);
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

} // namespace

Task<Result<net::Message>> ObservedTransport::call(net::Address to, net::Message request, u64 limit_ns) {
    const Destination destination = timing || !unreachable.empty() ? destinationOf(request) : Destination();
    if (unreachable.contains(destination.disk)) co_return Error(Code::Unavailable, "--degraded excludes this disk");
    const u64 began = process_.ring().now().value;
    auto answer = co_await process_.pool().call(std::move(to), std::move(request), limit_ns);
    if (timing && !destination.stage.empty()) times[destination.stage].ns.push_back(process_.ring().now().value - began);
    co_return answer;
}

ProcessorSeconds processorSeconds(const Config& config) {
    const double main_thread = secondsOnClock(CLOCK_THREAD_CPUTIME_ID);
    ProcessorSeconds used{{"client", main_thread}, {"client's coder", secondsOnClock(CLOCK_PROCESS_CPUTIME_ID) - main_thread}};
    std::error_code absent;
    for (const auto& file :
         std::filesystem::directory_iterator(std::filesystem::path(config.file()).parent_path() / "run", absent)) {
        pid_t pid = 0;
        clockid_t clock = 0;
        std::string program;
        if (file.path().extension() != ".pid" || !(std::ifstream(file.path()) >> pid)) continue;
        std::ifstream(fmt::format("/proc/{}/comm", pid)) >> program;
        if (program.starts_with("skua-") && ::clock_getcpuclockid(pid, &clock) == 0) used[program] += secondsOnClock(clock);
    }
    return used;
}

} // namespace skua::cli
