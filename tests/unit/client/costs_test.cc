// Costs that must follow the work: each test counts requests, rows or bytes at two sizes. None looks at the time.
#include <fmt/format.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include "client/admin/check/fsck.h"
#include "client/admin/check/fsck_join.h"
#include "client/admin/shards.h"
#include "client/data/edit.h"
#include "core/data/generation.h"
#include "core/store/kv_rocksdb.h"
#include "core/store/row_buffer.h"
#include "shard/check/invariants.h"
#include "shard/content/block_search.h"
#include "shard/names/expiry.h"
#include "shard/repair/candidates.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

// Bytes that the shard answers while it folds a file that has one patched page in each of so many windows.
u64 answeredWhileFolding(u64 windows) {
    World w;
    Attributes file = w.put("/f", "").value();
    const auto edit = [&](client::Edit change) {
        change.inode = file.inode;
        change.known = file;
        file = w.run(client::editFile(w.client, std::move(change))).value();
    };
    client::Edit grow;
    grow.size = windows * shard::kPatchWindow;
    edit(grow);
    for (u64 window = 0; window < windows;) {
        client::Edit write;
        for (int i = 0; i < 20; i++) write.pieces.push_back({window++ * shard::kPatchWindow, Buffer::copyOf("patch")});
        edit(write);
    }
    const u64 before = w.transport.shard_bytes;
    w.pass(kMinute);
    const u64 answered = w.transport.shard_bytes - before;
    EXPECT_LE(w.run(w.client.metadata.contents.patched(file.content))->size(), 16u);
    EXPECT_LE(w.transport.asked["FoldContent"], windows / 16);
    client::FileReader reader(w.client, w.run(w.client.metadata.contents.open(file.inode)).value());
    for (u64 window = 0; window < windows; window += 7)
        EXPECT_EQ(w.run(reader.pieces(window * shard::kPatchWindow, 5))->front().view(), "patch");
    return answered;
}

TEST(Costs, FoldingAWindowDoesNotDependOnHowManyArePatched) {
    EXPECT_LT(answeredWhileFolding(8000), 15 * answeredWhileFolding(800));
}

// Tombstones that RocksDB steps over while a shard frees a removed file of so many spans.
u64 skippedWhileFreeing(u32 spans) {
    const std::string folder = fmt::format("{}/costs-{}", testing::TempDir(), ::getpid());
    u64 skipped = 0;
    {
        const auto kv = std::move(store::KvRocksdb::open(folder).value());
        store::RowBuffer rows(*kv);
        shard::Shard shard(net::Keys(ClusterId{1}, MacKey{1}));
        const raft::Time now{Wall{kDay}, Age{kDay}, true, kLevel};
        const ContentId content = ContentId::make(1, {0});
        store::Transaction first(rows);
        shard.format(first, now, wire::encode(shard::ShardConfig{{1}, {0}, 1, geometry::defaultPolicy(8)}));
        for (u32 i = 0; i < spans; i++) {
            SpanRecord hole;
            hole.offset = u64{i} * kPage;
            hole.hole_length = kPage;
            shard::SpanRows::put(first, {content, hole.offset}, hole);
        }
        shard::Expiries::put(first, {shard::Scale::kAge, 1, shard::ExpiryKind::kDyingContent, content.value, 0, ""}, {});
        EXPECT_TRUE(rows.write(first.writes()) && rows.flush());
        rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
        rocksdb::get_perf_context()->Reset();
        const std::string purge = net::encodeRequest(shard::Purge{256});
        while (shard::expiry::earliest(rows).due(now)) {
            store::Transaction step(rows);
            raft::Outcome outcome;
            shard.apply(step, now, {{}, {}, true, true, purge}, outcome);
            EXPECT_TRUE(rows.write(step.writes()) && rows.settle());
        }
        skipped = rocksdb::get_perf_context()->internal_delete_skipped_count;
        EXPECT_FALSE(shard::SpanRows::has(rows, {content, u64{spans - 1} * kPage}));
    }
    std::filesystem::remove_all(folder);
    return skipped;
}

TEST(Costs, FreeingAPieceDoesNotDependOnTheLengthOfTheFile) {
    const u64 few = skippedWhileFreeing(3000);
    ASSERT_GT(few, 0u) << "this RocksDB does not count";
    EXPECT_LT(skippedWhileFreeing(30'000), 15 * few);
}

class CountedScans final : public store::Reader {
public:
    explicit CountedScans(const store::Reader& base) : base_(base) {}
    std::optional<std::string_view> find(std::string_view key, std::string& room) const override { return base_.find(key, room); }
    void walk(std::string_view from, std::string_view to, const store::Visit& visit) const override {
        scans++;
        base_.walk(from, to, [&](std::string_view key, std::string_view value) { return ++rows > 0 && visit(key, value); });
    }
    mutable u64 scans = 0, rows = 0;

private:
    const store::Reader& base_;
};

TEST(Costs, AShardLooksForRepairsOnlyOnDisksThatAreAway) {
    std::vector<u64> scans;
    for (const u32 count : {20u, 2000u}) {
        store::KvMemory kv;
        store::Transaction rows(static_cast<const store::Reader&>(kv));
        registry::ClusterMap map;
        for (u32 id = 0; id <= count; id++) {
            shard::OnServices::put(rows, {{id}, {1}}, {1});
            const auto state = id == 5   ? registry::DiskState::kDead
                               : id == 6 ? registry::DiskState::kDraining
                                         : registry::DiskState::kUp;
            if (id != 0 && id != 9) map.disks.push_back({{id}, {1}, "", 1, state, {1}});
        }
        shard::Disks disks;
        disks.install(map);
        const CountedScans counted(rows);
        EXPECT_EQ(shard::awayServicesIn<shard::OnServices>(counted, disks), (std::vector<BlockServiceId>{{0}, {5}, {6}, {9}}));
        scans.push_back(counted.scans);
    }
    EXPECT_EQ(scans[0], scans[1]);
}

class LongFile {
public:
    explicit LongFile(u64 spans) : file_(*w_.put("/f", World::bytes(spans * 4 * kPage))) {}
    // Every `nth` of the blocks that the disk has.
    std::set<BlockId> blocks(u64 nth) {
        std::set<BlockId> some;
        u64 n = 0;
        shard::SpanRows::scan(rows(), shard::ContentPrefix{file_.content}, [&](const shard::SpanKey&, const SpanRecord& span) {
            for (const BlockRef& b : span.blocks)
                if (b.service == kDisk && !span.repeats && ++n % nth == 0) some.insert(b.id);
            return true;
        });
        return some;
    }
    std::set<BlockId> find(const std::set<BlockId>& wanted) {
        std::set<BlockId> found;
        const CountedScans counted(rows());
        shard::contents::findBlocks(counted, kDisk, file_.content, wanted,
                                    [&](const SpanRecord&, const BlockId& id) { EXPECT_TRUE(found.insert(id).second); });
        rows_read = counted.rows;
        return found;
    }
    void overwrite(u64 offset, u64 length) {
        client::Edit edit;
        edit.inode = file_.inode;
        edit.pieces.push_back({offset, Buffer::copyOf(World::bytes(length, 1))});
        EXPECT_TRUE(w_.run(client::editFile(w_.client, edit)));
    }
    u64 rows_read = 0;

private:
    static constexpr BlockServiceId kDisk{3};
    static Policy shortSpans() {
        Policy policy = geometry::defaultPolicy(8);
        policy.cell = kPage;
        policy.span = 4 * kPage;
        return policy;
    }
    store::Reader& rows() { return w_.cluster.rows(groupOf(file_.inode.shard())); }

    World w_{8, shortSpans()};
    const Attributes file_;
};

TEST(Costs, ConfirmingABlockDoesNotDependOnTheLengthOfItsFile) {
    std::vector<u64> rows;
    for (const u64 spans : {300u, 3000u}) {
        LongFile file(spans);
        const std::set<BlockId> some = file.blocks(file.blocks(1).size() / 5);
        ASSERT_EQ(some.size(), 5u);
        EXPECT_EQ(file.find(some), some);
        rows.push_back(file.rows_read);
    }
    EXPECT_LT(rows[1], 3 * rows[0]);
}

TEST(Costs, BlocksOfAnEditedLongFileAreFoundAndNoOthers) {
    LongFile file(500);
    std::set<BlockId> ever = file.blocks(1);
    for (const u64 page : {1501u, 300u, 900u}) file.overwrite(page * kPage, 100 * kPage);
    const std::set<BlockId> now = file.blocks(1);
    ever.insert(now.begin(), now.end());
    ASSERT_GT(ever.size(), now.size());
    EXPECT_EQ(file.find(ever), now);
    for (const BlockId& id : ever) ASSERT_EQ(file.find({id}).size(), now.count(id));
}

TEST(Costs, CheckingSmallFilesTakesNoScanForEachAndStillFindsStraySpans) {
    constexpr u64 kFiles = 1000, kStray = 700;
    store::KvMemory kv;
    store::Transaction rows(static_cast<const store::Reader&>(kv));
    for (u64 n = 1; n <= kFiles; n++) {
        shard::Inode file;
        file.mode = S_IFREG;
        file.content = ContentId::make(n, {0});
        file.generation = kFirstGeneration;
        shard::Inodes::put(rows, {InodeId::make(InodeType::kFile, n, {0})}, file);
    }
    SpanRecord hole;
    hole.hole_length = kPage;
    shard::SpanRows::put(rows, {ContentId::make(kStray, {0}), 0}, hole);
    const CountedScans counted(rows);
    const auto part = shard::invariants::checkPart(counted, {}, 2 * kFiles);
    ASSERT_TRUE(part);
    const std::vector<std::string>& problems = part->problems;
    const std::vector<std::string>& facts = part->facts;
    EXPECT_EQ(facts.size(), kFiles);
    ASSERT_EQ(problems.size(), 1u);
    EXPECT_NE(problems[0].find(std::to_string(InodeId::make(InodeType::kFile, kStray, {0}).value)), std::string::npos);
    EXPECT_LT(counted.scans, kFiles / 20);
}

TEST(Costs, WhatAClientHearsFromTheRegistryDoesNotDependOnTheNumberOfDisks) {
    std::vector<std::pair<u64, u64>> bytes; // while idle; for one change
    for (const u32 disks : {12u, 1200u}) {
        World w(disks);
        u64 before = w.transport.registry_bytes;
        w.pass(5 * kMinute);
        const u64 idle = w.transport.registry_bytes - before;
        before = w.transport.registry_bytes;
        w.transport.map.map->disks[3].state = registry::DiskState::kDraining;
        w.transport.map.disks[5].up = false;
        w.publishMap();
        bytes.emplace_back(idle, w.transport.registry_bytes - before);
        EXPECT_EQ(w.client.cluster.map(), *w.transport.map.map);
        EXPECT_FALSE(w.client.cluster.service({6})->up);
    }
    EXPECT_GT(bytes[0].first, 0u);
    EXPECT_EQ(bytes[0], bytes[1]);
}

TEST(Costs, ChangesOfAnotherHistoryAreNotLaidOverTheMap) {
    World w;
    w.transport.map.map->disks[2].capacity++; // under the version that the client has
    EXPECT_TRUE(w.run(w.client.cluster.refresh()));
    w.transport.map.map->disks[3].capacity++;
    w.publishMap();
    EXPECT_EQ(w.client.cluster.map(), *w.transport.map.map);
}

TEST(Costs, ARegistryOfAnEarlierReleaseIsAskedForEverything) {
    World w(8, geometry::defaultPolicy(8), 5);
    w.transport.unknown = {{kRegistryGroup, registry::GetChanges::kTag}, {kRegistryGroup, registry::GetShards::kTag}};
    w.transport.map.map->disks.pop_back();
    w.transport.map.disks[0].up = false;
    w.publishMap();
    EXPECT_EQ(w.client.cluster.map(), *w.transport.map.map);
    EXPECT_FALSE(w.client.cluster.service({1})->up);
    EXPECT_EQ(*w.run(client::inodesByShard(w.client.cluster, w.client.metadata.caller)), (std::vector<u64>{1, 0, 0, 0, 0}));
}

TEST(Costs, CountingInodesAsksNoShard) {
    for (const u16 shards : {u16{3}, u16{30}}) {
        World w(8, geometry::defaultPolicy(8), shards);
        EXPECT_EQ(w.run(client::inodesByShard(w.client.cluster, w.client.metadata.caller))->size(), shards);
        EXPECT_TRUE(w.transport.asked.empty());
    }
}

TEST(Costs, PlacingASpanLooksAtAsManyDisksInAnyLargeCluster) {
    for (const u32 count : {300u, 30'000u}) {
        std::vector<Candidate> all;
        for (u32 id = 1; id <= count; id++) all.push_back({{id}, std::to_string(id % 6), u64{1 + id % 2} << 40, true, 0, ""});
        const Placer placer(all);
        Random random(1);
        u64 looked = 0, on_large = 0;
        const Placer::PaceOf busy = [&](const Candidate&) { return looked++, Placer::Pace{kSecond, kSecond}; };
        for (int span = 0; span < 1000; span++) {
            std::set<std::string> domains;
            for (const std::size_t i : placer.place({6, kPage, "", {}, {}}, random, busy)) domains.insert(all[i].domain);
            ASSERT_EQ(domains.size(), 6u);
        }
        EXPECT_EQ(looked, 1000u * 6 * 4);
        for (int span = 0; span < 3000; span++) on_large += all[placer.place({1, kPage, "", {}, {}}, random, busy)[0]].free >> 41;
        EXPECT_NEAR(static_cast<double>(on_large), 2000, 100) << "disks with twice the room get twice the blocks";
    }
}

// A chain of directories with a file in each. One file has a link too many, and one directory is its own grandparent.
TEST(Costs, FsckKeepsAsManyFactsInMemoryForAnyNumberOfFiles) {
    constexpr std::size_t kInMemory = 500;
    for (const u64 count : {u64{300}, u64{3000}}) {
        admin::FsckJoin join(nullptr, kInMemory);
        const auto dir = [](u64 n) { return InodeId::make(InodeType::kDirectory, n, {0}).value; };
        for (u64 n = 0; n <= count; n++) {
            const u64 file = InodeId::make(InodeType::kFile, n, {0}).value, parent = n == count - 1 ? count : n - (n > 0);
            const int subdirectories = n == count - 2 ? 0 : 1;
            ASSERT_TRUE(join.take(fmt::format("inode {} {} 0 {} 0", dir(n), 2 + subdirectories, dir(parent))));
            ASSERT_TRUE(n == 0 || join.take(fmt::format("entry {} {}", dir(parent), dir(n))));
            ASSERT_TRUE(join.take(fmt::format("inode {} {} 0 0 0", file, n == 77 ? 2 : 1)));
            ASSERT_TRUE(join.take(fmt::format("entry {} {}", dir(n), file)));
            ASSERT_LE(join.inMemory(), kInMemory);
        }
        std::set<std::string> found;
        for (const auto& [key, _] : join.findings()) found.insert(key);
        EXPECT_TRUE(join.outcome());
        EXPECT_EQ(found, (std::set{fmt::format("links {} 1", InodeId::make(InodeType::kFile, 77, {0}).value),
                                   fmt::format("way {}", dir(count - 1)), fmt::format("way {}", dir(count))}));
    }
}

TEST(Costs, FsckSaysSoIfItCannotWriteItsTemporaryFile) {
    const std::string usual = testing::TempDir();
    ::setenv("TMPDIR", "/no/such/folder", 1);
    admin::FsckJoin join(nullptr, 2);
    for (int i = 1; i < 10; i++) EXPECT_TRUE(join.take(fmt::format("entry 1 {}", i)));
    (void)join.findings();
    ::setenv("TMPDIR", usual.c_str(), 1);
    ASSERT_FALSE(join.outcome());
    EXPECT_NE(join.outcome().error().detail.find("/no/such/folder"), std::string::npos);
}

TEST(Costs, FsckReadsShardsAtTheSameTime) {
    std::vector<u64> took; // in virtual time, in which each request takes as long
    for (const u16 shards : {u16{1}, u16{8}}) {
        World w(8, geometry::defaultPolicy(8), shards);
        const u64 began = w.clock.now().value;
        EXPECT_TRUE(w.run(admin::fsck(w.client))->problems.empty());
        took.push_back(w.clock.now().value - began);
    }
    EXPECT_EQ(took[0], took[1]);
}

TEST(AddingShards, IsRecommendedWhenShardsHoldTooManyFilesOnAverage) {
    EXPECT_EQ(admin::adviceOnShards(16, 16, 16 * admin::kInodesPerShard), "");
    EXPECT_EQ(admin::adviceOnShards(16, 16, 17 * admin::kInodesPerShard),
              "Each shard holds 53 million files and directories on average, and should hold at most 50 million. Run `skua admin "
              "add-shards 18`.");
    EXPECT_EQ(admin::adviceOnShards(16, 32, 17 * admin::kInodesPerShard), "The cluster is growing from 16 to 32 shards.");
    EXPECT_EQ(admin::shardsToAdd(4000, 4001 * admin::kInodesPerShard), 96);
    EXPECT_EQ(admin::adviceOnShards(kMostShards, kMostShards, ~u64{0}), "");
}

} // namespace
} // namespace skua::test
