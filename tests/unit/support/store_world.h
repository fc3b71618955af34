// A block store on a folder of its own, for tests: blocks whose bytes follow from their number.
#pragma once

#include <gtest/gtest.h>
#include <stdlib.h>
#include <cstring>
#include <filesystem>
#include "blocks/store/disk.h"
#include "blocks/store/store.h"
#include "core/base/log.h"
#include "core/base/random.h"

namespace skua::blocks {

inline constexpr ClusterId kCluster{0x1234};
inline constexpr u64 kCapacity = 160u << 20;

class Folder {
public:
    Folder() {
        char name[] = "/tmp/skua-store-XXXXXX";
        path = mkdtemp(name);
        log::setLevel(log::Level::kError);
    }
    ~Folder() { std::filesystem::remove_all(path); }
    std::string path;
};

inline BlockId blockId(u32 n) { return {ContentId::make(5, ShardId{1}), ReservationId{7}, n}; }

// The bytes of block n: what a test expects again.
inline Buffer bytesOf(u32 n, u32 length) {
    Buffer b = Buffer::allocate(length);
    Random rng(n);
    for (u32 i = 0; i < length; i += 8) {
        const u64 word = rng.next();
        std::memcpy(b.data() + i, &word, 8);
    }
    return b;
}
inline std::vector<u64> sumsOf(const BlockId& id, const Buffer& data, u32 from, u32 length) {
    std::vector<u64> sums(length / kPage);
    makePageSums(id, from / kPage, data.data() + from, sums);
    return sums;
}
inline u64 sumOf(const BlockId& id, const Buffer& data) {
    return blockSum(id, sumsOf(id, data, 0, static_cast<u32>(data.size())));
}

// A block of several pieces does not travel in the journal. It has 2 pages to 2 MiB.
inline Task<Result<Stored>> writeInHalves(Store& store, u32 n, u32 length) {
    const BlockId id = blockId(n);
    const Buffer data = bytesOf(n, length);
    CO_TRY_OK(co_await store.writer().open(id, length, 1));
    const u32 half = length / kPage / 2 * kPage;
    for (const u32 at : {0u, half}) {
        const u32 some = at == 0 ? half : length - half;
        CO_TRY_OK(co_await store.writer().piece(id, at, data.slice(at, some), sumsOf(id, data, at, some)));
    }
    co_return co_await store.writer().finish(id, length, sumOf(id, data));
}

// A store on a ring of its own; calls block.
struct World {
    explicit World(const std::string& dir, u64 ahead = 0, u64 capacity = kCapacity, bool must_start = true, u32 format = kFormat)
        : ring(Ring::makeOrExit()) {
        StoreOptions o;
        o.capacity = capacity;
        o.segment = segmentBytesFor(capacity);
        o.format = format;
        o.ahead = ahead;
        o.only_disk = false;
        o.open_segments = 2; // so that files are closed and opened again all the time
        o.quiet_ns = 50 * kMillisecond;
        o.compact_ns = 100 * kMillisecond;
        o.new_disk = !std::filesystem::exists(dir + "/index");
        store = std::make_unique<Store>(*ring, dir, o);
        const auto begun = store->start();
        started = begun.has_value();
        if (!started) trouble = begun.error().message();
        EXPECT_TRUE(started || !must_start) << trouble;
    }
    ~World() { runBlocking(*ring, store->stop()); }

    Result<Stored> write(u32 n, u32 length) {
        const BlockId id = blockId(n);
        const Buffer data = bytesOf(n, length);
        auto opened = runBlocking(*ring, store->writer().open(id, length, 1));
        if (!opened) return opened.error();
        for (u32 at = 0; !*opened && at < length; at += kMaxPiece) {
            const u32 some = std::min(kMaxPiece, length - at);
            auto r = runBlocking(*ring, store->writer().piece(id, at, data.slice(at, some), sumsOf(id, data, at, some)));
            if (!r) return r.error();
        }
        return runBlocking(*ring, store->writer().finish(id, length, sumOf(id, data)));
    }
    // Empty: it reads back as written. Else why not.
    std::string check(u32 n, u32 length) {
        const BlockId id = blockId(n);
        const Buffer data = bytesOf(n, length);
        for (u32 at = 0; at < length; at += kMaxPiece) {
            const u32 some = std::min(kMaxPiece, length - at);
            auto r = runBlocking(*ring, store->reader().read(id, at, some));
            if (!r) return r.error().message();
            if (firstBadPage(id, at / kPage, r->data.data(), r->sums) != r->sums.size()) return "sums do not fit the bytes";
            if (std::memcmp(r->data.data(), data.data() + at, some) != 0) return "other bytes";
        }
        return "";
    }
    DiskInfo info() {
        DiskInfo i;
        store->fillInfo(i);
        return i;
    }

    std::unique_ptr<Ring> ring;
    std::unique_ptr<Store> store;
    bool started = false;
    std::string trouble; // why it did not start
};

} // namespace skua::blocks
