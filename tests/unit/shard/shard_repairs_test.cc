// Repairs: which spans are repaired first, by whom, and when not at all.
#include "shard/repair/repairs.h"
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

// Disk n is the only one of server n, in failure domain n; disks from 101 on share the domain of n - 100.
struct World : ContentWorld {
    struct Nobody final : raft::Leader {
        void propose(std::string body) override { proposed.push_back(std::move(body)); }
        std::vector<std::string> proposed;
        void call(GroupId, std::string, u64) override {}
        void tellHost(std::string, std::string, u64) override {}
        Random& random() override { return rng; }
        Random rng{1};
    };
    World() { install(); }
    void install() {
        registry::ClusterMap map;
        for (const auto& [id, state] : states) {
            registry::ServerRow server;
            server.id = {id};
            server.domain = "d" + std::to_string(domains.contains(id) ? domains[id] : id % 100);
            map.servers.push_back(server);
            map.disks.push_back({.id = {id}, .server = {id}, .disk_class = classes[id], .state = state, .incarnation = {1}});
            if (moved.contains(id)) map.disks.back().incarnation = {2};
        }
        disks->install(map);
    }
    void set(u32 disk, registry::DiskState state) {
        states[disk] = state;
        install();
    }
    void own(const std::string& body) {
        store::Transaction t(kv);
        raft::Outcome outcome;
        shard->apply(t, now, {{}, {}, true, true, body}, outcome);
        kv.write(t.writes());
    }
    void lead() {
        if (!leads) shard->started(kv, now, nobody);
        leads = true;
        for (int i = 0; i < 20; i++) {
            pass(50 * kMillisecond);
            shard->lead(kv, now, nobody);
        }
    }
    std::vector<Repair> take(u32 disk, u32 most = 8) {
        auto reply = read(TakeRepairs{{{{disk}, most}}}, true);
        EXPECT_TRUE(reply);
        return reply->repairs;
    }
    // Disk `to` is a fifth full, the others are half full.
    std::vector<Repair> move(u32 to, const std::vector<u32>& from, u64 longest = kMaxBlock) {
        MoveTaker taker{{to}, 20, 8, {}};
        for (u32 disk : from) taker.from.push_back({{disk}, 50, longest});
        auto reply = read(TakeMoves{{taker}}, true);
        EXPECT_TRUE(reply);
        return reply->moves;
    }
    Result<Done> finish(Ids& ids, const Repair& r) {
        BlockRef made = block(ids, r.content, r.to.value);
        made.sum = r.span.blocks[r.index].sum;
        return asServer(ReplaceBlock{ids.reservation, r.content, r.span.offset, r.index, r.span.blocks[r.index].id, made,
                                     prove(made, geometry::blockLength(r.span.geometry, r.span.length))});
    }
    GetRepairs::Reply progress(std::vector<BlockServiceId> of = {}) {
        auto reply = read(GetRepairs{std::move(of)});
        EXPECT_TRUE(reply);
        return *reply;
    }
    std::map<u32, registry::DiskState> states = {{1, {}}, {2, {}}, {3, {}}, {4, {}}, {5, {}}, {6, {}}};
    std::map<u32, std::string> classes;
    std::map<u32, u32> domains; // of disks that are in another one than usual
    std::set<u32> moved;        // to another server
    bool leads = false;
    Nobody nobody;
};

constexpr auto kDead = registry::DiskState::kDead, kUp = registry::DiskState::kUp, kDraining = registry::DiskState::kDraining;

TEST(Repairs, ADeadDisksBlocksGoToDisksOfOtherDomains) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096, 4'096}); // copies on 1, 2 and 3
    w.lead();
    EXPECT_TRUE(w.take(4).empty());
    EXPECT_EQ(w.progress({{2}, {5}}).referred, (std::vector<u8>{1, 0}));

    w.set(2, kDead);
    w.lead();
    EXPECT_EQ(w.progress().spans, 2);
    EXPECT_TRUE(w.take(1).empty()) << "it has another block of these spans";
    const auto given = w.take(4);
    ASSERT_EQ(given.size(), 2);
    EXPECT_EQ(given[0].index, 1);
    EXPECT_TRUE(w.take(5).empty()) << "one repair of a span at a time";
    auto repair = w.reserve(0, true);
    for (const Repair& r : given) EXPECT_TRUE(w.finish(repair, r));
    EXPECT_EQ(w.progress({{2}, {4}}).referred, (std::vector<u8>{0, 1}));
    EXPECT_EQ(w.progress().spans, 0);
    EXPECT_GT(w.progress().bytes_per_s, 0);
    EXPECT_EQ(w.problems(), "");
}

// Disks 1 to 4 are flash, and 5 and 6 hard disks. A file has copies on 1, 2 and 3.
struct WorldWithClasses : World {
    WorldWithClasses() {
        for (const auto& [id, state] : states) classes[id] = id <= 4 ? "ssd" : "hdd";
        install();
        auto ids = reserve();
        file(ids, "a", {4'096});
        reportRoomOf4(u64{1} << 30);
    }
    void reportRoomOf4(u64 free, bool up = true) { disks->hear({{.id = {4}, .up = up, .free = free}}); }
};

TEST(Repairs, ABlockIsRepairedAndDrainedWithinItsClass) {
    for (const auto state : {kDead, kDraining}) {
        WorldWithClasses w;
        w.set(2, state);
        w.lead();
        EXPECT_TRUE(w.take(5).empty());
        EXPECT_EQ(w.take(4).size(), 1);
    }
}

TEST(Repairs, AnotherClassTakesABlockThatItsOwnCannotTake) {
    for (const bool full : {true, false}) {
        WorldWithClasses w;
        w.set(2, kDead);
        w.reportRoomOf4(full ? kMaxBlock : u64{1} << 30, full);
        w.lead();
        EXPECT_EQ(w.take(5).size(), 1);
    }
}

TEST(Repairs, AnotherClassTakesABlockThatItsOwnHasNotFinishedInTime) {
    WorldWithClasses w;
    w.set(2, kDead);
    w.lead();
    EXPECT_EQ(w.take(4).size(), 1);
    w.pass(kTaskNs);
    EXPECT_EQ(w.take(5).size(), 1);
}

TEST(Repairs, TheLastCopyDoesNotWaitForItsClass) {
    WorldWithClasses w;
    w.set(2, kDead);
    w.set(3, kDead);
    w.lead();
    EXPECT_EQ(w.take(5).size(), 1);
}

TEST(Repairs, RebalancingKeepsBlocksInTheirClass) {
    WorldWithClasses w;
    w.lead();
    EXPECT_TRUE(w.move(5, {1}).empty());
    EXPECT_EQ(w.move(4, {1}).size(), 1);
}

TEST(Repairs, TheMostEndangeredSpansComeFirst) {
    World w;
    auto ids = w.reserve();
    for (int i = 0; i < 20; i++) w.file(ids, "one" + std::to_string(i), {4'096}); // 1, 2, 3
    const ContentId two = w.file(ids, "two", {4'096}).content;
    auto spans = std::vector{w.span(ids, ids.content(), 0, 4'096, kCopies, 2)}; // 2, 3, 4
    NewContent c = World::contentOf(spans[0].span.blocks[0].id.content, spans);
    ASSERT_TRUE(w.write(w.commit(ids, "less", c)));
    (void)two;
    w.set(1, kDead);
    w.set(2, kDead);
    w.lead();
    for (int i = 0; i < 21; i++) {
        const auto given = w.take(5, 1);
        ASSERT_EQ(given.size(), 1);
        EXPECT_NE(given[0].content, c.content);
    }
    const auto last = w.take(5, 1);
    ASSERT_EQ(last.size(), 1);
    EXPECT_EQ(last[0].content, c.content);
}

TEST(Repairs, WithTooFewDomainsRepairWaitsUntilOneAppears) {
    World w;
    auto ids = w.reserve();
    auto spans = std::vector{w.span(ids, ids.content(), 0, 16'384, kWide)}; // on all six
    ASSERT_TRUE(w.write(w.commit(ids, "wide", World::contentOf(spans[0].span.blocks[0].id.content, spans))));
    w.set(3, kDead);
    w.lead();
    EXPECT_EQ(w.progress().blocked, 1);
    EXPECT_EQ(w.progress().spans, 0);
    for (u32 disk : {1, 2, 4, 5, 6}) EXPECT_TRUE(w.take(disk).empty());
    w.set(101, kUp); // in the domain of disk 1
    w.lead();
    EXPECT_TRUE(w.take(101).empty());
    w.set(7, kUp);
    w.lead();
    EXPECT_EQ(w.progress().blocked, 0);
    EXPECT_EQ(w.take(7).size(), 1);
}

TEST(Repairs, ADiskReplacesTheLostBlockOfItsOwnDomainFirst) {
    World w;
    auto ids = w.reserve();
    const SpanRecord span = w.span(ids, ids.content(), 0, 4'096).span; // on 1, 2 and 3
    w.set(1, kDead);
    w.set(2, kDead);
    w.set(102, kUp); // in the domain of disk 2, which may come back
    EXPECT_EQ(blockFor(span, *w.disks, {102}), 1);
    EXPECT_EQ(blockFor(span, *w.disks, {4}), 0);
}

TEST(Repairs, BadBlocksAreTheLastResortOfASpan) {
    World w;
    auto ids = w.reserve();
    SpanRecord span = w.span(ids, ids.content(), 0, 16'384, kWide).span; // 4 + 2, on all six
    w.set(3, kDead);
    span.blocks[0].bad = span.blocks[1].bad = true;
    const Damage damage = damageOf(span, *w.disks);
    EXPECT_TRUE(damage.readable(span)) << "parts of bad blocks can be read";
    EXPECT_EQ(damage.spare(span), 0);
    span.blocks[0].service = span.blocks[1].service = {};
    EXPECT_FALSE(damageOf(span, *w.disks).readable(span));
}

TEST(Repairs, ADiskThatComesBackEndsTheWork) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096, 4'096});
    w.set(2, kDead);
    w.lead();
    const auto given = w.take(4, 1);
    ASSERT_EQ(given.size(), 1);
    w.set(2, kUp);
    w.lead();
    EXPECT_TRUE(w.take(5).empty());
    auto repair = w.reserve(0, true);
    EXPECT_EQ(w.finish(repair, given[0]).code(), Code::Conflict);
    EXPECT_EQ(w.progress().spans, 0);
}

TEST(Repairs, OfTwoDisksThatWriteABlockAgainTheFirstToFinishHasIt) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    w.set(2, kDead);
    w.lead();
    const auto slow = w.take(4);
    ASSERT_EQ(slow.size(), 1);
    w.pass(kTaskNs);
    const auto again = w.take(5);
    ASSERT_EQ(again.size(), 1);
    auto repair = w.reserve(0, true);
    EXPECT_TRUE(w.finish(repair, slow[0])) << "though it was late";
    EXPECT_EQ(w.finish(repair, again[0]).code(), Code::Conflict);
    EXPECT_EQ(w.problems(), "");
}

TEST(Repairs, BadBlocksAndThoseLeftOutAreWrittenAgain) {
    World w;
    auto ids = w.reserve();
    const ContentId content = ids.content();
    auto spans = std::vector{w.span(ids, content, 0, 4'096)};
    spans[0].span.blocks[2] = {{}, {}, 77, false}; // left out
    spans[0].proofs[2] = {};
    ASSERT_TRUE(w.write(w.commit(ids, "short", World::contentOf(content, spans))));
    w.lead();
    const auto given = w.take(6);
    ASSERT_EQ(given.size(), 1);
    EXPECT_EQ(given[0].index, 2);
    auto repair = w.reserve(0, true);
    ASSERT_TRUE(w.finish(repair, given[0]));

    ASSERT_TRUE(w.asServer(ReportBad{{1}, {spans[0].span.blocks[0].id}}));
    w.pass(kMinute);
    w.lead();
    EXPECT_TRUE(w.take(2).empty());
    const auto bad = w.take(1); // the same disk has room for it elsewhere
    ASSERT_EQ(bad.size(), 1);
    EXPECT_EQ(bad[0].index, 0);
    EXPECT_TRUE(w.finish(repair, bad[0]));
    EXPECT_EQ(w.problems(), "");
}

TEST(Repairs, ADrainedDiskIsEmptiedAfterWhatIsEndangered) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096}); // 1, 2, 3
    w.set(1, kDraining);
    w.set(101, kUp);
    w.lead();
    EXPECT_TRUE(w.take(1).empty()) << "it takes no blocks";
    const auto given = w.take(101); // the same domain
    ASSERT_EQ(given.size(), 1);
    EXPECT_EQ(given[0].index, 0);
    w.set(1, kUp); // after all not
    w.lead();
    auto repair = w.reserve(0, true);
    EXPECT_EQ(w.finish(repair, given[0]).code(), Code::Conflict);
    w.set(1, kDraining);
    w.lead();
    w.pass(kTaskNs);
    const auto again = w.take(6);
    ASSERT_EQ(again.size(), 1);
    EXPECT_TRUE(w.finish(repair, again[0]));
    EXPECT_EQ(w.progress({{1}}).referred, std::vector<u8>{0});
}

TEST(Repairs, TwoDisksOfOneSpanAreDrainedAtOnce) {
    World w;
    auto ids = w.reserve(), repair = w.reserve(0, true);
    w.file(ids, "a", {4'096}); // 1, 2, 3
    for (u32 disk : {1, 2}) w.set(disk, kDraining);
    w.lead();
    EXPECT_TRUE(w.take(2).empty()) << "one draining disk takes nothing from the other";
    for (u32 disk : {4, 5}) {
        EXPECT_TRUE(w.finish(repair, w.take(disk).at(0)));
        EXPECT_TRUE(w.take(disk).empty()) << "it has a block of the span now";
    }
    EXPECT_EQ(w.progress({{1}, {2}, {3}, {4}, {5}}).referred, (std::vector<u8>{0, 0, 1, 1, 1}));
    EXPECT_EQ(w.problems(), "");
}

TEST(Repairs, AFileThatIsUndeletedDuringRepairGetsAllItsBlocks) {
    World w;
    auto ids = w.reserve(), repair = w.reserve(0, true);
    w.file(ids, "a", {4'096, 4'096});
    ASSERT_TRUE(w.write(Unlink{kRoot, "a", {}, false}));
    w.set(2, kDead);
    w.lead();
    const auto given = w.take(4);
    EXPECT_TRUE(w.finish(repair, given.at(0)));
    const Wall until = w.read(ListPast{kRoot, "", {}, 16})->entries.at(0).until;
    ASSERT_TRUE(w.write(Undelete{kRoot, "a", until, "a"}));
    EXPECT_TRUE(w.finish(repair, given.at(1)));
    EXPECT_EQ(w.progress({{2}, {4}}).referred, (std::vector<u8>{0, 1}));
    EXPECT_EQ(w.problems(), "");
}

TEST(Repairs, AnotherDiskTakesOverWhenTheRebuildingServerDies) {
    World w;
    auto ids = w.reserve(), repair = w.reserve(0, true);
    w.file(ids, "a", {4'096, 4'096});
    w.set(2, kDead);
    w.lead();
    const auto given = w.take(4);
    EXPECT_TRUE(w.finish(repair, given.at(0)));
    w.set(4, kDead);
    w.pass(kTaskNs);
    w.lead();
    EXPECT_EQ(w.finish(repair, given.at(1)).code(), Code::Stale) << "its last request arrives late";
    for (const Repair& r : w.take(5)) EXPECT_TRUE(w.finish(repair, r));
    EXPECT_EQ(w.progress({{2}, {4}, {5}}).referred, (std::vector<u8>{0, 0, 1}));
    EXPECT_EQ(w.problems(), "");
}

TEST(Repairs, WhatHasTooFewBlocksLeftIsCountedAndNotTried) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    for (u32 disk : {1, 2, 3}) w.set(disk, kDead);
    w.lead();
    EXPECT_EQ(w.progress().unreadable, 1);
    EXPECT_TRUE(w.take(4).empty());
    w.set(3, kUp);
    w.lead();
    EXPECT_EQ(w.progress().unreadable, 0);
    EXPECT_EQ(w.take(4).size(), 1);
}

TEST(Repairs, OfAFileThatWasRemovedNothingIsRepaired) {
    World w;
    auto ids = w.reserve();
    const ContentId content = w.file(ids, "a", {4'096}).content;
    w.set(2, kDead);
    w.lead();
    const auto given = w.take(4, 1);
    ASSERT_EQ(given.size(), 1);
    ASSERT_TRUE(w.write(Unlink{kRoot, "a", {}, false}));
    w.pass(30 * kDay);
    w.purge();
    auto repair = w.reserve(0, true);
    EXPECT_EQ(w.finish(repair, given[0]).code(), Code::NotFound);
    w.lead();
    EXPECT_EQ(w.progress().spans, 0);
    EXPECT_FALSE(SpanRows::has(w.kv, {content, 0}));
}

TEST(Repairs, TheGarbageOfARemovedDiskIsForgotten) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    ASSERT_TRUE(w.write(Unlink{kRoot, "a", {}, false}));
    w.pass(30 * kDay);
    w.purge();
    ASSERT_EQ(w.read(TakeGarbage{{2}, 10}, true)->blocks.size(), 1);
    w.states.erase(2);
    w.install();
    for (int i = 0; i < 3; i++) {
        w.pass(11 * kMinute);
        w.lead();
        for (const std::string& body : w.nobody.proposed) w.own(body);
        w.nobody.proposed.clear();
        EXPECT_EQ(w.read(TakeGarbage{{2}, 10}, true)->blocks.size(), i == 0 ? 1 : 0);
    }
    EXPECT_EQ(w.read(TakeGarbage{{3}, 10}, true)->blocks.size(), 1);
}

// Files have copies on disks 1, 2 and 3, and failure domain 1 has two disks.
struct WorldWithRacks : World {
    WorldWithRacks() { set(101, kUp); }
    void put(u32 disk, u32 domain) {
        domains[disk] = domain;
        install();
    }
    // The process starts again, and knows only the present map.
    void restart() {
        *disks = {};
        install();
        shard->started(kv, now, nobody);
        leads = true;
    }
    u64 endangered() {
        u64 spans = 0;
        for (Endangered ask;;) {
            const auto reply = read(ask).value();
            for (const EndangeredContent& content : reply.contents) spans += content.spans;
            if (reply.end) return spans;
            ask.content = reply.content;
            ask.offset = reply.offset;
        }
    }
    std::set<std::string> fsck() {
        std::set<std::string> found;
        Check ask;
        do {
            const auto reply = read(ask).value();
            found.insert(reply.problems.begin(), reply.problems.end());
            ask.cursor = reply.cursor;
        } while (!ask.cursor.value.empty());
        return found;
    }
    // Returns how many blocks were written.
    u32 repairAll() {
        auto repair = reserve(0, true);
        u32 written = 0;
        for (int round = 0; round < 4; round++) {
            lead();
            for (const auto& [disk, state] : states)
                for (const Repair& r : take(disk)) written += finish(repair, r).has_value();
        }
        return written;
    }
    // Rows of whole spans, more than a leader reads in a second, that come before those of `ids`.
    void addManySpans() {
        const ContentId content = ids.content();
        SpanRecord row = span(ids, content, 0, 4'096, kCopies, 4).span;
        store::Transaction t(kv);
        for (row.offset = 0; row.offset < 12'000 * 4'096; row.offset += 4'096) SpanRows::put(t, {content, row.offset}, row);
        kv.write(t.writes());
    }
    Ids ids = reserve();
};

TEST(Crowding, SpansAreEndangeredUntilRepairHasMovedTheirBlocksApart) {
    WorldWithRacks w;
    w.file(w.ids, "a", {4'096, 4'096});
    w.lead();
    w.put(2, 1);
    EXPECT_EQ(w.endangered(), 2) << "at once";
    ASSERT_EQ(w.fsck().size(), 1);
    EXPECT_TRUE(w.fsck().begin()->starts_with("disks 1 and 2 are in one failure domain"));
    w.lead();
    EXPECT_EQ(w.progress().spans, 2);
    EXPECT_TRUE(w.take(101).empty()) << "it is in that domain, too";
    EXPECT_TRUE(w.move(4, {3}).empty()) << "rebalancing waits";
    EXPECT_EQ(w.repairAll(), 2);
    EXPECT_EQ(w.endangered(), 0);
    EXPECT_EQ(w.progress().spans, 0);
    EXPECT_TRUE(w.progress().complete);
    EXPECT_TRUE(w.fsck().empty());
    EXPECT_EQ(w.problems(), "");
}

TEST(Crowding, ANewProcessKnowsAtOnceOfDisksThatHaveMovedToAnotherServer) {
    WorldWithRacks w;
    w.addManySpans();
    w.file(w.ids, "a", {4'096});
    w.moved = {2};
    w.put(2, 1);
    w.restart();
    EXPECT_EQ(w.endangered(), 1);
    EXPECT_EQ(w.repairAll(), 1);
}

TEST(Crowding, ANewProcessFindsServersThatHaveChangedTheirDomainByPatrolOrFsck) {
    for (const bool by_fsck : {false, true}) {
        WorldWithRacks w;
        w.addManySpans();
        w.file(w.ids, "a", {4'096});
        w.put(2, 1);
        w.restart();
        w.lead();
        EXPECT_EQ(w.progress().spans, 0) << "the patrol is slow";
        EXPECT_TRUE(w.progress().complete) << "and nothing waits for it";
        if (by_fsck) EXPECT_EQ(w.fsck().size(), 1);
        else
            for (int second = 0; second < 14; second++) w.lead();
        EXPECT_EQ(w.endangered(), 1);
        EXPECT_EQ(w.repairAll(), 1);
    }
}

TEST(Crowding, ASpanThatWasPlacedByAnOlderMapIsRepaired) {
    WorldWithRacks w;
    w.put(2, 1);
    w.lead();
    w.file(w.ids, "late", {4'096});
    EXPECT_EQ(w.endangered(), 1);
    EXPECT_FALSE(w.progress().complete);
    EXPECT_EQ(w.repairAll(), 1);
}

TEST(Crowding, ADiskThatReturnsFromTheDeadIsLookedAt) {
    WorldWithRacks w;
    w.file(w.ids, "a", {4'096});
    w.set(2, kDead);
    w.put(2, 1);
    w.lead();
    w.set(2, kUp);
    EXPECT_EQ(w.endangered(), 1);
    EXPECT_EQ(w.repairAll(), 1);
}

TEST(Crowding, WithTooFewDomainsBlocksAreSpreadEvenlyAndStayEndangered) {
    WorldWithRacks w;
    const auto spans = std::vector{w.span(w.ids, w.ids.content(), 0, 16'384, kWide)}; // on 1 to 6
    const ContentId content = spans[0].span.blocks[0].id.content;
    ASSERT_TRUE(w.write(w.commit(w.ids, "wide", World::contentOf(content, spans))));
    for (u32 disk : {2, 3, 4}) w.put(disk, 1);
    for (u32 disk : {105, 106}) w.set(disk, kUp);
    EXPECT_EQ(w.repairAll(), 2) << "from 4, 1 and 1 to 2 in each domain";
    EXPECT_EQ(w.progress({{105}, {106}}).referred, (std::vector<u8>{1, 1}));
    EXPECT_EQ(w.progress().blocked, 1);
    EXPECT_EQ(w.endangered(), 1);
    EXPECT_TRUE(w.fsck().empty());
    w.set(1, kDraining);
    EXPECT_EQ(w.repairAll(), 1) << "a block may stay in its domain";
    for (u32 disk : {7, 8, 9}) w.set(disk, kUp);
    EXPECT_EQ(w.repairAll(), 3);
    EXPECT_EQ(w.endangered(), 0);
}

TEST(Crowding, OnlyDisksThatJoinOthersAreSurveyed) {
    WorldWithRacks w;
    const auto joinedBy = [&](const std::map<u32, u32>& domains) {
        const u64 before = w.disks->changes();
        w.domains = domains;
        w.install();
        return w.disks->joinedSince(before);
    };
    using Found = std::vector<BlockServiceId>;
    EXPECT_EQ(w.disks->joinedSince(0), Found{}) << "a new disk is empty";
    EXPECT_EQ(joinedBy({{1, 50}, {101, 50}}), Found{}) << "the domain has only another name";
    EXPECT_EQ(joinedBy({{1, 2}, {101, 2}}), Found{{2}}) << "the smaller part is enough";
    EXPECT_EQ(joinedBy({{1, 50}, {101, 51}}), Found{}) << "each is alone now";
}

TEST(Rebalancing, AnEmptierDiskTakesBlocksOfFullerOnes) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096, 4'096}); // copies on 1, 2 and 3
    w.lead();
    EXPECT_TRUE(w.move(4, {5}).empty()) << "nothing is there";
    EXPECT_TRUE(w.move(1, {2, 3}).empty()) << "it has a block of each span";
    EXPECT_TRUE(w.move(4, {1}, 100).empty()) << "a longer block would turn the difference round";
    w.pass(kMinute);
    const auto given = w.move(4, {2, 1});
    ASSERT_EQ(given.size(), 2) << "one of each";
    EXPECT_EQ(given[0].index, 1);
    EXPECT_EQ(given[1].index, 0);
    EXPECT_NE(given[0].span.offset, given[1].span.offset) << "one move of a span at a time";
    EXPECT_TRUE(w.move(5, {1, 2, 3}).empty());
    EXPECT_EQ(w.progress().under_way, 0) << "no repair";
    EXPECT_EQ(w.read(GetMoves{})->under_way, 2);

    auto mover = w.reserve(0, true);
    for (const Repair& r : given) EXPECT_TRUE(w.finish(mover, r));
    const auto after = *w.read(GetMoves{});
    EXPECT_EQ(after.under_way, 0);
    EXPECT_GT(after.bytes_per_s, 0);
    ASSERT_EQ(after.rest.size(), 2) << "both disks keep the blocks for a while";
    EXPECT_EQ(after.rest[0].service, BlockServiceId{1});
    EXPECT_EQ(after.rest[0].bytes, 4'096);
    w.pass(kHour);
    EXPECT_TRUE(w.read(GetMoves{})->rest.empty());
    EXPECT_EQ(w.problems(), "");
}

TEST(Rebalancing, ASpanHasNeverTwoBlocksInOneDomain) {
    World w;
    w.set(101, kUp); // in the domain of disk 1
    auto ids = w.reserve();
    w.file(ids, "a", {4'096}); // 1, 2, 3
    w.lead();
    EXPECT_TRUE(w.move(101, {2, 3}).empty());
    const auto given = w.move(101, {2, 3, 1});
    ASSERT_EQ(given.size(), 1);
    EXPECT_EQ(given[0].index, 0);
}

TEST(Rebalancing, RepairComesFirst) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096, 4'096});
    w.lead();
    const auto given = w.move(4, {1});
    ASSERT_EQ(given.size(), 1);
    w.set(3, kDead);
    w.lead();
    EXPECT_TRUE(w.move(5, {1}).empty());
    EXPECT_EQ(w.take(5).size(), 2) << "also the span that is being moved";
}

TEST(Rebalancing, AMoveThatNobodyAskedForIsRefused) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    w.lead();
    const auto given = w.move(4, {1});
    ASSERT_EQ(given.size(), 1);
    w.pass(kMoveNs);
    EXPECT_TRUE(w.take(6).empty()); // it is late: another disk may have the span
    auto mover = w.reserve(0, true);
    EXPECT_EQ(w.finish(mover, given[0]).code(), Code::Conflict);
}

TEST(Rebalancing, RepairDoesNotWaitForAMoveOfTheSameSpan) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    w.lead();
    const auto move = w.move(4, {1});
    w.set(2, kDead);
    w.lead();
    const auto repair = w.take(5);
    ASSERT_EQ(repair.size(), 1);
    auto server = w.reserve(0, true);
    EXPECT_EQ(w.finish(server, move.at(0)).code(), Code::Conflict);
    EXPECT_TRUE(w.finish(server, repair[0]));
    EXPECT_EQ(w.problems(), "");
}

TEST(Rebalancing, ANewLeaderWaitsUntilEarlierMovesAreOver) {
    World w;
    auto ids = w.reserve();
    w.file(ids, "a", {4'096});
    w.lead();
    auto mover = w.reserve(0, true);
    EXPECT_TRUE(w.finish(mover, w.move(4, {1}).at(0)));
    w.shard->stopped();
    w.leads = false;
    w.lead();
    EXPECT_TRUE(w.move(5, {2}).empty()) << "how much has moved away from disk 1 is not known";
    w.pass(kHour);
    w.lead();
    EXPECT_EQ(w.move(5, {2}).size(), 1);
}

} // namespace
} // namespace skua::shard
