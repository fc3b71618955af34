#include <fmt/format.h>
#include <cstdio>
#include <filesystem>
#include "blocks/store/disk.h"
#include "blocks/store/invariants.h"
#include "blocks/store/store.h"
#include "blocks/tools.h"
#include "core/base/config.h"
#include "core/base/log.h"

namespace skua::blocks {
namespace {

int fail(const Error& e) {
    std::fprintf(stderr, "%s\n", e.message().c_str());
    return 1;
}

Task<Result<u64>> checkAll(Store& store) {
    u64 bad = 0;
    BlockId after;
    for (;;) {
        CO_TRY(const auto part, co_await store.index().list(after, kMaxIdsPerMessage));
        for (const BlockInfo& b : part) {
            after = b.id;
            const auto good = co_await store.reader().verify(b.id);
            if (good && *good) continue;
            bad++;
            std::puts(
                fmt::format("bad {}.{}.{} length={}", b.id.content.value, b.id.reservation.value, b.id.n, b.length).c_str());
        }
        if (part.size() < kMaxIdsPerMessage) co_return bad;
    }
}

} // namespace

int inspect(const std::string& dir, bool list, bool check, bool json) {
    auto disk = Disk::openAny(dir);
    if (!disk) return fail(disk.error());
    const DiskFormat& f = disk->info();
    u64 blocks = 0, bytes = 0, bad = 0, unsettled = 0;
    std::vector<std::string> wrong;
    const bool used = f.service != BlockServiceId{} || std::filesystem::exists(dir + "/index/CURRENT");
    if (used) {
        auto index = Index::open(dir, Index::For::kLooking);
        if (!index) return fail(index.error());
        const auto journal = replayJournal(dir, **index);
        if (!journal) return fail(journal.error());
        wrong = problems(**index, f.segment, *journal ? (*journal)->images : std::vector<JournalContents::Image>());
        if (!(*index)->damage().empty()) wrong.push_back("rows of the index are lost: " + (*index)->damage());
        Index::Loader count;
        count.segment = [](u32, const SegmentRow&) -> Result<> { return Ok{}; };
        count.block = [&](const BlockId& id, const BlockRow& row) -> Result<> {
            blocks++;
            bytes += row.length;
            bad += row.bad;
            if (list)
                fmt::print("{}.{}.{} length={} sum={:016x}{}\n", id.content.value, id.reservation.value, id.n, row.length,
                           row.sum, row.bad ? " bad" : "");
            return Ok{};
        };
        count.unsettled = [&](const BlockId&, u8) { unsettled++; };
        if (const auto counted = (*index)->load(count); !counted) return fail(counted.error());
    }
    if (used && check) {
        auto ring = Ring::makeOrExit();
        Store store(*ring, dir, {.capacity = f.capacity, .segment = f.segment, .ahead = 0, .new_disk = false});
        if (const auto started = store.start(); !started) return fail(started.error());
        const auto found = runBlocking(*ring, checkAll(store));
        runBlocking(*ring, store.stop());
        if (!found) return fail(found.error());
        bad = *found;
    }
    for (const auto& w : wrong) std::printf("wrong: %s\n", w.c_str());
    const char* format =
        json ? R"({{"cluster": "{}", "service": {}, "incarnation": {}, "capacity": {}, "blocks": {}, "bytes": {}, )"
               R"("unsettled": {}, "bad": {}, "wrong": {}}})"
             : "cluster={} service={} incarnation={} capacity={} blocks={} bytes={} unsettled={} bad={} wrong={}";
    std::puts(fmt::format(fmt::runtime(format), toHex(f.cluster.value), f.service.value, f.incarnation.value, f.capacity, blocks,
                          bytes, unsettled, bad, wrong.size())
                  .c_str());
    return bad || !wrong.empty() ? 1 : 0;
}

} // namespace skua::blocks
