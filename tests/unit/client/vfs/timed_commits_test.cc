// The policy `commit`: when files that stay open are committed.
#include "client/tree/policy.h"
#include "client/vfs/file.h"
#include "client/vfs/vfs.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

class TimedCommits : public World, public ::testing::Test {
public:
    ~TimedCommits() override {
        EXPECT_TRUE(run(file.close(call)));
        (void)run(mount.finish(std::make_shared<Event>()));
    }
    void create(u64 commit, int flags) {
        const InodeId dir = run(fs.mkdir("/d", 0755, {})).value().inode;
        Policy own;
        own.commit = commit;
        ASSERT_TRUE(run(client::setPolicy(client.metadata, dir, own)));
        ASSERT_TRUE(run(file.create(call, mount.nodes.of(dir.value), "log", O_WRONLY | O_CREAT | flags, 0644)));
    }
    void write(const std::string& text, bool continues = false) {
        const std::span<const u8> all(reinterpret_cast<const u8*>(text.data()), text.size());
        EXPECT_TRUE(run(file.pwrite(call, file.node()->content->size(), all, continues)));
    }
    std::string seenAfter(u64 ns) {
        pass(ns);
        const auto seen = get("/d/log");
        return seen ? *seen : "no file";
    }

    vfs::Front front;
    vfs::Vfs mount{client, front, {}};
    vfs::Call call{{}};
    vfs::File file{mount};
};

constexpr u64 kSoon = 1100 * kMillisecond;

TEST_F(TimedCommits, WithoutAPolicyOnlyCloseCommits) {
    create(0, O_APPEND);
    write("one");
    EXPECT_EQ(seenAfter(kMinute), "no file");
}

TEST_F(TimedCommits, AppendsAreCommittedWithinASecondAndTogether) {
    create(kCommitAppends, O_APPEND);
    write("one ");
    EXPECT_EQ(seenAfter(kSoon), "one ");
    transport.asked.clear();
    for (int n = 0; n < 500; n++) {
        write("x");
        pass(10 * kMillisecond);
    }
    EXPECT_EQ(seenAfter(kSoon), "one " + std::string(500, 'x'));
    EXPECT_LE(transport.asked["EditContent"], 7u);
    transport.asked.clear();
    pass(kMinute);
    EXPECT_TRUE(transport.asked["EditContent"] == 0 && transport.asked["Open"] == 0) << "an idle log costs nothing";
}

TEST_F(TimedCommits, ThePolicyAppendsLeavesOtherWritesToClose) {
    create(kCommitAppends, 0);
    write("one");
    EXPECT_EQ(seenAfter(kMinute), "no file");
}

TEST_F(TimedCommits, AClientThatDoesNotKnowThePolicyDoesNotClearIt) {
    create(5 * kSecond, 0);
    const InodeId dir = file.node()->dir;
    ASSERT_TRUE(cluster.ask(groupOf(dir.shard()), client.options.client, shard::SetPolicy{dir, Policy(), Policy()}));
    EXPECT_EQ(run(client.metadata.policies.stored(dir))->own.commit, 5 * kSecond);
    ASSERT_TRUE(run(client::setPolicy(client.metadata, dir, Policy())));
    EXPECT_EQ(run(client.metadata.policies.stored(dir))->resolved.commit, 0u);
}

TEST_F(TimedCommits, ATimeCommitsAllChanges) {
    create(5 * kSecond, 0);
    write("one two");
    EXPECT_EQ(seenAfter(4 * kSecond), "no file");
    EXPECT_EQ(seenAfter(2 * kSecond), "one two");
    ASSERT_TRUE(run(file.fallocate(call, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 3, 1)));
    EXPECT_EQ(seenAfter(6 * kSecond), std::string("one\0two", 7));
}

TEST_F(TimedCommits, NoCommitComesBetweenThePartsOfOneWrite) {
    create(kCommitAppends, O_APPEND);
    for (int part = 0; part < 6; part++) {
        write("a", true);
        EXPECT_EQ(seenAfter(500 * kMillisecond), "no file");
    }
    write("b");
    EXPECT_EQ(seenAfter(kSoon), "aaaaaab");
    write("c", true); // The front end could not tell that this was the last part.
    EXPECT_EQ(seenAfter(2 * kSecond), "aaaaaabc");
}

TEST_F(TimedCommits, ACommitGetsInBetweenLongWritesThatFollowEachOther) {
    create(kCommitAppends, O_APPEND);
    for (int n = 0; n < 3; n++) {
        write("a", true);
        pass(600 * kMillisecond);
        write("b");
    }
    write("a", true);
    EXPECT_EQ(seenAfter(0), "ababab");
}

TEST_F(TimedCommits, ACommitThatFailsLosesNothingAndIsRepeated) {
    create(kCommitAppends, O_APPEND);
    write("one ");
    pass(kSoon);
    transport.shards_away = true;
    write("two");
    pass(kMinute);
    transport.shards_away = false;
    EXPECT_EQ(seenAfter(kMinute), "one two");
}

} // namespace
} // namespace skua::test
