#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "blocks/tools.h"
#include "core/async/buffer.h"
#include "core/async/sync.h"
#include "core/base/measured.h"
#include "core/base/random.h"
#include "core/data/rows.h"

namespace skua::blocks {
namespace {

constexpr u32 kSequentialDepth = 8, kMostDepth = kMaxPiece / kPage;
constexpr double kMostSeconds = 60;

// Large requests are sequential. Small ones go to random places, and each write is synced.
struct Pattern {
    const char* name;
    u32 size, depth;
    u64 write_percent;
    u64 least_ns;
    bool sequential() const { return size == kMaxPiece; }
    // Otherwise a write cache would merge several passes over the file into one, and the disk would seem that much faster.
    bool syncsEachPass() const { return sequential() && write_percent > 0; }
};

struct Run {
    Ring& ring;
    int fd;
    u64 bytes;
    Buffer memory; // a part for each request under way
    Random random{1};
    u64 next = 0, until = 0;
    Result<> result = Ok{};
};

Task<Result<>> transfer(Run& run, const Pattern& pattern, u8* bytes) {
    const u64 at = pattern.sequential() ? run.next % run.bytes : run.random.below(run.bytes / kPage) * kPage;
    run.next += pattern.size;
    const bool write = run.random.below(100) < pattern.write_percent;
    Operation op = write ? run.ring.write(run.fd, bytes, pattern.size, at) : run.ring.read(run.fd, bytes, pattern.size, at);
    CO_TRY(const int n, co_await op);
    if (n != static_cast<int>(pattern.size)) co_return Error(Code::NoSpace, "a short transfer");
    if (write && !pattern.sequential()) { CO_TRY_OK(co_await run.ring.sync(run.fd)); }
    co_return Ok{};
}

bool goesOn(const Run& run, const Pattern& pattern, u64 now) {
    if (run.next < (pattern.sequential() ? run.bytes : pattern.size)) return true;
    return now < run.until && !pattern.syncsEachPass();
}

Task<> lane(Run& run, const Pattern& pattern, u64 number, Latencies& latencies) {
    for (u64 began = run.ring.now().value; run.result && goesOn(run, pattern, began);) {
        const auto done = co_await transfer(run, pattern, run.memory.data() + number * pattern.size);
        if (!done) run.result = done;
        const u64 now = run.ring.now().value;
        latencies.ns.push_back(now - std::exchange(began, now));
    }
}

Task<Result<Measured>> pass(Run& run, Pattern pattern) {
    Measured out{pattern.name, pattern.size, pattern.depth, 0, {}};
    const u64 started = run.ring.now().value;
    run.until = started + pattern.least_ns;
    do {
        run.next = 0;
        TaskGroup lanes;
        for (u32 i = 0; i < pattern.depth; i++) lanes.spawn(lane(run, pattern, i, out.latencies));
        co_await lanes.all();
        CO_TRY_OK(run.result);
        if (!pattern.syncsEachPass()) break;
        auto sync = run.ring.sync(run.fd);
        CO_TRY_OK(co_await sync);
    } while (run.ring.now().value < run.until);
    out.ops_per_s = static_cast<double>(out.latencies.ns.size()) * 1e9 / static_cast<double>(run.ring.now().value - started + 1);
    co_return out;
}

Result<std::vector<Measured>> measure(Ring& ring, int fd, const DiskBenchOptions& options) {
    const u64 bytes = options.mib << 20, ns = static_cast<u64>(options.seconds * 1e9);
    if (::fallocate(fd, 0, 0, static_cast<off_t>(bytes)) < 0 && errno != EOPNOTSUPP) return kernelError(-errno, options.path);
    BufferPool pool(std::size_t{kSequentialDepth} * kMaxPiece, 1);
    Run run{ring, fd, bytes, pool.take()};
    randomFromKernel(run.memory.data(), run.memory.size());
    std::vector<Pattern> patterns{{"first-write", kMaxPiece, kSequentialDepth, 100, 0},
                                  {"write", kMaxPiece, kSequentialDepth, 100, ns},
                                  {"read", kMaxPiece, kSequentialDepth, 0, ns}};
    for (const u32 depth : std::set<u32>{1, options.depth}) {
        patterns.push_back({"random-read", kPage, depth, 0, ns});
        patterns.push_back({"random-write", kPage, depth, 100, ns});
        patterns.push_back({"mixed", kPage, depth, kMixedWritePercent, ns});
    }
    std::vector<Measured> rows;
    for (const Pattern& pattern : patterns) {
        TRY(Measured row, runBlocking(ring, pass(run, pattern)));
        rows.push_back(std::move(row));
    }
    return rows;
}

const Measured& firstNamed(const std::vector<Measured>& rows, std::string_view name) {
    return *std::ranges::find(rows, name, &Measured::name);
}

} // namespace

void printDiskFigures(DiskFigures& figures, bool json) {
    std::vector<std::string> lines;
    for (Measured& row : figures.workloads) lines.push_back(json ? row.json() : row.columns());
    if (json) {
        fmt::print(R"({{"write_mb_s": {:.1f}, "read_mb_s": {:.1f}, "syncs_per_s": {:.0f}, "direct": {}, "workloads": [{}]}})"
                   "\n",
                   figures.write_mb_s, figures.read_mb_s, figures.syncs_per_s, figures.direct, fmt::join(lines, ", "));
        return;
    }
    fmt::print("{}\n{}\n\n", Measured::heading(), fmt::join(lines, "\n"));
    fmt::print("Each small write includes an fdatasync; {} % of the mixed requests are writes.\n", kMixedWritePercent);
    fmt::print(
        "For metadata, choose disks by random-write at depth 1: every commit waits for such a write.\n"
        "For blocks, choose by first-write and read: filling 1 TB of this disk takes {:.0f} minutes at this rate.\n",
        1e6 / 60 / firstNamed(figures.workloads, "first-write").megabytesPerSecond());
    if (!figures.direct) fmt::print("This file system refuses O_DIRECT, so the reads came from the page cache.\n");
}

Result<DiskFigures> measureDisk(Ring& ring, const DiskBenchOptions& options) {
    const std::string& path = options.path;
    struct stat at{};
    if (::stat(path.c_str(), &at) < 0)
        return Error(fromErrno(errno), path + ": " + std::strerror(errno) + "; name a folder on the disk");
    if (!S_ISDIR(at.st_mode)) return Error(Code::NotDirectory, path + " is not a folder; name a folder on the disk to measure");
    if (options.mib == 0) return Error(Code::Invalid, "--mib takes at least 1");
    if (options.depth < 1 || options.depth > kMostDepth)
        return Error(Code::Invalid, fmt::format("--depth takes 1 to {}", kMostDepth));
    if (!(options.seconds > 0 && options.seconds <= kMostSeconds))
        return Error(Code::Invalid, fmt::format("--seconds takes more than 0 and at most {}", kMostSeconds));
    std::error_code unknown;
    if (const u64 free_mib = std::filesystem::space(path, unknown).available >> 20; options.mib > free_mib)
        return Error(Code::NoSpace, fmt::format("{} has only {} MiB free; choose a smaller --mib", path, free_mib));
    const std::string file = path + "/.skua-bench-" + std::to_string(::getpid());
    bool direct = true;
    int fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_DIRECT, 0600);
    if (fd < 0 && errno == EINVAL) {
        direct = false;
        fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    }
    if (fd < 0) return Error(fromErrno(errno), file + ": " + std::strerror(errno));
    ::unlink(file.c_str()); // gone with the fd, whatever happens
    auto rows = measure(ring, fd, options);
    ::close(fd);
    TRY_OK(rows);
    return DiskFigures{firstNamed(*rows, "write").megabytesPerSecond(), firstNamed(*rows, "read").megabytesPerSecond(),
                       firstNamed(*rows, "random-write").ops_per_s, direct, *rows};
}

} // namespace skua::blocks
