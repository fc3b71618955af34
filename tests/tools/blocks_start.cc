// Measures the start of a block server that has many blocks: the time until all its disks serve, and its peak memory.
//
//   blocks_start DIR [BLOCKS [DISKS [large|mixed]]]      10000000, 12, large (all blocks have 4 MiB)
//
// The first run makes the disks in DIR: index rows (about 45 bytes for each block), and segment files that are all holes. Later
// runs with the same arguments use them again. Remove DIR afterwards.
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>
#include "blocks/store/disk_opener.h"
#include "core/base/log.h"
#include "tests/unit/support/many_blocks.h"

using namespace skua;
using namespace skua::blocks;

namespace {

const net::Keys kKeys(ClusterId{1}, MacKey{1, 2, 3});

void makeDisk(const std::string& dir, u64 count, bool mixed, u64 seed) {
    constexpr std::size_t kRowsTogether = 5000;
    CHECK(Disk::format(dir, kKeys.cluster(), 0));
    {
        auto disk = Disk::open(dir, kKeys.cluster());
        CHECK(disk);
        DiskFormat format = disk->info();
        format.segment = ManyBlocks::kSegmentBytes;
        CHECK(disk->write(format));
    }
    std::filesystem::create_directories(dir + "/segments");
    auto index = blocks::Index::open(dir);
    CHECK(index);
    ManyBlocks many(count, mixed, seed);
    std::set<u32> segments;
    std::vector<IndexChange> changes;
    for (u64 i = 0; i < count; i++) {
        const auto [id, row] = many.next();
        segments.insert(row.segment);
        changes.push_back({blockKey(kBlockTable, id), wire::encode(row)});
        if (changes.size() == kRowsTogether) CHECK((*index)->commit(std::exchange(changes, {})));
    }
    for (const u32 segment : segments) {
        const std::string path = fmt::format("{}/segments/{:06}", dir, segment);
        std::ofstream(path).close();
        std::filesystem::resize_file(path, ManyBlocks::kSegmentBytes);
        changes.push_back({segmentKey(segment), wire::encode(SegmentRow{classData(many.classOfSegment(segment)), false})});
    }
    CHECK((*index)->commit(changes));
}

Task<Result<>> openAll(Ring& ring, DiskOpener& opener, const Service& service, std::vector<std::string> dirs) {
    constexpr u64 kPatienceNs = 10 * kMinute;
    const u64 until = ring.now().value + kPatienceNs;
    CO_TRY_OK(co_await opener.start(dirs, false));
    while (service.disks().size() < dirs.size()) {
        if (ring.now().value > until) co_return Error(Code::Unavailable, "a disk has not opened");
        co_await sleepFor(ring, 10 * kMillisecond);
    }
    co_return Ok{};
}

[[noreturn]] void measure(const std::vector<std::string>& dirs) {
    auto ring = Ring::makeOrExit();
    const u64 began = ring->now().value;
    Service service(*ring, kKeys);
    StoreOptions options;
    options.only_disk = dirs.size() == 1;
    DiskOpener opener(*ring, service, kKeys.cluster(), options);
    CHECK(runBlocking(*ring, openAll(*ring, opener, service, dirs)));
    const double seconds = static_cast<double>(ring->now().value - began) / kSecond;
    u64 blocks = 0;
    for (const auto& disk : service.disks()) blocks += service.infoOf(*disk).blocks;
    rusage used{};
    ::getrusage(RUSAGE_SELF, &used);
    std::printf("%lu blocks on %zu disks: serving after %.1f s (%ld processor seconds), peak memory %ld MiB\n", blocks,
                dirs.size(), seconds, used.ru_utime.tv_sec + used.ru_stime.tv_sec, used.ru_maxrss >> 10);
    std::fflush(nullptr);
    runBlocking(*ring, service.leave(kMinute));
    std::_Exit(0);
}

} // namespace

int main(int argc, char** argv) {
    const u64 blocks = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 10'000'000;
    const u64 disks = argc > 3 ? std::strtoull(argv[3], nullptr, 10) : 12;
    const std::string shape = argc > 4 ? argv[4] : "large";
    if (argc < 2 || disks == 0 || (shape != "large" && shape != "mixed"))
        return std::fprintf(stderr, "blocks_start DIR [BLOCKS [DISKS [large|mixed]]]\n"), 2;
    log::setLevel(log::Level::kError);
    std::vector<std::string> dirs;
    for (u64 i = 0; i < disks; i++) {
        dirs.push_back(fmt::format("{}/{}-{}-of-{}-{}", argv[1], shape, blocks, disks, i));
        if (std::filesystem::exists(dirs.back())) continue;
        if (::fork() == 0) { // so that its memory does not count
            makeDisk(dirs.back(), blocks / disks + (i < blocks % disks ? 1 : 0), shape == "mixed", i + 1);
            std::_Exit(0);
        }
        if (int status = 0; ::wait(&status) < 0 || status != 0) return 1;
    }
    measure(dirs);
}
