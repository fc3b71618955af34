// A content that another one replaces is kept for the retention of the file's directory.
#include "client/data/writer.h"
#include "client/tree/policy.h"
#include "tests/unit/support/keyed_client.h"

namespace skua::test {
namespace {

constexpr u64 kClustersDays = 7;

class Retention : public World, public ::testing::Test {
public:
    InodeId directory(const std::string& path, u64 days) {
        const InodeId dir = run(fs.mkdir(path, 0755, {})).value().inode;
        Policy own;
        own.retention = days * kDay + 1;
        EXPECT_TRUE(run(client::setPolicy(client.metadata, dir, own)));
        return dir;
    }
    InodeId directoryOutside(ShardId shard, u64 days) {
        for (;;)
            if (const InodeId dir = directory("/other-" + std::to_string(++others_), days); dir.shard() != shard) return dir;
    }
    void overwrite(client::Client& by, InodeId file, InodeId dir) {
        const client::NewId id = run(by.metadata.reservations.take(file.shard())).value();
        shard::SetContent set;
        set.inode = file;
        set.reservation = id.reservation();
        set.content = {id.content(), 3, Bytes{"new"}, 0, {}};
        EXPECT_TRUE(run(by.metadata.contents.setContent(set, dir)));
    }
    shard::PastContent newestPast(InodeId file) {
        return cluster.ask(groupOf(file.shard()), client.options.client, shard::PastContents{file}).value().contents.at(0);
    }
    u64 daysKept(InodeId file) { return (newestPast(file).purge.value - newestPast(file).until.value) / kDay; }

private:
    int others_ = 0;
};

TEST_F(Retention, OfTheDirectoryHoldsForOverwrittenAndRestoredContents) {
    const InodeId dir = directory("/d", 30), file = put("/d/f", "old").value().inode;
    overwrite(client, file, dir);
    EXPECT_EQ(daysKept(file), 30u);
    ASSERT_TRUE(run(client.metadata.past.restoreContent(file, newestPast(file).until, dir)));
    EXPECT_EQ(daysKept(file), 30u);
    overwrite(client, file, directoryOutside(file.shard(), 2));
    EXPECT_EQ(daysKept(file), 2u) << "a file that has moved to another shard's directory";
    overwrite(client, file, {});
    EXPECT_EQ(daysKept(file), kClustersDays) << "as a client of an earlier release";
}

TEST_F(Retention, AKeyThatMayNotPurgeIsNotBelievedThatItIsShort) {
    const InodeId dir = directory("/d", 1), file = put("/d/f", "old").value().inode;
    KeyedClient keyed(*this, keyOfVolume({}), ClientId{78});
    overwrite(keyed.client, file, dir);
    EXPECT_EQ(daysKept(file), 1u) << "the shard has the directory";
    overwrite(keyed.client, file, directoryOutside(file.shard(), 0));
    EXPECT_EQ(daysKept(file), kClustersDays);
    overwrite(keyed.client, file, directoryOutside(file.shard(), 30));
    EXPECT_EQ(daysKept(file), 30u);
}

} // namespace
} // namespace skua::test
