// Writers whose disks are drained, declared dead or removed before they commit.
#include "client/data/edit.h"
#include "client/vfs/commit/leaving.h"
#include "client/vfs/vfs.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

using registry::DiskState;
constexpr u64 kMib = 1u << 20;

// Twelve disks, and a client that waits for disks as a hard mount does. At first, only disks 1 to 6 take blocks.
class Replacing : public World {
public:
    Replacing() : World(12, geometry::defaultPolicy(8), 1, {.hard = true}) { set(7, 12, DiskState::kReadOnly); }
    ~Replacing() { (void)run(mount.finish(std::make_shared<Event>())); }

    // The shards know it at once, the client when it asks.
    void setBehindItsBack(u32 from, u32 to, DiskState state) {
        auto& disks = transport.map.map->disks;
        for (registry::DiskRow& disk : disks) {
            if (disk.id.value < from || disk.id.value > to) continue;
            disk.state = state;
            fault(disk.id.value).refuse = state == DiskState::kDead || state == DiskState::kRemoved;
        }
        std::erase_if(disks, [](const registry::DiskRow& disk) { return disk.state == DiskState::kRemoved; });
        transport.map.map->version.number++;
        shardDisks->install(*transport.map.map);
    }
    void set(u32 from, u32 to, DiskState state) {
        setBehindItsBack(from, to, state);
        publishMap();
    }
    void replaceThree(DiskState state) {
        setBehindItsBack(7, 12, DiskState::kUp);
        setBehindItsBack(1, 3, state);
    }
    void replaceThreeBefore(std::string request, DiskState state) {
        transport.before = [this, request, state, done = false](const std::string& name) mutable {
            if (name == request && !std::exchange(done, true)) replaceThree(state);
        };
    }
    // `direct`: the mount does not keep what it has sent.
    vfs::NodePtr written(const std::string& data, bool direct) {
        const vfs::NodePtr node = *run(mount.names.makeOurs(mount.nodes.of(1), "f", 0644, {}, false));
        node->uses.open();
        node->uses.countDirect(direct);
        for (u64 at = 0; at < data.size(); at += kMib) {
            const std::span<const u8> some(reinterpret_cast<const u8*>(data.data() + at), kMib);
            EXPECT_TRUE(node->content->write(at, some, false, mount.now()));
            (void)run(mount.commits.writeBehind(node));
            pass(10 * kMillisecond);
        }
        EXPECT_EQ(node->content->overlay().anySent(), direct);
        return node;
    }
    u32 uncommittedOn(u32 disk) {
        shard::CountUncommitted count;
        for (const auto& [id, block] : transport.disks.at(disk).blocks)
            if (block.whole) count.blocks.push_back(id);
        return run(client.metadata.caller.query(groupOf(kRoot.shard()), count))->blocks;
    }

    vfs::Front front;
    vfs::Vfs mount{client, front, {}};
};

TEST(LostDisks, AnOpenFileLeavesDisksThatAreDrained) {
    Replacing w;
    w.mount.startBackground();
    const std::string data = World::bytes(34 * kMib);
    const vfs::NodePtr node = w.written(data, true);
    EXPECT_EQ(w.uncommittedOn(1), 2u);
    w.replaceThree(DiskState::kDraining);
    w.publishMap();
    w.pass(30 * kSecond);
    for (u32 disk = 1; disk <= 3; disk++) EXPECT_EQ(w.uncommittedOn(disk), 0u);
    w.set(1, 3, DiskState::kRemoved);
    ASSERT_TRUE(w.run(w.mount.commits.publish(node)));
    EXPECT_TRUE(*w.get("/f") == data);
}

TEST(LostDisks, AnOpenFileSurvivesDisksThatDieOneAfterTheOther) {
    Replacing w;
    w.mount.startBackground();
    const std::string data = World::bytes(34 * kMib);
    const vfs::NodePtr node = w.written(data, true);
    w.set(7, 12, DiskState::kUp);
    for (const u32 first : {1u, 3u, 5u}) {
        w.set(first, first + 1, DiskState::kDead);
        w.pass(30 * kSecond);
    }
    ASSERT_TRUE(w.run(w.mount.commits.publish(node)));
    EXPECT_TRUE(*w.get("/f") == data);
}

TEST(LostDisks, BytesThatAreStillInMemoryAreWrittenAgain) {
    for (const DiskState state : {DiskState::kDead, DiskState::kRemoved}) {
        Replacing w;
        const std::string data = World::bytes(3 * kMib);
        const vfs::NodePtr node = w.written(data, false);
        w.replaceThreeBefore("CommitFile", state);
        ASSERT_TRUE(w.run(w.mount.commits.publish(node)));
        const auto back = w.get("/f");
        EXPECT_TRUE(back && *back == data);
    }
}

TEST(LostDisks, AnEditIsWrittenAgain) {
    for (const DiskState state : {DiskState::kDead, DiskState::kRemoved}) {
        Replacing w;
        const std::string data = World::bytes(3 * kMib);
        client::Edit edit;
        edit.inode = w.put("/f", "old")->inode;
        edit.pieces.push_back({0, Buffer::copyOf(data)});
        w.replaceThreeBefore("EditContent", state);
        ASSERT_TRUE(w.run(client::editFile(w.client, std::move(edit))));
        const auto back = w.get("/f");
        EXPECT_TRUE(back && *back == data);
    }
}

TEST(LostDisks, AWriterWhoseBytesAreLostFailsAndCommitsNothing) {
    for (const DiskState state : {DiskState::kDead, DiskState::kRemoved}) {
        Replacing put;
        put.replaceThreeBefore("CommitFile", state);
        EXPECT_FALSE(put.put("/f", World::bytes(3 * kMib)));
        EXPECT_EQ(put.get("/f").code(), Code::NotFound);

        Replacing w;
        const vfs::NodePtr node = w.written(World::bytes(34 * kMib), true);
        w.replaceThreeBefore("CommitFile", state);
        EXPECT_EQ(w.run(w.mount.commits.publish(node)).code(), Code::Io);
        EXPECT_EQ(w.get("/f").code(), Code::NotFound);
    }
}

} // namespace
} // namespace skua::test
