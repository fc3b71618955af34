// Trees that are deep or wide: time and memory grow with the work, and no faster.
#include "client/admin/check/endangered.h"
#include "client/tree/remove.h"
#include "client/tree/undelete.h"
#include "client/tree/walk.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr u32 kLevels = 500;

// /d/d/d/...: made and walked by inodes; no path is resolved.
void nest(World& w, u32 levels) {
    InodeId at = kRoot;
    for (u32 i = 0; i < levels; i++) {
        auto made = w.run(w.client.metadata.names.mkdir(at, "d", 0755, {}));
        ASSERT_TRUE(made) << made.error().message();
        at = made->inode;
    }
}
u64 lookups(World& w) { return w.transport.asked["Lookup"] + w.transport.asked["GetAttr"]; }

TEST(DeepTree, IsWalkedWithoutGoingBackToTheRoot) {
    World w;
    nest(w, kLevels);
    const u64 before = lookups(w);
    u32 seen = 0;
    client::Walk walk;
    walk.enter = [&](const client::Walked&) { return ++seen > 0; };
    ASSERT_TRUE(w.run(client::walkTree(w.fs, "/", walk)));
    EXPECT_EQ(walk.failures, 0);
    EXPECT_EQ(seen, kLevels + 1);
    EXPECT_LT(lookups(w) - before, 2 * kLevels); // attributes of directories on other shards
}

TEST(DeepTree, IsRemovedAndBroughtBackWhole) {
    World w;
    nest(w, kLevels);
    const auto removed = w.run(client::removeTree(w.fs, "/d"));
    ASSERT_TRUE(removed) << removed.error().message();
    EXPECT_EQ(*removed, kLevels);
    client::Undeleted back;
    ASSERT_TRUE(w.run(client::undeleteTree(w.fs, {"/d"}, back)));
    EXPECT_EQ(back.restored, kLevels);
}

TEST(Spread, DirectoriesStayInTheShardOfTheirParentUntilItHasClearlyMoreThanTheOthers) {
    World w;
    const InodeId top = w.run(w.client.metadata.names.mkdir(kRoot, "top", 0755, {}))->inode;
    ASSERT_TRUE(w.run(
        w.client.metadata.names.mkdir(top, "first", 0755, {}))); // meanwhile the client hears that the cluster has the level
    const u64 before = w.transport.asked["MakeDir"];
    for (u32 i = 0; i < 20; i++)
        EXPECT_EQ(w.run(w.client.metadata.names.mkdir(top, std::to_string(i), 0755, {}))->inode.shard(), top.shard());
    EXPECT_EQ(w.transport.asked["MakeDir"], before) << "the coordinator has no part in it";
    const std::vector<u64> inodes{1'000'000, 1'200'000, 1'800'000, 800'000};
    EXPECT_FALSE(std::ranges::binary_search(registry::crowdedShards(inodes), ShardId{1}));
    EXPECT_TRUE(std::ranges::binary_search(registry::crowdedShards(inodes), ShardId{2}));
    EXPECT_TRUE(registry::crowdedShards({9'000, 0, 0, 0}).empty()) << "few inodes do no harm";
    EXPECT_TRUE(registry::crowdedShards({}).empty());
}

TEST(DeepTree, MakingAllDirectoriesOfAPathLooksEachUpOnce) {
    World w;
    std::string path;
    for (int i = 0; i < 300; i++) path += "/d";
    ASSERT_TRUE(w.run(w.fs.mkdir(path, 0755, {}, true)));
    EXPECT_LT(lookups(w), 1'000u);
    ASSERT_TRUE(w.run(w.fs.mkdir(path, 0755, {}, true))) << "one that is there is fine";
    EXPECT_EQ(w.run(w.fs.mkdir("/x/y", 0755, {})).code(), Code::NotFound);
}

TEST(WideTree, ModesOfAllAreChangedAndLinksAreLeftAlone) {
    World w;
    for (int i = 0; i < 100; i++) ASSERT_TRUE(w.put("/f" + std::to_string(i), "x"));
    ASSERT_TRUE(w.run(w.fs.symlink("f1", "/link", {})));
    client::Walk walk;
    ASSERT_TRUE(w.run(client::changeModes(w.fs, "/", walk, [](u32) { return 0600u; })));
    const auto listed = *w.run(w.fs.list("/"));
    for (const client::Listed& e : listed) EXPECT_EQ(e.attributes->mode & 0777, e.inode.isFile() ? 0600u : 0777u) << e.name;
}

TEST(Undelete, BringsBackTheNewestOfEachNameAlsoOfMoreThanOnePage) {
    World w;
    ASSERT_TRUE(w.run(w.fs.mkdir("/d", 0755, {})));
    const auto dir = w.run(w.fs.stat("/d"))->inode;
    for (const char* text : {"old", "new"})
        for (int i = 0; i < 700; i++) {
            client::MemorySource source(text);
            ASSERT_TRUE(w.run(w.fs.putFileAt(dir, "f" + std::to_string(i), {}, source)));
        }
    ASSERT_TRUE(w.run(client::removeTree(w.fs, "/d")));
    client::Undeleted back;
    ASSERT_TRUE(w.run(client::undeleteTree(w.fs, {"/d"}, back)));
    EXPECT_EQ(back.restored, 701u);
    for (int i = 0; i < 700; i += 7) EXPECT_EQ(*w.get("/d/f" + std::to_string(i)), "new");
}

// --- files that miss blocks -----------------------------------------------------------------------------------

TEST(Services, DisksThatRespondAgainAreNotTakenForFull) {
    World w;
    for (auto& hint : w.transport.map.disks) hint.up = false; // as after a suspend
    w.publishMap();
    const Geometry geometry{4, 2, 256u << 10};
    ASSERT_EQ(w.client.services.takes(geometry, kPage).code(), Code::Io);
    for (u32 disk = 1; disk <= 8; disk++)
        ASSERT_TRUE(w.run(w.client.services.ask(BlockServiceId{disk}, blocks::Info{}, Buffer(), kSecond)));
    EXPECT_EQ(w.client.services.takes(geometry, kPage).code(), Code::Ok);
}

TEST(EndangeredFiles, AreCountedWhenADiskWasAwayOrIsDeadOrRemoved) {
    World w;
    const auto count = [&] { return w.run(admin::findEndangered(w.client, 0)); };
    ASSERT_TRUE(w.put("/whole", World::bytes(1 << 20)));
    EXPECT_EQ(count().contents, 0u);
    EXPECT_EQ(count().text(), "");
    // The others of the eight cannot be read now, and may be again in a moment.
    for (auto& hint : w.transport.map.disks) hint.up = hint.id.value > 2;
    w.publishMap();
    EXPECT_EQ(count().contents, 0u) << "a silent disk is no lost one";
    for (auto& hint : w.transport.map.disks) hint.up = true;
    for (u32 disk : {1, 2, 3}) w.fault(disk).refuse = true;
    ASSERT_TRUE(w.put("/short", World::bytes(1 << 20)));
    for (u32 disk : {1, 2, 3}) w.fault(disk).refuse = false;
    EXPECT_EQ(count().contents, 1u);
    EXPECT_TRUE(count().complete);
    // All of the first file is on six of eight disks: two that are lost have some of it.
    auto& disks = w.transport.map.map->disks;
    disks[5].state = registry::DiskState::kDead;
    disks.erase(disks.begin() + 6, disks.end()); // 7 and 8: removed, the map does not name them any more
    w.publishMap();
    const admin::Endangered now = count();
    EXPECT_EQ(now.contents, 2u);
    EXPECT_GE(now.unreadable, 1u);
    EXPECT_NE(now.text().find("2 files or past versions miss blocks"), std::string::npos) << now.text();
    EXPECT_NE(now.text().find("cannot be read"), std::string::npos) << now.text();
}

TEST(EndangeredFiles, CountingEndsInTimeAndSaysAtLeast) {
    World w(8, geometry::defaultPolicy(8), 1);
    w.cluster.damage(groupOf(ShardId{0}), [](store::Transaction& t) {
        SpanRecord span;
        span.length = 4'096;
        span.geometry = {1, 2, 4'096};
        span.blocks.resize(3); // left out, all of them
        for (u64 c = 1; c <= 30'000; c++) {
            const ContentId content = ContentId::make(c, ShardId{0});
            shard::OnServices::put(t, {BlockServiceId{}, content}, {3});
            shard::SpanRows::put(t, {content, 0}, span);
        }
    });
    const admin::Endangered some = w.run(admin::findEndangered(w.client, kMillisecond));
    EXPECT_FALSE(some.complete);
    EXPECT_GT(some.contents, 0u);
    EXPECT_LT(some.contents, 30'000u);
    EXPECT_TRUE(some.text().starts_with("at least ")) << some.text();
    EXPECT_EQ(w.run(admin::findEndangered(w.client, 0)).contents, 30'000u);
}

TEST(EndangeredFiles, AreNotJudgedByAnOlderServerAndThatIsSaid) {
    World w;
    w.transport.unknown.insert({groupOf(ShardId{1}), shard::Endangered::kTag});
    const admin::Endangered found = w.run(admin::findEndangered(w.client, 0));
    EXPECT_FALSE(found.complete);
    EXPECT_EQ(found.unjudged, std::set<std::string>{"shard 1: it runs an older release"});
}

// --- a registry that moves ------------------------------------------------------------------------------------

TEST(Registry, ThatComesBackAtAnotherAddressIsFoundWithinSeconds) {
    World w;
    w.transport.registry_at = "elsewhere";
    w.client.cluster.registryAway = [&] { w.client.cluster.setRegistry({"elsewhere"}); }; // the configuration says so now
    w.transport.map.map->version.number++;
    const auto version = w.transport.map.map->version;
    const u64 began = w.clock.now().value;
    (void)w.run(w.client.cluster.refresh());
    while (w.client.cluster.map().version != version && w.clock.now().value < began + kMinute) w.pass(kSecond);
    EXPECT_LT(w.clock.now().value, began + 5 * kSecond);
}

} // namespace
} // namespace skua::test
