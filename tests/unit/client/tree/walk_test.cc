// Walks list many directories at once, and still report names in order.
#include "client/tree/walk.h"
#include "client/tree/past.h"
#include "client/tree/policy.h"
#include "client/tree/remove.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr u64 kRoundTrip = 300 * kMicrosecond; // to a shard of World
constexpr u32 kDirectories = 2'000;

struct Tree : World {
    // Makes /t, and fills it level by level. Returns the paths in the order of a walk.
    std::vector<std::string> grow(u32 directories, u32 width) {
        std::vector<std::pair<std::string, InodeId>> made{{"/t", mkdir(kRoot, "t")}};
        for (u32 n = 1; n < directories; n++) {
            const auto parent = made[(n - 1) / width];
            const std::string name = "d" + std::to_string(n);
            made.emplace_back(parent.first + "/" + name, mkdir(parent.second, name));
        }
        top = made[0].second;
        std::vector<std::string> paths;
        for (const auto& one : made) paths.push_back(one.first);
        std::ranges::sort(paths); // '/' sorts before digits
        return paths;
    }
    InodeId mkdir(InodeId dir, const std::string& name) {
        return run(client.metadata.names.mkdir(dir, name, 0755, {})).value().inode;
    }
    std::vector<std::string> walked(client::Walk& walk, const std::function<bool(const client::Walked&)>& goesInto = nullptr) {
        std::vector<std::string> paths;
        walk.enter = [&](const client::Walked& at) {
            paths.push_back(at.path);
            return !goesInto || goesInto(at);
        };
        EXPECT_TRUE(run(client::walkTree(fs, "/t", walk)));
        return paths;
    }
    u64 roundTripsSince(Monotonic start) { return (clock.now().value - start.value) / kRoundTrip; }

    InodeId top;
};

TEST(Walk, KeepsItsOrderInAQuarterOfARoundTripForEachDirectory) {
    for (const u32 width : {2u, 12u, kDirectories}) {
        Tree tree;
        const auto paths = tree.grow(kDirectories, width);
        const Monotonic start = tree.clock.now();
        client::Walk walk;
        EXPECT_EQ(tree.walked(walk), paths) << width;
        EXPECT_LE(tree.roundTripsSince(start), kDirectories / 4) << width;
    }
}

TEST(Walk, LeavesOutWhatTheCallerSkipsAndWhatIsTooDeep) {
    Tree tree;
    const auto all = tree.grow(400, 3);
    for (const u32 depth : {0u, 1u, 3u, ~0u}) {
        auto paths = all;
        std::erase_if(paths, [&](const std::string& path) {
            return path.contains("1/") || static_cast<u32>(std::ranges::count(path, '/') - 1) > depth;
        });
        client::Walk walk{.depth_most = depth};
        EXPECT_EQ(tree.walked(walk, [](const client::Walked& at) { return !at.path.ends_with('1'); }), paths) << depth;
    }
}

TEST(Walk, ListsOnlyALimitedNumberOfDirectoriesAhead) {
    Tree tree;
    tree.grow(1'000, 1'000);
    u64 entered = 0, ahead = 0;
    client::Walk walk;
    tree.walked(walk, [&](const client::Walked&) {
        ahead = std::max(ahead, tree.transport.asked["ReadDir"] - entered++);
        return true;
    });
    EXPECT_LT(ahead, 100u);
}

TEST(Walk, NamesEachDirectoryThatCannotBeListedAndGoesOn) {
    Tree tree;
    tree.mkdir(kRoot, "t");
    const InodeId top = tree.run(tree.fs.stat("/t"))->inode;
    for (int n = 0; n < 9; n++) tree.mkdir(top, "d" + std::to_string(n));
    std::vector<std::string> failed;
    client::Walk walk{[&](const Error& error) { failed.push_back(error.detail.substr(0, 5)); }};
    const auto paths = tree.walked(walk, [&](const client::Walked& at) {
        tree.transport.shards_away = at.depth > 0;
        return true;
    });
    EXPECT_EQ(paths.size(), 10u);
    ASSERT_EQ(failed.size(), 9u);
    EXPECT_EQ(failed.front(), "/t/d0");
    EXPECT_EQ(failed.back(), "/t/d8");
}

TEST(Walk, PoliciesRemovalAndPurgingWorkOnManyDirectoriesAtOnce) {
    constexpr u32 kSome = 500;
    Tree tree;
    tree.grow(kSome, 12);
    Policy own;
    own.inline_most = 99;
    Monotonic start = tree.clock.now();
    EXPECT_EQ(tree.run(client::setPolicy(tree.client.metadata, tree.top, own)).value(), kSome);
    EXPECT_LT(tree.roundTripsSince(start), kSome / 2);

    start = tree.clock.now();
    EXPECT_EQ(tree.run(client::removeTree(tree.fs, "/t")).value(), kSome);
    EXPECT_LT(tree.roundTripsSince(start), kSome / 2);

    start = tree.clock.now();
    EXPECT_EQ(tree.run(client::purgeVersions(tree.fs, "/t", true)).value().count, kSome);
    EXPECT_LT(tree.roundTripsSince(start), kSome / 2);
}

TEST(Removal, RefusesPathsThatDoNotEndInTheDirectorysOwnName) {
    Tree tree;
    tree.grow(3, 1);
    ASSERT_TRUE(tree.run(tree.fs.symlink("d1/d2", "/t/link", {})));
    for (const char* path : {"/t/d1/d2/..", "/t/d1/d2/.", "/t/d1/d2/./", "/t/link/", "/t/link/.", "/t/..", "/"}) {
        EXPECT_FALSE(tree.run(client::removeTree(tree.fs, path))) << path;
        EXPECT_FALSE(tree.run(tree.fs.rmdir(path))) << path;
        ASSERT_TRUE(tree.run(tree.fs.stat("/t/d1/d2"))) << path;
    }
    EXPECT_EQ(tree.run(client::removeTree(tree.fs, "/t/link")).value(), 1u);
    EXPECT_EQ(tree.run(client::removeTree(tree.fs, "/t/d1/../d1//")).value(), 2u);
}

} // namespace
} // namespace skua::test
