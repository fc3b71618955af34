// The commands of skua-blocks besides serving: what a stopped disk holds, and what a disk can do.
#pragma once

#include <string>
#include "core/async/ring.h"
#include "core/base/measured.h"
#include "core/base/result.h"

namespace skua::blocks {

// Prints what is on a stopped disk; `check` reads every block and compares its sums (a bad one is marked).
// With `json`, the lines about what is wrong or bad go to standard error. Exit status: 0, or 1 if something is wrong.
struct InspectOptions {
    std::string dir;
    bool list = false, check = false, json = false;
};
int inspect(const InspectOptions& options);

// The raw disk under PATH (a folder that is there; a file without a name is made in it), by io_uring and O_DIRECT, without
// anything of ours between: the figures that others are compared with.
struct DiskBenchOptions {
    std::string path;
    u64 mib = 512;        // of the file
    u32 depth = 32;       // small requests are measured one at a time, and so many at a time
    double seconds = 0.5; // of each workload; sequential ones cover the file at least once
};
struct DiskFigures {
    double write_mb_s = 0;  // overwriting a laid-out file, 1 MiB, depth 8, with one fdatasync at the end
    double read_mb_s = 0;   // of it, 1 MiB, depth 8
    double syncs_per_s = 0; // 4 KiB write + fdatasync, one at a time
    bool direct = true;     // false: O_DIRECT was refused, the page cache is in between
    std::vector<Measured> workloads;
};
Result<DiskFigures> measureDisk(Ring& ring, const DiskBenchOptions& options);
void printDiskFigures(DiskFigures& figures, bool json);

} // namespace skua::blocks
