// What holds when other clients rename, replace and remove files: change times, and what a mount opens.
#include <sys/stat.h>
#include "client/tree/remove.h"
#include "client/vfs/name_checks.h"
#include "fuse/mount.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr pid_t kCat = 10, kShell = 11;

class NamesWorld : public World {
public:
    ~NamesWorld() { (void)run(mount.vfs.finish(std::make_shared<Event>())); }

    InodeId dir(const std::string& path, ShardId shard) {
        const std::size_t slash = path.rfind('/');
        const InodeId parent = slash == 0 ? kRoot : run(fs.stat(path.substr(0, slash)))->inode;
        for (int i = 0;; i++) { // the coordinator chooses the shard
            const std::string name = path + std::string(static_cast<std::size_t>(i), '_');
            const cdc::MakeDir make{parent, name.substr(slash + 1), 0755, 0, 0};
            const Attributes made = run(client.metadata.caller.mutate(kCoordinatorGroup, make))->made;
            if (made.inode.shard() != shard) continue;
            if (i > 0) EXPECT_TRUE(run(client::removeTree(fs, path)));
            if (i > 0) EXPECT_TRUE(run(fs.rename(name, path)));
            return made.inode;
        }
    }
    // What the kernel does with a name that it does not know.
    fuse::NodePtr look(InodeId dir, const std::string& name) {
        const client::Entry there = *run(client.metadata.inodes.lookup(dir, name));
        return mount.nodes.looked(there.inode, there.attributes, dir, name);
    }
    Result<shard::Open::Reply> opened(const fuse::NodePtr& node, pid_t who) {
        fuse::KernelCall call(mount, {0, 0, who});
        return run(openByName(mount.vfs, call, node));
    }
    Code open(const fuse::NodePtr& node, pid_t who) { return opened(node, who).code(); }
    Code change(const fuse::NodePtr& node, pid_t who) {
        fuse::KernelCall call(mount, {0, 0, who});
        return run(checkNames(mount.vfs, call, node)).code();
    }
    void rename(const std::string& from, const std::string& to, client::RenameFlags flags = {}) {
        EXPECT_TRUE(run(fs.rename(from, to, flags))) << from << " " << to;
    }

    fuse::Mount mount{client, {}};
};

TEST(Rename, MovesTheChangeTimeWhereverTheInodeLives) {
    NamesWorld w;
    w.dir("/a", ShardId{0});
    w.dir("/b", ShardId{1});
    w.dir("/c", ShardId{1});
    ASSERT_TRUE(w.put("/a/f", "f"));
    ASSERT_TRUE(w.put("/b/g", "g"));
    w.dir("/a/d", ShardId{2});
    w.dir("/a/e", ShardId{2});
    const auto moves = [&](const std::string& from, const std::string& to, client::RenameFlags flags = {}) {
        SCOPED_TRACE(from + " " + to);
        const Wall before = w.run(w.fs.stat(from))->ctime;
        const Wall other = flags.exchange ? w.run(w.fs.stat(to))->ctime : Wall{};
        w.pass(kSecond);
        const u64 asked = w.transport.asked["SetAttr"];
        w.rename(from, to, flags);
        EXPECT_LT(before, w.run(w.fs.stat(to))->ctime);
        if (flags.exchange) EXPECT_LT(other, w.run(w.fs.stat(from))->ctime);
        return w.transport.asked["SetAttr"] - asked;
    };
    EXPECT_EQ(moves("/a/f", "/a/f2"), 0u) << "one shard does it all";
    EXPECT_EQ(moves("/a/f2", "/b/f"), 1u) << "the inode stays where it is";
    EXPECT_EQ(moves("/b/f", "/b/f2"), 1u);
    EXPECT_EQ(moves("/b/f2", "/c/f"), 1u);
    EXPECT_EQ(moves("/c/f", "/a/f"), 0u);
    EXPECT_EQ(moves("/a/d", "/a/d2"), 1u);
    EXPECT_EQ(moves("/a/d2", "/b/d"), 0u) << "a directory learns of its new parent";
    EXPECT_EQ(moves("/b/d", "/a/d"), 0u);
    EXPECT_EQ(moves("/a/d", "/a/e"), 1u) << "over an empty directory";
    client::RenameFlags exchange;
    exchange.exchange = true;
    EXPECT_EQ(moves("/a/f", "/b/g", exchange), 2u);
    EXPECT_EQ(moves("/a/f", "/b/g", exchange), 0u);
}

TEST(Open, RefusesAFileThatHasAnotherNameByNow) {
    for (const u16 shard : {0, 1}) { // that of the inode; its directory is in 0
        NamesWorld w;
        const InodeId dir = w.dir("/d", ShardId{0});
        w.dir("/made", ShardId{shard});
        const auto put = [&](const std::string& name, const std::string& bytes) {
            ASSERT_TRUE(w.put("/made/f", bytes));
            w.rename("/made/f", "/d/" + name);
        };
        for (const std::string what : {"removed", "replaced", "renamed"}) {
            SCOPED_TRACE(what + " " + std::to_string(shard));
            put("f", "old");
            const fuse::NodePtr old = w.look(dir, "f");
            EXPECT_EQ(w.open(old, kCat), Code::Ok);
            EXPECT_EQ(w.change(old, kCat), Code::Ok);
            if (what == "removed") EXPECT_TRUE(w.run(w.fs.unlink("/d/f")));
            if (what == "replaced") put("f", "new");
            if (what == "renamed") w.rename("/d/f", "/d/f.bak");
            EXPECT_EQ(w.open(old, kCat), Code::Stale);
            EXPECT_EQ(w.change(old, kShell), Code::Stale) << "whoever asks";
            // Looked up again, and still this inode: a descriptor led there (/proc/self/fd/3).
            EXPECT_EQ(w.open(old, kCat), Code::Ok);
            EXPECT_EQ(w.change(old, kShell), Code::Ok);
            EXPECT_EQ(w.open(old, kCat), Code::Stale) << "another open";
            if (what == "replaced") {
                const fuse::NodePtr now = w.look(dir, "f");
                EXPECT_NE(now, old);
                EXPECT_EQ(w.open(now, kCat), Code::Ok);
                EXPECT_EQ(w.open(old, kShell), Code::Stale) << "the kernel may not have taken that in yet";
                w.pass(12 * kSecond);
                EXPECT_EQ(w.open(old, kCat), Code::Ok) << "by now it knows no name of it";
            }
        }
    }
}

TEST(Open, ChecksEveryNameByWhichTheKernelMayHaveComeToAFile) {
    NamesWorld w;
    ASSERT_TRUE(w.put("/a", "a"));
    ASSERT_TRUE(w.run(w.fs.link("/a", "/b")));
    const fuse::NodePtr node = w.look(kRoot, "a");
    EXPECT_EQ(w.look(kRoot, "b"), node);
    EXPECT_EQ(w.open(node, kCat), Code::Ok);
    ASSERT_TRUE(w.put("/a", "another"));
    EXPECT_EQ(w.open(node, kCat), Code::Stale) << "by a or by b: only the kernel knows";
    EXPECT_EQ(w.look(kRoot, "b"), node);
    EXPECT_EQ(w.open(node, kCat), Code::Ok) << "it is there under its other name";
    w.pass(12 * kSecond);
    EXPECT_EQ(w.look(kRoot, "b"), node);
    EXPECT_EQ(w.open(node, kCat), Code::Ok) << "the kernel does not use a any more without asking";
    // Too many to check each: the kernel is made to say which one it means.
    for (int i = 0; i < 40; i++) {
        ASSERT_TRUE(w.run(w.fs.link("/b", "/l" + std::to_string(i))));
        EXPECT_EQ(w.look(kRoot, "l" + std::to_string(i)), node);
    }
    EXPECT_EQ(w.open(node, kCat), Code::Stale);
    EXPECT_EQ(w.open(node, kCat), Code::Ok);
    w.pass(12 * kSecond);
    EXPECT_EQ(w.open(node, kCat), Code::Ok);
}

TEST(Open, WorksWithServersOfTheReleaseBefore) {
    NamesWorld w;
    w.transport.unknown.insert({groupOf(kRoot.shard()), shard::OpenNamed::kTag});
    ASSERT_TRUE(w.put("/f", "old"));
    const fuse::NodePtr old = w.look(kRoot, "f");
    EXPECT_EQ(w.open(old, kCat), Code::Ok);
    ASSERT_TRUE(w.put("/f", "new"));
    EXPECT_EQ(w.open(old, kCat), Code::Stale);
    EXPECT_EQ(w.open(w.look(kRoot, "f"), kCat), Code::Ok);
}

TEST(Content, IsReadAsLongAsTheKernelWasToldThatItIs) {
    NamesWorld w;
    const std::string before = World::bytes(5'000), more = World::bytes(20'000, 8);
    ASSERT_TRUE(w.put("/f", before));
    const fuse::NodePtr node = w.look(kRoot, "f");
    node->uses.open();
    w.mount.vfs.commits.contentOf(node).opened(*w.opened(node, kCat));
    client::Edit edit;
    edit.inode = node->id;
    edit.append.push_back(Buffer::copyOf(more));
    ASSERT_TRUE(w.run(client::editFile(w.client, std::move(edit))));
    w.pass(2 * kSecond);
    ASSERT_TRUE(w.run(w.mount.vfs.attributes.refresh(node)));
    EXPECT_EQ(w.mount.vfs.attributes.statOf(*node).st_size, 25'000);
    std::string got;
    const auto buffers = *w.run(node->content->read(0, 25'000));
    for (const Buffer& b : buffers) got += b.view();
    EXPECT_TRUE(got == before + more) << got.size();
    (void)w.run(w.mount.vfs.commits.closed(node, false));
}

} // namespace
} // namespace skua::test
