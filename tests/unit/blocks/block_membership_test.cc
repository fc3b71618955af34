// A block service's part in a cluster, against a registry and a shard that are played by the test.
#include "blocks/work/workers.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <future>
#include "core/base/log.h"
#include "core/cluster/host_messages.h"
#include "core/data/receipt.h"
#include "shard/messages.h"
#include "tests/unit/support/block_service.h"

namespace skua::blocks {
namespace {

constexpr BlockServiceId kDisk{42};

BlockId blockId(u32 n) { return {ContentId::make(5, ShardId{0}), ReservationId{7}, n}; }

// Answers what it is asked, as a registry and one shard.
class FakeCluster final : public net::Transport {
public:
    explicit FakeCluster(Clock& clock) : clock_(clock) {}
    Task<Result<net::Message>> call(net::Address to, net::Message message, u64) override {
        Sleep turn(clock_, kMillisecond);
        co_await turn;
        if (away) co_return Error(Code::Unavailable, "away: " + to.text);
        if (message.kind == net::Kind::kBlocks) co_return read(to, message.body);
        net::GroupRequest request;
        CHECK(wire::decode(message.body, request));
        net::GroupReply reply;
        reply.age = Age{1};
        if (request.group == kRegistryGroup) {
            registry::Request r;
            CHECK(wire::decode(request.body.value, r));
            std::visit([&](auto& op) { reply.body.value = registryAnswers(op, reply.error); }, r);
        } else {
            shard::Request r;
            CHECK(shard::decodeRequest(request.body.value, r));
            if (const auto* ask = std::get_if<shard::ServiceContents>(&r); ask && contents_ns.contains(ask->service))
                co_await sleepFor(clock_, contents_ns[ask->service]);
            std::visit([&](auto& op) { reply.body.value = shardAnswers(op, reply.error); }, r);
        }
        net::Message out;
        out.kind = net::Kind::kGroup;
        out.body = wire::encode(reply);
        co_return out;
    }

    bool away = false, forget = false;
    u16 shards = 1;
    std::optional<registry::Work> work;
    u64 shard_requests = 0;
    u32 registrations = 0, disk_registrations = 0, beats = 0;
    std::size_t beating = 0; // disks in the last one
    u64 refused = 0;         // the uuid of a disk
    std::vector<BlockId> garbage, done, referenced, dead, asked, bad;
    SpanRecord span;                           // the shard's only one
    std::map<BlockServiceId, u64> contents_ns; // how long it takes to list the contents of a disk
    Incarnation incarnation{3};
    registry::DiskState state = registry::DiskState::kUp;
    u64 version = 1;
    registry::DiskHint hint;

    // What another block service has, and what this one is to repair of it.
    Buffer elsewhere;
    BlockId elsewhere_id;
    std::optional<shard::Repair> repair, move;
    std::vector<registry::DiskHint> hints; // how full the disks are
    std::optional<shard::ReplaceBlock> replaced;
    std::vector<BlockRef> abandoned;
    Error refusal; // of ReplaceBlock

private:
    Result<net::Message> read(const net::Address& to, const std::string& body) {
        Request request;
        CHECK(wire::decode(body, request));
        const auto* wanted = std::get_if<ReadBlock>(&request);
        if (to.text != "x:1" || !wanted || wanted->id != elsewhere_id) return Error(Code::NotFound);
        ReadBlock::Reply reply;
        reply.sums.resize(wanted->length / kPage);
        makePageSums(wanted->id, wanted->offset / kPage, elsewhere.data() + wanted->offset, reply.sums);
        return net::Message{net::Kind::kBlocks, wire::encode(reply), elsewhere.slice(wanted->offset, wanted->length)};
    }
    BlockServiceId numberOf(u64 uuid) {
        const auto known = numbers_.try_emplace(uuid, kDisk.value + static_cast<u32>(numbers_.size())).first;
        return BlockServiceId{known->second};
    }
    std::map<u64, u32> numbers_;
    template <class R>
    std::string registryAnswers(const R& op, Error& error) {
        if constexpr (std::is_same_v<R, registry::Register>) {
            registrations++;
            forget = false;
            return wire::encode(registry::Register::Reply{ServerId{9}, Incarnation{1}, {1, version}});
        } else if constexpr (std::is_same_v<R, registry::RegisterDisk>) {
            disk_registrations++;
            if (op.uuid == refused) {
                error = Error(Code::NotPermitted, "disk 42 was removed; format it anew");
                return "";
            }
            return wire::encode(registry::RegisterDisk::Reply{numberOf(op.uuid), incarnation, state});
        } else if constexpr (std::is_same_v<R, registry::Heartbeat>) {
            beats++;
            if (forget) {
                error = Error(Code::NotFound);
                return "";
            }
            if (!op.disks.empty()) hint = op.disks[0];
            beating = op.disks.size();
            return wire::encode(registry::Heartbeat::Reply{{1, version}, work});
        } else if constexpr (std::is_same_v<R, registry::GetChanges>) {
            registry::GetMap::Reply whole;
            CHECK(wire::decode(registryAnswers(registry::GetMap{}, error), whole));
            registry::GetChanges::Reply reply;
            reply.map = whole.map;
            reply.all_disks = true;
            reply.disks = whole.disks;
            return wire::encode(reply);
        } else if constexpr (std::is_same_v<R, registry::GetMap>) {
            registry::GetMap::Reply reply;
            registry::ClusterMap map;
            map.version = {1, version};
            map.shards = shards;
            map.local = true;
            map.servers.push_back({ServerId{1}, "shard-0", registry::ServerRole::kShard, {"s:1"}, "a", {}, 0, {}});
            for (u16 s = 0; s < shards; s++) map.groups.push_back({groupOf(ShardId{s}), {{ServerId{1}, 0}}, {}, true, 0, {}});
            map.disks.push_back({kDisk, ServerId{9}, "", 160u << 20, state, incarnation});
            map.servers.push_back({ServerId{60}, "blocks-1", registry::ServerRole::kBlocks, {"x:1"}, "b", {}, 0, {}});
            map.disks.push_back({BlockServiceId{50}, ServerId{60}, "", 160u << 20, {}, {}});
            reply.map = map;
            reply.disks = hints;
            return wire::encode(reply);
        } else {
            return wire::encode(typename R::Reply{});
        }
    }
    template <class R>
    std::string shardAnswers(const R& op, Error& error) {
        shard_requests++;
        if constexpr (std::is_same_v<R, shard::FindGarbage>) {
            return wire::encode(shard::FindGarbage::Reply{garbage.empty() ? std::vector<BlockServiceId>() : op.disks});
        } else if constexpr (std::is_same_v<R, shard::TakeGarbage>) {
            return wire::encode(shard::TakeGarbage::Reply{garbage});
        } else if constexpr (std::is_same_v<R, shard::DoneGarbage>) {
            done = op.blocks;
            if (op.service == kDisk) garbage.clear(); // A second disk gets the same list, and may be done with it first.
            return wire::encode(Done{});
        } else if constexpr (std::is_same_v<R, shard::Fate>) {
            shard::Fate::Reply reply;
            for (const BlockId& b : op.blocks) {
                asked.push_back(b);
                const bool is_dead = std::find(dead.begin(), dead.end(), b) != dead.end();
                const bool is_there = std::find(referenced.begin(), referenced.end(), b) != referenced.end();
                reply.fates.push_back(is_dead    ? shard::FateOf::kDead
                                      : is_there ? shard::FateOf::kReferenced
                                                 : shard::FateOf::kKeep);
            }
            return wire::encode(reply);
        } else if constexpr (std::is_same_v<R, shard::ServiceContents>) {
            shard::ServiceContents::Reply reply;
            if (!span.blocks.empty() && op.after == ContentId{}) reply.contents = {span.blocks[0].id.content};
            reply.end = true;
            return wire::encode(reply);
        } else if constexpr (std::is_same_v<R, shard::Spans>) {
            return wire::encode(shard::Spans::Reply{{span}, false, {}});
        } else if constexpr (std::is_same_v<R, shard::TakeRepairs>) {
            shard::TakeRepairs::Reply reply;
            if (repair && !op.takers.empty()) reply.repairs.push_back(*repair);
            repair.reset();
            return wire::encode(reply);
        } else if constexpr (std::is_same_v<R, shard::TakeMoves>) {
            shard::TakeMoves::Reply reply;
            for (const shard::MoveTaker& taker : op.takers)
                if (move && taker.from.size() == 1 && taker.from[0].service == BlockServiceId{50}) reply.moves.push_back(*move);
            if (!reply.moves.empty()) move.reset();
            return wire::encode(reply);
        } else if constexpr (std::is_same_v<R, shard::ReserveIds>) {
            return wire::encode(shard::ReserveIds::Reply{ReservationId{70}, 1, op.count, {}});
        } else if constexpr (std::is_same_v<R, shard::ReplaceBlock>) {
            replaced = op;
            error = refusal;
            return wire::encode(Done{});
        } else if constexpr (std::is_same_v<R, shard::AbandonBlocks>) {
            abandoned = op.blocks;
            return wire::encode(Done{});
        } else if constexpr (std::is_same_v<R, shard::ReportBad>) {
            bad = op.blocks;
            return wire::encode(Done{});
        } else {
            return wire::encode(typename R::Reply{});
        }
    }
    Clock& clock_;
};

class MembershipTest : public testing::Test {
protected:
    MembershipTest() : ring(Ring::makeOrExit()), keys(ClusterId{1}, MacKey{1}), service(*ring, keys), cluster(*ring) {
        log::setLevel(log::Level::kError);
        char name[] = "/tmp/skua-member-XXXXXX";
        dir = mkdtemp(name);
        EXPECT_TRUE(Disk::format(dir, keys.cluster(), 160u << 20));
        addDisk(service, dir);
    }
    void addDisk(Service& to, const std::string& folder, bool only = true) {
        auto disk = Disk::open(folder, keys.cluster());
        ASSERT_TRUE(disk);
        StoreOptions options;
        options.silent_ns = 3 * kSecond;
        options.ahead = 0;
        options.only_disk = only;
        options.stall_ns = kSecond;
        EXPECT_TRUE(serveDisk(to, std::move(*disk), options));
    }
    ~MembershipTest() override {
        if (member) member->stop();
        runBlocking(*ring, service.stop());
        while (ring->roots() > 0) turn();
        std::filesystem::remove_all(dir);
    }
    void join(u64 unclaimed_ns = 0, u64 scrub_ns = 0) {
        WorkOptions o;
        o.unclaimed_ns = unclaimed_ns;
        o.name = "blocks-0";
        o.registry = {"r:1"};
        o.address = {"me:1"};
        o.scrub_ns = scrub_ns;
        o.recheck_ns = 100 * kMillisecond;
        o.save_scrub_ns = 50 * kMillisecond;
        o.sweep_ns = o.garbage_ns = 20 * kMillisecond;
        o.first_ask_ns = 0;
        o.ask_again_ns = kMillisecond;
        member = std::make_unique<Workers>(*ring, cluster, service, o);
        member->start();
    }
    void turn() { runBlocking(*ring, sleepFor(*ring, 5 * kMillisecond)); }
    template <class F>
    bool soon(F f) {
        for (int i = 0; i < 1000 && !f(); i++) turn();
        return f();
    }
    // A span of three copies: one is on another service, one was lost, one was left out.
    shard::Repair lostCopy() {
        cluster.elsewhere = Buffer::allocate(2 * kPage);
        std::memset(cluster.elsewhere.data(), 7, 2 * kPage);
        cluster.elsewhere_id = blockId(1);
        std::vector<u64> sums(2);
        makePageSums(blockId(1), 0, cluster.elsewhere.data(), sums);
        const u64 sum = blockSum(blockId(1), sums);
        shard::Repair r;
        r.content = blockId(1).content;
        r.span.length = 2 * kPage;
        r.span.geometry = {1, 2, kPage};
        r.span.blocks = {{blockId(1), {50}, sum, false}, {blockId(2), {51}, sum, false}, {{}, {}, sum, false}};
        r.index = 1;
        r.to = kDisk;
        return r;
    }
    Served& disk() { return *service.disks()[0]; }
    bool write(u32 n) { return write(n, *disk().store, kPage); }
    bool write(u32 n, Store& store, u32 length) { return write(blockId(n), store, length); }
    bool write(BlockId id, Store& store, u32 length) {
        Buffer data = Buffer::allocate(length);
        std::memset(data.data(), 1, length);
        std::vector<u64> sums(length / kPage);
        makePageSums(id, 0, data.data(), sums);
        const u64 sum = blockSum(id, sums);
        return runBlocking(*ring, store.writer().write(id, sum, data, sums, 1)).has_value();
    }

    std::unique_ptr<Ring> ring;
    const net::Keys keys;
    Service service;
    FakeCluster cluster;
    std::string dir;
    std::unique_ptr<Workers> member;
};

TEST_F(MembershipTest, ANewDiskGetsItsNumberAndKeepsIt) {
    join();
    ASSERT_TRUE(soon([&] { return disk().disk.info().service == kDisk; }));
    EXPECT_EQ(disk().disk.info().incarnation, Incarnation{3});
    ASSERT_TRUE(soon([&] { return cluster.beats > 0 && cluster.hint.id == kDisk; }));
    EXPECT_GT(cluster.hint.free, 0u);
}

TEST_F(MembershipTest, RegistersAgainWhenTheRegistryHasForgottenIt) {
    join();
    ASSERT_TRUE(soon([&] { return cluster.beats > 0; }));
    cluster.forget = true;
    ASSERT_TRUE(soon([&] { return cluster.registrations == 2; }));
}

TEST_F(MembershipTest, ErasesWhatAShardCallsGarbageAndSaysSo) {
    join();
    ASSERT_TRUE(write(1) && write(2));
    cluster.garbage = {blockId(1), blockId(77)};
    ASSERT_TRUE(soon([&] { return !cluster.done.empty(); }));
    EXPECT_EQ(cluster.done, (std::vector<BlockId>{blockId(1), blockId(77)}));
    EXPECT_EQ(disk().store->catalog().find(blockId(1)), std::nullopt);
    EXPECT_NE(disk().store->catalog().find(blockId(2)), std::nullopt);
}

TEST_F(MembershipTest, AsksOnlyTheShardsThatHaveWorkHoweverManyThereAre) {
    cluster.work.emplace();
    service.setTransport(cluster);
    join();
    for (const u16 shards : {u16{8}, u16{800}}) {
        cluster.shards = shards;
        cluster.version++;
        const u32 beats = cluster.beats;
        ASSERT_TRUE(soon([&] { return cluster.beats > beats + 1; }));
        EXPECT_EQ(cluster.shard_requests, 0u) << shards << " shards";
    }
    cluster.garbage = {blockId(77)};
    cluster.repair = lostCopy();
    cluster.work = {{ShardId{0}}, {ShardId{0}}};
    ASSERT_TRUE(soon([&] { return !cluster.done.empty() && cluster.replaced; }));
}

TEST_F(MembershipTest, KeepsABlockThatAShardListsAsGarbageWithoutOwningIt) {
    const BlockId foreign{ContentId::make(5, ShardId{1}), ReservationId{7}, 1};
    ASSERT_TRUE(write(1) && write(foreign, *disk().store, kPage));
    cluster.garbage = {foreign, blockId(1)};
    join();
    ASSERT_TRUE(soon([&] { return !cluster.done.empty(); }));
    EXPECT_EQ(cluster.done, (std::vector<BlockId>{foreign, blockId(1)}));
    EXPECT_NE(disk().store->catalog().find(foreign), std::nullopt);
    EXPECT_EQ(disk().store->catalog().find(blockId(1)), std::nullopt);
}

TEST_F(MembershipTest, SweepsTheDeadKeepsTheReferencedAndAsksAgainAboutTheRest) {
    ASSERT_TRUE(write(1) && write(2) && write(3));
    cluster.dead = {blockId(1)};
    cluster.referenced = {blockId(2)};
    join();
    ASSERT_TRUE(soon([&] { return disk().store->catalog().find(blockId(1)) == std::nullopt; }));
    EXPECT_NE(disk().store->catalog().find(blockId(2)), std::nullopt);
    EXPECT_NE(disk().store->catalog().find(blockId(3)), std::nullopt);
    ASSERT_TRUE(soon([&] {
        DiskInfo info;
        disk().store->fillInfo(info);
        return info.unsettled == 1;
    }));
}

TEST_F(MembershipTest, ARegistryThatWasRestoredMakesItAskAgainAboutBlocksThatWereReferenced) {
    ASSERT_TRUE(write(1) && write(2));
    cluster.referenced = {blockId(1), blockId(2)};
    join();
    const auto unsettled = [&] {
        DiskInfo info;
        disk().store->fillInfo(info);
        return info.unsettled;
    };
    ASSERT_TRUE(soon([&] { return unsettled() == 0; }));
    cluster.referenced = {blockId(1)};
    cluster.dead = {blockId(2)}; // its file was made after the backup
    cluster.incarnation = Incarnation{1000};
    cluster.forget = true;
    ASSERT_TRUE(soon([&] { return disk().store->catalog().find(blockId(2)) == std::nullopt; }));
    EXPECT_NE(disk().store->catalog().find(blockId(1)), std::nullopt);
    ASSERT_TRUE(soon([&] { return unsettled() == 0; }));
}

TEST_F(MembershipTest, WhatAWriterThatIsAwayHasStoredStaysForAWhile) {
    ASSERT_TRUE(write(1) && write(2));
    cluster.dead = {blockId(1), blockId(2)};
    const u64 begun = ring->now().value;
    join(600 * kMillisecond);
    ASSERT_TRUE(soon([&] { return cluster.asked.size() >= 6; }));
    // Its writer is back, and reads it.
    const bool early = ring->now().value < begun + 500 * kMillisecond;
    if (early) { EXPECT_NE(disk().store->catalog().find(blockId(1)), std::nullopt); }
    ASSERT_TRUE(soon([&] {
        return disk().store->catalog().find(blockId(1)) == std::nullopt &&
               disk().store->catalog().find(blockId(2)) == std::nullopt;
    }));
    EXPECT_GE(ring->now().value, begun + 600 * kMillisecond);
}

TEST_F(MembershipTest, ADiskWhoseFolderIsGoneTakesNoBlocksUntilItIsBack) {
    join();
    ASSERT_TRUE(soon([&] { return disk().takesBlocks(); }));
    std::filesystem::rename(dir, dir + "-away");
    EXPECT_TRUE(soon([&] { return !disk().store->health().present() && !disk().takesBlocks(); }));
    std::filesystem::rename(dir + "-away", dir);
    EXPECT_TRUE(soon([&] { return disk().takesBlocks(); }));
}

// As one that has died while the file system on it still answers from memory: others must get its blocks.
TEST_F(MembershipTest, ADiskThatCannotBeReadCountsAsMissingAfterAWhile) {
    join();
    ASSERT_TRUE(soon([&] { return disk().takesBlocks(); }));
    std::filesystem::rename(dir + "/FORMAT", dir + "/FORMAT.away");
    std::filesystem::create_directory(dir + "/FORMAT"); // is there, and cannot be read
    EXPECT_TRUE(soon([&] { return !disk().store->health().present() && !disk().takesBlocks(); }));
    std::filesystem::remove(dir + "/FORMAT");
    std::filesystem::rename(dir + "/FORMAT.away", dir + "/FORMAT");
    EXPECT_TRUE(soon([&] { return disk().takesBlocks(); }));
}

TEST_F(MembershipTest, ADiskThatAppearedElsewhereIsFencedOffWriting) {
    join();
    ASSERT_TRUE(soon([&] { return disk().disk.info().service == kDisk && cluster.beats > 0; }));
    EXPECT_TRUE(disk().takesBlocks());
    cluster.incarnation = Incarnation{4};
    cluster.version = 2;
    ASSERT_TRUE(soon([&] { return disk().fenced; }));
    EXPECT_FALSE(disk().takesBlocks());
}

TEST_F(MembershipTest, ADrainingDiskTakesNoBlocksAndADeadOneThatIsUpAgainDoes) {
    join();
    ASSERT_TRUE(soon([&] { return disk().disk.info().service == kDisk && cluster.beats > 0; }));
    cluster.state = registry::DiskState::kDraining;
    cluster.version = 2;
    ASSERT_TRUE(soon([&] { return !disk().takesBlocks(); }));
    cluster.state = registry::DiskState::kUp;
    cluster.version = 3;
    ASSERT_TRUE(soon([&] { return disk().takesBlocks(); }));
}

TEST_F(MembershipTest, TheOtherDisksServeWhenOneIsRefused) {
    const std::string second = dir + "-second";
    ASSERT_TRUE(Disk::format(second, keys.cluster(), 160u << 20));
    addDisk(service, second);
    cluster.refused = service.disks()[1]->disk.info().uuid;
    join();
    ASSERT_TRUE(soon([&] { return cluster.beats >= 3; }));
    EXPECT_TRUE(disk().takesBlocks());
    EXPECT_FALSE(service.disks()[1]->takesBlocks());
    EXPECT_EQ(cluster.beating, 1u);
    EXPECT_EQ(cluster.registrations, 1u);
    EXPECT_EQ(cluster.disk_registrations, 2u);
    ASSERT_EQ(service.troubles().size(), 1u);
    EXPECT_NE(service.troubles()[0].find(second), std::string::npos);
    EXPECT_NE(service.troubles()[0].find("was removed"), std::string::npos);
    std::filesystem::remove_all(second);
}

// Holds one of a disk's threads, as a call does that hangs in the kernel.
Task<> hang(Store& store, std::shared_future<void> until) {
    auto job = store.io().run(Access::kWrite, [&] {
        until.wait();
        return Ok{};
    });
    (void)co_await std::move(job);
}

TEST_F(MembershipTest, ADiskThatHangsDelaysNoHeartbeatAndNoErasureOfAnother) {
    const std::string second = dir + "-second";
    ASSERT_TRUE(Disk::format(second, keys.cluster(), 160u << 20));
    join();
    addDisk(service, second, false);
    Served& hanging = *service.disks()[1];
    ASSERT_TRUE(write(1) && write(2) && write(3) && write(1, *hanging.store, kPage) && write(3, *hanging.store, kPage));
    ASSERT_TRUE(soon([&] { return cluster.beating == 2; }));

    std::promise<void> release;
    const std::shared_future<void> released = release.get_future();
    for (int i = 0; i < 8; i++) ring->spawn(hang(*hanging.store, released));
    cluster.incarnation = Incarnation{1000}; // both disks have to write their FORMAT
    cluster.forget = true;
    EXPECT_TRUE(soon([&] { return disk().disk.info().incarnation == Incarnation{1000}; }));
    for (const u32 n : {1u, 2u}) {
        cluster.garbage = {blockId(n)};
        EXPECT_TRUE(soon([&] { return cluster.garbage.empty(); })) << n;
        EXPECT_EQ(disk().store->catalog().find(blockId(n)), std::nullopt) << n;
    }
    cluster.dead = {blockId(3)};
    EXPECT_TRUE(soon([&] { return disk().store->catalog().find(blockId(3)) == std::nullopt; }));
    const u32 beats = cluster.beats;
    EXPECT_TRUE(soon([&] { return cluster.beats > beats && !hanging.store->health().present(); }));
    EXPECT_TRUE(disk().takesBlocks());
    release.set_value();
    EXPECT_TRUE(soon([&] { return hanging.takesBlocks() && hanging.disk.info().incarnation == Incarnation{1000}; }));
    std::filesystem::remove_all(second);
}

TEST_F(MembershipTest, WritesTheBlocksAgainThatASpanMisses) {
    service.setTransport(cluster);
    join();
    ASSERT_TRUE(soon([&] { return disk().takesBlocks(); }));
    cluster.repair = lostCopy();
    ASSERT_TRUE(soon([&] { return cluster.replaced.has_value(); }));
    const shard::ReplaceBlock& r = *cluster.replaced;
    EXPECT_EQ(r.old_id, blockId(2));
    EXPECT_EQ(r.index, 1);
    EXPECT_EQ(r.block.service, kDisk);
    EXPECT_EQ(r.block.id.reservation, ReservationId{70});
    EXPECT_TRUE(
        receiptHolds(keys.receiptKey(kDisk), {kDisk, r.proof.incarnation, r.block.id, 2 * kPage, r.block.sum, r.proof.mac}));
    ASSERT_NE(disk().store->catalog().find(r.block.id), std::nullopt);
    EXPECT_EQ(*runBlocking(*ring, disk().store->reader().verify(r.block.id)), true);

    // Somebody else was faster: the block is given back.
    cluster.replaced.reset();
    cluster.refusal = Error(Code::Conflict);
    cluster.repair = lostCopy();
    ASSERT_TRUE(soon([&] { return !cluster.abandoned.empty(); }));
    EXPECT_EQ(cluster.abandoned[0], cluster.replaced->block);
}

TEST_F(MembershipTest, WrongBytesAreNeverPutInPlace) {
    service.setTransport(cluster);
    join();
    ASSERT_TRUE(soon([&] { return disk().takesBlocks(); }));
    shard::Repair wrong = lostCopy();
    cluster.elsewhere.data()[5] ^= 1; // its page sums agree, the span's row does not
    cluster.repair = wrong;
    ASSERT_TRUE(soon([&] { return !cluster.repair; }));
    for (int i = 0; i < 40; i++) turn();
    EXPECT_FALSE(cluster.replaced);
    cluster.repair = lostCopy();
    ASSERT_TRUE(soon([&] { return cluster.replaced.has_value(); }));
    EXPECT_EQ(cluster.replaced->block.id.n, 1) << "of the second one";
}

TEST_F(MembershipTest, TheShardsHearWhichBlocksADamagedDiskMisses) {
    const std::string second = dir + "-second";
    ASSERT_TRUE(Disk::format(second, keys.cluster(), 160u << 20));
    {
        Service before(*ring, keys);
        addDisk(before, second);
        EXPECT_TRUE(write(1, *before.disks()[0]->store, 4 * kPage) && write(2, *before.disks()[0]->store, kPage));
        runBlocking(*ring, before.stop());
    }
    std::filesystem::remove(second + "/segments/000001");
    addDisk(service, second);
    const BlockServiceId damaged{kDisk.value + 1};
    for (u32 n = 1; n <= 3; n++) {
        BlockRef block;
        block.service = n == 3 ? kDisk : damaged;
        block.id = blockId(n);
        cluster.span.blocks.push_back(block);
    }
    join();
    ASSERT_TRUE(soon([&] { return !cluster.bad.empty(); }));
    EXPECT_EQ(cluster.bad, std::vector<BlockId>{blockId(1)});
    EXPECT_EQ(service.troubles().size(), 1u);
    std::filesystem::remove_all(second);
}

// Whoever read it first marked it, when the shard could not be asked. The scrubber would come to it only after 60 others.
TEST_F(MembershipTest, AShardHearsSoonOfABlockThatStaysBad) {
    const u32 last = 60;
    ASSERT_TRUE(write(last, *disk().store, 16 * kPage)); // it has the first slot
    std::fstream(dir + "/segments/000001", std::ios::in | std::ios::out | std::ios::binary).put('\x55');
    for (u32 n = 0; n < last; n++) ASSERT_TRUE(write(n, *disk().store, 16 * kPage));
    EXPECT_FALSE(*runBlocking(*ring, disk().store->reader().verify(blockId(last))));
    ASSERT_EQ(disk().store->catalog().bad().size(), 1u);
    cluster.away = true;
    join(0, 14 * kDay);
    for (int i = 0; i < 20; i++) turn();
    EXPECT_TRUE(cluster.bad.empty());
    cluster.away = false;
    ASSERT_TRUE(soon([&] { return !cluster.bad.empty(); }));
    EXPECT_EQ(cluster.bad, std::vector<BlockId>{blockId(last)});
}

TEST_F(MembershipTest, AShardHearsOfAllMarkedBlocksAtOnce) {
    for (u32 n = 0; n < 5; n++) ASSERT_TRUE(write(n, *disk().store, 16 * kPage));
    const std::string file = dir + "/segments/000001";
    std::fstream(file, std::ios::in | std::ios::out | std::ios::binary) << std::string(std::filesystem::file_size(file), '\x55');
    for (u32 n = 0; n < 5; n++) EXPECT_FALSE(*runBlocking(*ring, disk().store->reader().verify(blockId(n))));
    join(0, 14 * kDay);
    ASSERT_TRUE(soon([&] { return cluster.bad.size() == 5; }));
}

TEST_F(MembershipTest, AShardHearsOfABlockThatAHealthyDiskLacks) {
    ASSERT_TRUE(write(1));
    ASSERT_TRUE(runBlocking(*ring, disk().store->unsettled().settle({blockId(1)})));
    for (u32 n = 1; n <= 2; n++) cluster.span.blocks.push_back({blockId(n), kDisk, 0, false});
    join(0, 14 * kDay);
    ASSERT_TRUE(soon([&] { return !cluster.bad.empty(); }));
    EXPECT_EQ(cluster.bad, std::vector<BlockId>{blockId(2)});
    // The disk may be an old copy, with blocks that were erased since: the shard is asked about all of them again.
    ASSERT_TRUE(soon([&] { return std::ranges::count(cluster.asked, blockId(1)) > 0; }));
}

TEST_F(MembershipTest, ABlockThatOneDiskLacksDoesNotMakeAnotherAskAboutAllOfIts) {
    const std::string second = dir + "/second";
    ASSERT_TRUE(Disk::format(second, keys.cluster(), 160u << 20));
    addDisk(service, second);
    for (u32 n = 0; n < 2; n++) {
        Store& store = *service.disks()[n]->store;
        ASSERT_TRUE(write(n, store, kPage));
        ASSERT_TRUE(runBlocking(*ring, store.unsettled().settle({blockId(n)})));
    }
    cluster.span.blocks.push_back({blockId(2), kDisk, 0, false});
    // The first disk finds the loss while the second one waits for its answer.
    cluster.contents_ns = {{kDisk, 300 * kMillisecond}, {{kDisk.value + 1}, 400 * kMillisecond}};
    join(0, 14 * kDay);
    ASSERT_TRUE(soon([&] { return std::ranges::count(cluster.asked, blockId(0)) > 25; }));
    EXPECT_EQ(service.disks()[1]->store->unsettled().size(), 0u);
}

TEST_F(MembershipTest, TheScrubContinuesWhereItWas) {
    ASSERT_TRUE(write(2, *disk().store, 16 * kPage)); // it has the first slot
    std::fstream(dir + "/segments/000001", std::ios::in | std::ios::out | std::ios::binary).put('\x55');
    for (u32 n : {0, 1, 3}) ASSERT_TRUE(write(n, *disk().store, 16 * kPage));
    const ScrubState state{blockId(1), 0, {}};
    ASSERT_TRUE(saveScrubState(dir, state));
    std::fstream(dir + "/scrub").seekp(std::string_view("read = ").size()) << '7';
    EXPECT_EQ(loadScrubState(dir).read, BlockId{}) << "a damaged position begins the round again";
    ASSERT_TRUE(saveScrubState(dir, state));
    join(0, 14 * kDay); // the next one is read a minute later
    ASSERT_TRUE(soon([&] { return !cluster.bad.empty(); }));
    EXPECT_EQ(cluster.bad, std::vector<BlockId>{blockId(2)});
    ASSERT_TRUE(soon([&] { return loadScrubState(dir).read == blockId(2); }));
}

} // namespace
} // namespace skua::blocks
