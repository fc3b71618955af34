// What a mount tells the servers of reads, and what a crash leaves of a rename with a whiteout: its Mount over the client's
// made-up world, without a kernel.
#include <sys/mount.h>
#include "client/vfs/commit/leaving.h"
#include "client/vfs/vfs.h"
#include "client/vfs/whiteout.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

class Mounted : public World {
public:
    ~Mounted() { (void)run(mount.finish(std::make_shared<Event>())); }

    // As the kernel knows it after a lookup.
    vfs::NodePtr file(const std::string& name, const std::string& bytes) {
        const Attributes there = *put("/" + name, bytes);
        return mount.nodes.looked(there.inode, there, kRoot, name);
    }
    std::vector<shard::DirEntry> listed() {
        return run(client.metadata.inodes.readDir(kRoot, 2, 100, client::Detail::kAttributes))->entries;
    }

    vfs::Front front;
    vfs::Vfs mount{client, front, {}};
};

TEST(AccessTimes, ManyReadsAreOneRequest) {
    Mounted w;
    const vfs::NodePtr node = w.file("f", "text");
    const u64 before = w.transport.asked["SetAttr"];
    for (int i = 0; i < 1000; i++) w.mount.accessTimes.read(node);
    const Wall read = w.mount.accessTimes.of(*node);
    EXPECT_EQ(read, w.clock.wall()) << "programs here see it at once";
    EXPECT_EQ(w.transport.asked["SetAttr"], before) << "no read waits for a commit";
    w.pass(10 * kSecond);
    EXPECT_EQ(w.transport.asked["SetAttr"], before + 1);
    EXPECT_EQ(w.run(w.client.metadata.inodes.getAttr(node->id))->atime, read);
    // It was read since it was changed: that is enough for two days.
    for (int hour = 0; hour < 47; hour++) {
        w.pass(kHour);
        w.mount.accessTimes.read(node);
    }
    EXPECT_EQ(w.transport.asked["SetAttr"], before + 1);
    w.pass(kHour);
    w.mount.accessTimes.read(node);
    w.pass(10 * kSecond);
    EXPECT_EQ(w.transport.asked["SetAttr"], before + 2);
}

TEST(AccessTimes, AMountThatBecameReadOnlySendsNothing) {
    Mounted w;
    const vfs::NodePtr node = w.file("f", "text");
    const u64 before = w.transport.asked["SetAttr"];
    w.mount.accessTimes.read(node);
    w.mount.accessTimes.flags = [] { return static_cast<unsigned long>(MS_RDONLY); };
    w.pass(10 * kSecond);
    EXPECT_EQ(w.transport.asked["SetAttr"], before);
    EXPECT_EQ(w.mount.accessTimes.of(*node), node->attributes.atime);
}

TEST(Whiteout, ACrashLosesNoNameAndWhatItLeavesIsHiddenAndGoes) {
    Mounted w;
    const vfs::NodePtr node = w.file("old", "text");
    auto prepare = [&](std::string& from) {
        vfs::Whiteout whiteout(w.mount, w.mount.nodes.of(1), "old");
        unsigned flags = 0;
        EXPECT_TRUE(w.run(whiteout.prepare(w.mount.nodes.of(1), "new", from, flags)));
        return whiteout;
    };
    std::string from = "old";
    (void)prepare(from);
    // The driver ends here: the file has its name, and nobody sees the others.
    EXPECT_EQ(*w.get("/old"), "text");
    for (const shard::DirEntry& entry : w.listed()) {
        EXPECT_EQ(vfs::Whiteout::hidden(entry), entry.name != "old") << entry.name;
        const u64 made = entry.attributes->ctime.value;
        EXPECT_FALSE(vfs::Whiteout::left(entry, Wall{made + 50 * kSecond})) << "somebody may be at work";
        EXPECT_EQ(vfs::Whiteout::left(entry, Wall{made + 70 * kSecond}), entry.name != "old");
    }
    EXPECT_EQ(w.listed().size(), 3u);
    // The same again finds them, and ends well.
    vfs::Whiteout again = prepare(from);
    EXPECT_TRUE(w.run(w.client.metadata.names.rename(kRoot, from, kRoot, "new", {})));
    EXPECT_EQ(*w.get("/old"), "text") << "both names, as with any rename between directories";
    EXPECT_EQ(*w.get("/new"), "text");
    EXPECT_TRUE(w.run(again.finish(Ok{})));
    const auto entries = w.listed();
    ASSERT_EQ(entries.size(), 2u);
    for (const shard::DirEntry& entry : entries) EXPECT_EQ(S_ISCHR(entry.attributes->mode), entry.name == "old");
    // A user's file is nobody's leftover, whatever its name.
    shard::DirEntry mine = entries[0];
    for (const char* name : {".skua-moving-", ".skua-moving-0000000000000001", ".skua-whiteout-"}) {
        mine.name = name;
        mine.attributes = node->attributes;
        EXPECT_FALSE(vfs::Whiteout::hidden(mine)) << name;
    }
}

} // namespace
} // namespace skua::test
