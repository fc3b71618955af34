// Directories that live in the shard of their parent: one logged operation makes or removes them (shard/ops/make_dir_here.cc).
#include <sys/stat.h>
#include "tests/common/shard_invariants.h"
#include "tests/unit/support/shard_harness.h"

namespace skua::shard {
namespace {

constexpr ShardId kS0{0}, kS1{1};

struct MakeDirHereTest : testing::Test {
    MakeDirHereTest() { w.level = 4; }
    Result<MakeDirHere::Reply> make(InodeId dir, const std::string& name) {
        return w.ask(dir.shard(), MakeDirHere{dir, name, ids.reservation, ids.directory(), 0750, 1, 2});
    }
    void expectFine() {
        w.settle();
        EXPECT_TRUE(invariants::checkShard(w.kv(kS0)).empty()) << invariants::checkShard(w.kv(kS0)).front();
        const auto across = invariants::checkAcross({&w.kv(kS0), &w.kv(kS1)});
        EXPECT_TRUE(across.empty()) << across.front();
    }
    World w{2};
    World::Ids ids = w.reserve(kS0);
};

TEST_F(MakeDirHereTest, ADirectoryIsAsTheCoordinatorWouldHaveMadeIt) {
    Policy policy = w.ask(kS0, GetPolicy{kRoot})->resolved;
    policy.retention = kDay;
    ASSERT_TRUE(w.ask(kS0, SetPolicy{kRoot, policy, policy}));
    const auto made = make(kRoot, "d");
    ASSERT_TRUE(made) << made.error().message();
    const InodeId dir = made->attributes.inode;
    EXPECT_EQ(made->attributes.mode, S_IFDIR | 0750u);
    EXPECT_EQ(made->attributes.parent, kRoot);
    EXPECT_EQ(w.named(kRoot, "d"), dir);
    EXPECT_EQ(w.attributes(kRoot)->nlink, 3u);
    EXPECT_EQ(w.ask(kS0, GetPolicy{dir})->resolved, w.ask(kS0, GetPolicy{kRoot})->resolved);
    w.file(dir, "f");
    ASSERT_TRUE(make(dir, "below"));
    expectFine();
}

TEST_F(MakeDirHereTest, NamesThatAreTakenOrLockedAndRemovedDirectoriesAreRefused) {
    const InodeId file = w.file(kRoot, "f");
    const auto taken = make(kRoot, "f");
    EXPECT_EQ(taken.code(), Code::Exists);
    EXPECT_EQ(taken.error().inode, file);
    ASSERT_TRUE(w.step(w.nextTxn(), 0, LockEntry{kRoot, "held", {}, true}));
    EXPECT_EQ(make(kRoot, "held").code(), Code::Locked);
    const InodeId gone = w.directory(kRoot, "gone");
    w.removeDirectory(kRoot, "gone", gone);
    EXPECT_EQ(make(gone, "d").code(), Code::NotFound);
    EXPECT_EQ(w.ask(kS0, MakeDirHere{kRoot, "d", ids.reservation, ids.file(), 0755, 1, 2}).code(), Code::Invalid);
    const InodeId coordinators = InodeId::make(InodeType::kDirectory, ids.counter, kS0);
    EXPECT_EQ(w.ask(kS0, MakeDirHere{kRoot, "d", ids.reservation, coordinators, 0755, 1, 2}).code(), Code::Invalid);
}

TEST_F(MakeDirHereTest, AnEmptyDirectoryIsRemovedAndCanComeBack) {
    const InodeId dir = make(kRoot, "d")->attributes.inode;
    w.file(dir, "f");
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "d"}).code(), Code::NotEmpty);
    ASSERT_TRUE(w.ask(kS0, Unlink{dir, "f", {}, false}));
    const auto removed = w.ask(kS0, RemoveDirHere{kRoot, "d"});
    ASSERT_TRUE(removed) << removed.error().message();
    EXPECT_EQ(removed->removed, dir);
    EXPECT_TRUE(w.named(kRoot, "d").none());
    EXPECT_EQ(w.attributes(kRoot)->nlink, 2u);
    const auto past = w.ask(kS0, Versions{kRoot, "d"});
    ASSERT_EQ(past->entries.size(), 1u);
    EXPECT_EQ(past->entries[0].inode, dir);
    expectFine();
    w.advance(3 * kHour);
    EXPECT_FALSE(w.attributes(dir)) << "its retention is over";
    expectFine();
}

TEST_F(MakeDirHereTest, WhatIsNoDirectoryOrLivesElsewhereIsNotRemoved) {
    w.file(kRoot, "f");
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "f"}).code(), Code::NotDirectory);
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "none"}).code(), Code::NotFound);
    w.directory(kRoot, "far", kS1);
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "far"}).code(), Code::NotSupported);
    const InodeId near = w.directory(kRoot, "near");
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "near"})->removed, near) << "whoever made it";
    expectFine();
}

TEST_F(MakeDirHereTest, AClusterOfAnEarlierLevelRefusesBoth) {
    w.level = 3;
    EXPECT_EQ(make(kRoot, "d").code(), Code::NotSupported);
    EXPECT_EQ(w.ask(kS0, RemoveDirHere{kRoot, "d"}).code(), Code::NotSupported);
}

TEST_F(MakeDirHereTest, WhereSeveralClientsWriteNewDirectoriesGoToOtherShards) {
    ASSERT_TRUE(make(kRoot, "a"));
    for (u64 client = 1; client <= Writers::kSeveral; client++) (void)w.reserve(kS0, 1, ClientId{client});
    EXPECT_EQ(make(kRoot, "b").code(), Code::NotSupported);
    w.advance(2 * kSecond);
    EXPECT_TRUE(make(kRoot, "b"));
}

} // namespace
} // namespace skua::shard
