// What the benchmarks measure and how they report it. Every latency is kept, so percentiles are exact.
#pragma once

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <vector>
#include "core/base/types.h"

namespace skua {

struct Latencies {
    std::vector<u64> ns;

    // In microseconds; p is between 0 and 1.
    double percentile(double p) {
        if (ns.empty()) return 0;
        const auto at = ns.begin() + static_cast<std::ptrdiff_t>(p * static_cast<double>(ns.size() - 1));
        std::nth_element(ns.begin(), at, ns.end());
        return static_cast<double>(*at) / 1e3;
    }
    static std::string heading() { return fmt::format("{:>10} {:>10} {:>10}", "median ms", "95% ms", "99% ms"); }
    std::string columns() {
        return fmt::format("{:10.3f} {:10.3f} {:10.3f}", percentile(0.5) / 1e3, percentile(0.95) / 1e3, percentile(0.99) / 1e3);
    }
    std::string jsonFields() {
        return fmt::format(R"("p50_us": {:.1f}, "p95_us": {:.1f}, "p99_us": {:.1f})", percentile(0.5), percentile(0.95),
                           percentile(0.99));
    }
};

inline constexpr u64 kMixedWritePercent = 30; // of the operations of a mixed workload

// One workload: `depth` operations of `size` bytes at a time.
struct Measured {
    std::string name;
    u64 size = 0;
    u32 depth = 0;
    double ops_per_s = 0;
    Latencies latencies;

    double megabytesPerSecond() const { return ops_per_s * static_cast<double>(size) / 1e6; }
    static std::string heading() {
        return fmt::format("{:<13} {:>5} {:>5} {:>8} {:>8} {}", "workload", "KiB", "depth", "MB/s", "ops/s",
                           Latencies::heading());
    }
    std::string columns() {
        return fmt::format("{:<13} {:5} {:5} {:8.1f} {:8.0f} {}", name, size >> 10, depth, megabytesPerSecond(), ops_per_s,
                           latencies.columns());
    }
    std::string json() {
        return fmt::format(R"({{"name": "{}", "size": {}, "depth": {}, "mb_s": {:.3f}, "ops_per_s": {:.3f}, {}}})", name, size,
                           depth, megabytesPerSecond(), ops_per_s, latencies.jsonFields());
    }
};

} // namespace skua
