// Locks between clients: who gets one, and when it ends.
#include "client/meta/file_locks.h"
#include "shard/sharing/locks.h"
#include "tests/unit/support/client_world.h"
#include "tests/unit/support/shard_harness.h"

namespace skua::shard {
namespace {

SetLock lockOf(InodeId file, LockType type, Age session = {}, u64 owner = 1) {
    SetLock op;
    op.inode = file;
    op.lock.type = type;
    op.lock.owner = owner;
    op.session = session;
    return op;
}

struct Locked : ::testing::Test {
    Locked() { w.level = kLevel; }
    World w;
    const InodeId file = w.file(kRoot, "f");
    const ShardId shard;
};

TEST_F(Locked, AnotherClientGetsTheLockWhenItIsReleased) {
    const auto alice = w.ask(shard, lockOf(file, LockType::kExclusive));
    ASSERT_TRUE(alice) << alice.error().message();
    EXPECT_EQ(w.ask(shard, lockOf(file, LockType::kShared), kBob).code(), Code::Conflict);
    GetLock ask{file, lockOf(file, LockType::kShared).lock};
    ask.wanted.client = kBob;
    const auto holder = w.ask(shard, ask);
    ASSERT_TRUE(holder && holder->holder);
    EXPECT_EQ(holder->holder->client, kAlice);
    w.changeLeader(shard);
    EXPECT_EQ(w.ask(shard, lockOf(file, LockType::kExclusive), kBob).code(), Code::Conflict);
    ASSERT_TRUE(w.ask(shard, lockOf(file, LockType::kNone, alice->session)));
    EXPECT_TRUE(w.ask(shard, lockOf(file, LockType::kExclusive), kBob));
}

TEST_F(Locked, AClientThatWasAwayHasNoLocksAndCannotWriteAsIfItHad) {
    const auto alice = w.ask(shard, lockOf(file, LockType::kExclusive));
    ASSERT_TRUE(alice);
    const Attributes before = *w.attributes(file);
    EditContent edit;
    edit.inode = file;
    edit.content = before.content;
    edit.base = before.generation;
    edit.size = 3;
    edit.inline_bytes = Bytes{"one"};
    edit.locks = alice->session;
    ASSERT_TRUE(w.ask(shard, edit));
    for (int i = 0; i < 10; i++) { // it is there
        w.advance(20 * kSecond);
        ASSERT_TRUE(w.ask(shard, KeepLocks{alice->session}));
    }
    w.advance(locks::kSessionLives);
    EXPECT_EQ(w.ask(shard, KeepLocks{alice->session}).code(), Code::LockLost);
    const auto bob = w.ask(shard, lockOf(file, LockType::kExclusive), kBob);
    ASSERT_TRUE(bob);
    edit.base = w.attributes(file)->generation;
    edit.inline_bytes = Bytes{"two"};
    EXPECT_EQ(w.ask(shard, edit).code(), Code::LockLost);
    EXPECT_EQ(w.ask(shard, lockOf(file, LockType::kShared, alice->session)).code(), Code::LockLost);
    EXPECT_EQ(w.ask(shard, lockOf(file, LockType::kShared)).code(), Code::Conflict) << "a new session finds the other's lock";
    edit.locks = bob->session;
    EXPECT_TRUE(w.ask(shard, edit, kBob));
}

TEST_F(Locked, NothingStaysOfLocksThatHaveEnded) {
    const auto rows = [&](char table) {
        return std::ranges::count_if(w.kv(shard).rows(), [&](const auto& row) { return row.first[0] == table; });
    };
    std::vector<InodeId> files;
    for (int i = 0; i < 200; i++) files.push_back(w.file(kRoot, "f" + std::to_string(i)));
    Age session;
    for (const InodeId id : files) session = w.ask(shard, lockOf(id, LockType::kShared, session))->session;
    EXPECT_EQ(rows('l'), 200);
    ASSERT_TRUE(w.ask(shard, Unlink{kRoot, "f0", {}, false}));
    w.advance(2 * kMinute);
    EXPECT_EQ(rows('l') + rows('L') + rows('M'), 0);
    // The next session of the same client begins before the rests of the last one are gone.
    session = w.ask(shard, lockOf(files[1], LockType::kShared))->session;
    ASSERT_TRUE(w.ask(shard, lockOf(files[1], LockType::kNone, session)));
    EXPECT_EQ(rows('l') + rows('M'), 0);
    w.advance(3 * kHour); // the removed file is gone, too
    EXPECT_EQ(rows('L'), 0);
}

TEST_F(Locked, AFileHasSoManyLocksAndNoMore) {
    Age session;
    SetLock op = lockOf(file, LockType::kExclusive);
    op.lock.kind = LockKind::kRange;
    Code code = Code::Ok;
    for (u64 i = 0; i <= locks::kMostOnAFile && code == Code::Ok; i++) {
        op.lock.from = 2 * i;
        op.lock.to = 2 * i + 1;
        op.session = session;
        const auto set = w.ask(shard, op);
        code = set.code();
        if (set) session = set->session;
        else EXPECT_EQ(i, locks::kMostOnAFile);
    }
    EXPECT_EQ(code, Code::TooLarge);
}

} // namespace
} // namespace skua::shard

namespace skua::test {
namespace {

FileLock whole(LockType type, u64 owner = 1) {
    FileLock l;
    l.type = type;
    l.owner = owner;
    return l;
}

TEST(FileLocksOfAClient, LastAsLongAsTheShardAnswers) {
    World w;
    const InodeId file = w.put("/f", "text")->inode;
    client::FileLocks& locks = w.client.metadata.locks;
    net::GroupCaller other(w.clock, w.transport, w.client.cluster, ClientId{88}, Random(3), w.client.options.limits);
    client::FileLocks others(w.clock, other);
    others.stop(); // It renews nothing, and so leaves no task behind.
    ASSERT_TRUE(w.run(locks.set(file, whole(LockType::kExclusive))));
    w.cluster.advance(kSecond);
    for (int i = 0; i < 10; i++) {
        w.pass(10 * kSecond);
        w.cluster.advance(10 * kSecond); // shards have another clock here
        EXPECT_TRUE(locks.hold(file));
        EXPECT_EQ(w.run(others.set(file, whole(LockType::kShared))).code(), Code::Conflict);
    }
    // Cut off for longer than the shard waits.
    w.transport.shards_away = true;
    w.pass(25 * kSecond);
    EXPECT_FALSE(locks.hold(file)) << "others may soon have it";
    w.cluster.advance(40 * kSecond);
    w.cluster.settle();
    w.pass(20 * kSecond);
    w.transport.shards_away = false;
    ASSERT_TRUE(w.run(others.set(file, whole(LockType::kExclusive))));
    EXPECT_TRUE(w.run(locks.sure(file)));
    EXPECT_EQ(locks.lost(file).size(), 1u);
    shard::SetContent set;
    set.inode = file;
    EXPECT_EQ(w.run(w.client.metadata.contents.setContent(set, {})).code(), Code::LockLost);
    EXPECT_EQ(w.run(locks.set(file, whole(LockType::kShared))).code(), Code::LockLost) << "until it is released";
    EXPECT_EQ(w.run(locks.set(file, whole(LockType::kShared, 2))).code(), Code::Conflict) << "of another program";
    EXPECT_TRUE(w.run(locks.set(file, whole(LockType::kNone))));
    EXPECT_EQ(w.run(locks.set(file, whole(LockType::kShared))).code(), Code::Conflict);
    ASSERT_TRUE(w.run(others.set(file, whole(LockType::kNone))));
    EXPECT_TRUE(w.run(locks.set(file, whole(LockType::kShared))));
}

TEST(FileLocksOfAClient, CostNothingWhereThereAreNone) {
    World w;
    const InodeId file = w.put("/f", "text")->inode;
    client::FileLocks& locks = w.client.metadata.locks;
    EXPECT_TRUE(w.run(locks.set(file, whole(LockType::kNone))));
    EXPECT_TRUE(w.run(locks.sure(file)));
    w.pass(kMinute);
    EXPECT_EQ(w.transport.asked["SetLock"] + w.transport.asked["KeepLocks"], 0u);
    ASSERT_TRUE(w.run(locks.set(file, whole(LockType::kShared))));
    w.pass(kMinute);
    EXPECT_GT(w.transport.asked["KeepLocks"], 3u);
    ASSERT_TRUE(w.run(locks.set(file, whole(LockType::kNone))));
    w.pass(kSecond);
    const u64 asked = w.transport.asked["KeepLocks"];
    w.pass(kMinute);
    EXPECT_EQ(w.transport.asked["KeepLocks"], asked);
}

} // namespace
} // namespace skua::test
