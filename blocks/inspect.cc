#include <fmt/format.h>
#include <cstdio>
#include <filesystem>
#include "blocks/store/disk.h"
#include "blocks/store/invariants.h"
#include "blocks/store/store.h"
#include "blocks/tools.h"
#include "core/base/config.h"

namespace skua::blocks {
namespace {

Task<Result<u64>> checkAll(Store& store, std::FILE* findings) {
    u64 bad = 0;
    BlockId after;
    for (;;) {
        CO_TRY(const auto part, co_await store.index().list(after, kMaxIdsPerMessage));
        for (const BlockInfo& b : part) {
            after = b.id;
            const auto good = co_await store.reader().verify(b.id);
            if (good && *good) continue;
            bad++;
            std::fputs(
                fmt::format("bad {}.{}.{} length={}\n", b.id.content.value, b.id.reservation.value, b.id.n, b.length).c_str(),
                findings);
        }
        if (part.size() < kMaxIdsPerMessage) co_return bad;
    }
}

// True: nothing is wrong.
Result<bool> printDisk(const InspectOptions& options) {
    const std::string& dir = options.dir;
    TRY(const Disk disk, Disk::openAny(dir));
    const DiskFormat& f = disk.info();
    u64 blocks = 0, bytes = 0, bad = 0, unsettled = 0;
    std::vector<std::string> wrong;
    std::FILE* const findings = options.json ? stderr : stdout;
    const bool used = f.service != BlockServiceId{} || std::filesystem::exists(dir + "/index/CURRENT");
    if (used) {
        TRY(const auto index, Index::open(dir, Index::For::kLooking));
        TRY(const auto journal, replayJournal(dir, *index));
        wrong = problems(*index, f.segment, journal ? journal->images : std::vector<JournalContents::Image>());
        if (!index->damage().empty()) wrong.push_back("rows of the index are lost: " + index->damage());
        Index::Loader count;
        count.segment = [](u32, const SegmentRow&) -> Result<> { return Ok{}; };
        count.block = [&](const BlockId& id, const BlockRow& row) -> Result<> {
            blocks++;
            bytes += row.length;
            bad += row.bad;
            if (options.list)
                fmt::print("{}.{}.{} length={} sum={:016x}{}\n", id.content.value, id.reservation.value, id.n, row.length,
                           row.sum, row.bad ? " bad" : "");
            return Ok{};
        };
        count.unsettled = [&](const BlockId&, u8) { unsettled++; };
        TRY_OK(index->load(count));
    }
    if (used && options.check) {
        auto ring = Ring::makeOrExit();
        Store store(*ring, dir, {.capacity = f.capacity, .segment = f.segment, .ahead = 0, .new_disk = false});
        TRY_OK(store.start());
        const auto found = runBlocking(*ring, checkAll(store, findings));
        runBlocking(*ring, store.stop());
        TRY(bad, found);
    }
    for (const auto& w : wrong) std::fprintf(findings, "wrong: %s\n", w.c_str());
    const char* format =
        options.json ? R"({{"cluster": "{}", "service": {}, "incarnation": {}, "capacity": {}, "blocks": {}, "bytes": {}, )"
                       R"("unsettled": {}, "bad": {}, "wrong": {}}})"
                     : "cluster={} service={} incarnation={} capacity={} blocks={} bytes={} unsettled={} bad={} wrong={}";
    std::puts(fmt::format(fmt::runtime(format), toHex(f.cluster.value), f.service.value, f.incarnation.value, f.capacity, blocks,
                          bytes, unsettled, bad, wrong.size())
                  .c_str());
    return bad == 0 && wrong.empty();
}

} // namespace

int inspect(const InspectOptions& options) {
    const auto sound = printDisk(options);
    if (!sound) std::fprintf(stderr, "%s\n", sound.error().message().c_str());
    return sound && *sound ? 0 : 1;
}

} // namespace skua::blocks
