// What a mount does with files, without a kernel: its Mount over the client's made-up world.
#include <filesystem>
#include <fstream>
#include "client/data/edit.h"
#include "client/vfs/commit/leaving.h"
#include "client/vfs/file.h"
#include "client/vfs/vfs.h"
#include "fuse/waiting.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr u64 kMib = 1u << 20;

class MountWorld : public World {
public:
    using World::World;
    ~MountWorld() { (void)run(mount.finish(std::make_shared<Event>())); }

    // As open(O_CREAT | O_WRONLY) does.
    vfs::NodePtr create(const std::string& name, InodeId dir = kRoot) {
        auto made = run(mount.names.makeOurs(mount.nodes.of(mount.nodes.inoOf(dir)), name, 0644, {}, false));
        CHECK(made.has_value());
        (*made)->uses.open();
        return *made;
    }
    void write(const vfs::NodePtr& node, const std::string& bytes) {
        const std::span<const u8> all(reinterpret_cast<const u8*>(bytes.data()), bytes.size());
        EXPECT_TRUE(node->content->write(node->content->size(), all, false, mount.now()));
        (void)run(mount.commits.writeBehind(node));
    }
    // As close() does.
    Result<> close(const vfs::NodePtr& node) {
        auto done = run(mount.commits.publish(node));
        node->errors.setTold(!done);
        (void)run(mount.commits.closed(node, true));
        return done;
    }
    u64 garbage() { return run(client.metadata.usage())->garbage_blocks; }

    vfs::Front front;
    vfs::Vfs mount{client, front, {}};
};

TEST(Mount, ACommittedFileKeepsNoReservationAlive) {
    MountWorld w;
    const vfs::NodePtr node = w.create("f");
    w.write(node, World::bytes(2 * kMib));
    w.pass(20 * kMinute);
    EXPECT_EQ(w.transport.asked["KeepReservation"], 1u) << "it needs its ids yet";
    ASSERT_TRUE(w.close(node));
    ASSERT_TRUE(node->uses.any()) << "the kernel knows it";
    w.pass(2 * kHour);
    EXPECT_EQ(w.transport.asked["KeepReservation"], 1u);
}

// A file that is open here, and whose later spans are gone once another client has changed it.
class ChangedFile : public MountWorld, public ::testing::Test {
public:
    static Policy smallSpans() {
        Policy policy = geometry::defaultPolicy(8);
        policy.cell = kPage;
        policy.span = 4 * kPage; // so an open brings only the first spans
        return policy;
    }
    ChangedFile() : MountWorld(8, smallSpans()) {
        EXPECT_TRUE(run(file.open(call, mount.nodes.of(put("/f", before)->inode.value), O_RDWR)));
    }
    ~ChangedFile() override { EXPECT_TRUE(run(file.close(call))); }

    void writeHere(u64 offset, bool append) {
        const u8 byte = 'x';
        EXPECT_TRUE(run(file.write(call, {offset, {&byte, 1}, append})));
    }
    void cutElsewhere(const std::string& then_appended = "") {
        client::Edit edit;
        edit.inode = file.node()->id;
        edit.cut = edit.size = kTail + 10;
        EXPECT_TRUE(run(client::editFile(client, edit)));
        edit.cut = edit.size = std::nullopt;
        edit.append.push_back(Buffer::copyOf(then_appended));
        if (!then_appended.empty()) EXPECT_TRUE(run(client::editFile(client, edit)));
    }
    std::string read(u64 offset) {
        const auto got = run(file.read(call, offset, kMib, 0, false));
        if (!got) return got.error().message();
        std::string all;
        for (const Buffer& piece : *got) all += piece.view();
        return all;
    }

    static constexpr u64 kTail = 4 * kMib;
    const std::string before = bytes(kTail + 100), rest = before.substr(kTail, 10);
    vfs::Call call{{}};
    vfs::File file{mount};
};

TEST_F(ChangedFile, AReadEndsWhereTheFileWasCut) {
    cutElsewhere();
    EXPECT_EQ(read(kTail), rest);
}

TEST_F(ChangedFile, AReadEndsWhereTheFileWasCutUnderUncommittedWrites) {
    writeHere(0, false);
    cutElsewhere();
    EXPECT_EQ(read(kTail), rest);
}

TEST_F(ChangedFile, UncommittedAppendsFollowTheEndWhereTheFileWasCut) {
    writeHere(0, true);
    cutElsewhere();
    EXPECT_EQ(read(kTail), rest + "x");
}

TEST_F(ChangedFile, NewBytesAreNotCutToTheOldLength) {
    const std::string more(200, 'n');
    cutElsewhere(more);
    EXPECT_EQ(read(kTail), rest + more);
}

TEST(Mount, WhatWasStoredInVainIsGivenBackWithTheCommit) {
    MountWorld w;
    // Somebody else makes the name meanwhile: the bytes are laid over that file, and stored anew.
    const vfs::NodePtr taken = w.create("taken");
    w.write(taken, World::bytes(5 * kMib));
    ASSERT_TRUE(w.put("/taken", "theirs"));
    ASSERT_TRUE(w.close(taken));
    EXPECT_TRUE(*w.get("/taken") == World::bytes(5 * kMib));
    w.pass(kSecond);
    EXPECT_EQ(w.garbage(), 6u) << "a span of 4 + 2";
    // What was sent already is changed.
    const vfs::NodePtr changed = w.create("changed");
    std::string bytes = World::bytes(20 * kMib);
    w.write(changed, bytes);
    w.pass(kSecond);
    EXPECT_TRUE(changed->content->write(0, std::span<const u8>(reinterpret_cast<const u8*>("new"), 3), false, w.mount.now()));
    bytes.replace(0, 3, "new");
    ASSERT_TRUE(w.close(changed));
    EXPECT_TRUE(*w.get("/changed") == bytes);
    w.pass(kSecond);
    EXPECT_EQ(w.garbage(), 12u);
    // Nothing was in vain: nobody is asked.
    const u64 asked = w.transport.asked["AbandonBlocks"];
    const vfs::NodePtr plain = w.create("plain");
    w.write(plain, bytes);
    ASSERT_TRUE(w.close(plain));
    w.pass(kSecond);
    EXPECT_EQ(w.transport.asked["AbandonBlocks"], asked);
}

// A laptop that slept, or a mount that was cut off: the shard has forgotten its reservation.
TEST(Mount, AFileIsWholeThoughItsWriterWasAwayForHours) {
    for (const bool lets_go : {false, true})     // of what disks have
        for (const bool notices : {false, true}) // while it writes, or only at the end
            for (const u64 more : {20u}) {       // MiB that are written afterwards
                SCOPED_TRACE(std::to_string(lets_go) + std::to_string(notices) + " " + std::to_string(more));
                MountWorld w;
                std::vector<vfs::NodePtr> nodes;
                for (const std::string name : {"a", "b"}) {
                    nodes.push_back(w.create(name));
                    nodes.back()->uses.countDirect(lets_go);
                }
                const std::string before = World::bytes(50 * kMib), after = World::bytes(more * kMib + 5, 9);
                for (const auto& node : nodes) {
                    w.write(node, before);
                    w.pass(kSecond);
                    w.write(node, "x");
                    EXPECT_EQ(node->content->overlay().anySent(), lets_go);
                }
                w.cluster.advance(2 * kHour);
                w.cluster.settle();
                if (notices) w.pass(16 * kMinute);
                for (const auto& node : nodes) {
                    for (u64 at = 0; at < after.size(); at += kMib) w.write(node, after.substr(at, kMib));
                    const Result<> closed = w.close(node);
                    ASSERT_TRUE(closed) << closed.error().message();
                }
                for (const std::string name : {"a", "b"}) EXPECT_TRUE(*w.get("/" + name) == before + "x" + after);
            }
}

TEST(Mount, HolesCostNothing) {
    MountWorld w;
    for (const u64 size : {u64{200} << 40, kMaxFileSize}) {
        const vfs::NodePtr node = w.create("f" + std::to_string(size));
        const std::string data = World::bytes(3 * kMib);
        w.write(node, data);
        const std::span<const u8> one(reinterpret_cast<const u8*>("1"), 1);
        EXPECT_TRUE(node->content->write(50ull << 40, one, false, w.mount.now()));
        node->content->truncate(size, w.mount.now());
        auto seek = [&](u64 from, bool to_data) { return *w.run(node->content->seek(from, to_data)); };
        auto check = [&] {
            EXPECT_EQ(seek(0, false), data.size());
            EXPECT_LE(seek(data.size(), true), 50ull << 40);
            EXPECT_GT(seek(data.size(), true), (50ull << 40) - 64 * kMib);
            EXPECT_EQ(w.run(node->content->seek((50ull << 40) + 64 * kMib, true)).code(), Code::NoAttribute);
            EXPECT_EQ((*w.run(node->content->read(50ull << 40, 1)))[0].view(), "1");
        };
        check();
        ASSERT_TRUE(w.run(w.mount.commits.publish(node)));
        check();
        // An edit that is not committed yet leaves the holes that are there.
        EXPECT_TRUE(node->content->write(0, one, false, w.mount.now()));
        check();
        ASSERT_TRUE(w.close(node));
        auto reader = w.run(w.fs.open(node->id));
        ASSERT_TRUE(reader);
        EXPECT_EQ((*reader)->size(), size);
    }
}

TEST(Mount, WhoAsksForTheMountPointWaitsLessThanASecondForServers) {
    MountWorld w;
    ASSERT_TRUE(w.run(w.mount.space.learn()));
    const u64 blocks = w.run(w.mount.space.statfs(kRoot))->f_blocks;
    EXPECT_GT(blocks, 0u);
    const vfs::NodePtr root = w.mount.nodes.of(1);
    ASSERT_TRUE(w.run(w.mount.attributes.refresh(root)));
    w.pass(kMinute);
    w.transport.shards_away = w.transport.registry_away = true;
    for (int i = 0; i < 3; i++) {
        const u64 before = w.clock.now().value;
        EXPECT_TRUE(w.run(w.mount.space.learn()));
        EXPECT_TRUE(w.run(w.mount.attributes.refresh(root)));
        EXPECT_LE(w.clock.now().value - before, i == 0 ? 1500 * kMillisecond : 0) << "both, the first time";
    }
    EXPECT_EQ(w.run(w.mount.space.statfs(kRoot))->f_blocks, blocks);
}

// Nobody writes for days: what was sent is sent anew in time, before disks forget it.
TEST(Mount, AFileThatStaysOpenAfterwardsNeedsNothingThatWasSentBefore) {
    MountWorld w;
    w.mount.startBackground();
    const vfs::NodePtr node = w.create("f");
    node->uses.countDirect(1);
    const std::string bytes = World::bytes(50 * kMib);
    w.write(node, bytes);
    w.pass(kSecond);
    w.write(node, "x");
    ASSERT_TRUE(node->content->overlay().anySent());
    std::map<u32, std::set<BlockId>> old;
    for (auto& [id, disk] : w.transport.disks)
        for (auto& [block, stored] : disk.blocks) old[id].insert(block);
    w.cluster.advance(2 * kHour);
    w.cluster.settle();
    for (int i = 0; i < 5; i++) { // reservations are asked for every 15 minutes, files looked at every 10
        w.pass(10 * kMinute);
        w.cluster.settle();
    }
    for (auto& [id, blocks] : old)
        for (const BlockId& block : blocks) w.transport.disks.at(id).blocks.erase(block);
    ASSERT_TRUE(w.close(node));
    EXPECT_TRUE(*w.get("/f") == bytes + "x");
}

// What was appended is in the file once, whether the commit that nobody heard of was applied or not, and what came after it too.
TEST(Mount, WhatWasAppendedIsThereOnceThoughNobodyHeardOfItsCommit) {
    MountWorld w;
    auto append = [&](const vfs::NodePtr& node, const std::string& bytes) {
        const std::span<const u8> all(reinterpret_cast<const u8*>(bytes.data()), bytes.size());
        EXPECT_TRUE(node->content->write(node->content->size(), all, true, w.mount.now()));
    };
    auto open = [&](const std::string& name, const std::string& bytes) {
        const Attributes there = *w.put("/" + name, bytes);
        const vfs::NodePtr node = w.mount.nodes.looked(there.inode, there, kRoot, name);
        node->uses.open();
        EXPECT_TRUE(w.run(w.mount.commits.contentOf(node).ensureBase()));
        return node;
    };
    const std::string small = "small\n", large = World::bytes(300'000), none;
    struct Case {
        bool fresh;
        const std::string &before, &ours;
        std::string commit;
    };
    int n = 0;
    for (const Case& c : {Case{true, none, small, "CommitFile"},
                          {true, none, large, "CommitFile"},
                          {false, none, small, "EditContent"},
                          {false, none, large, "SetContent"},
                          {false, small, small, "EditContent"},
                          {false, large, small, "EditContent"}})
        for (const bool applied : {true, false})
            for (const std::string after : {"", "after\n"})
                for (const std::string theirs : {"", "theirs, and longer\n"}) {
                    const std::string name = "log" + std::to_string(n++);
                    SCOPED_TRACE(name + " " + c.commit + (applied ? " applied " : " lost ") + std::to_string(c.before.size()) +
                                 " " + after + theirs);
                    const vfs::NodePtr node = c.fresh ? w.create(name) : open(name, c.before);
                    append(node, c.ours);
                    w.transport.unanswered = c.commit;
                    w.transport.arrives = applied;
                    EXPECT_EQ(w.run(w.mount.commits.publish(node)).code(), Code::OutcomeUnknown);
                    w.transport.unanswered.clear();
                    std::string expected = c.before + c.ours;
                    if (!theirs.empty() && (applied || !c.fresh)) {
                        client::Edit edit;
                        edit.inode = node->id;
                        edit.append.push_back(Buffer::copyOf(theirs));
                        ASSERT_TRUE(w.run(client::editFile(w.client, std::move(edit))));
                        expected = applied ? expected + theirs : c.before + theirs + c.ours;
                    }
                    if (!after.empty()) append(node, after);
                    // An edit leaves no name in the file: if others went on from there, nobody can say whether it was applied.
                    const bool known = !(applied && !theirs.empty() && c.commit == "EditContent");
                    EXPECT_EQ(w.close(node).code(), known ? Code::Ok : Code::OutcomeUnknown);
                    if (known) expected += after;
                    const std::string got = *w.get("/" + name);
                    EXPECT_TRUE(got == expected) << got.size() << " bytes, expected " << expected.size();
                }
}

// Two commits are on their way, and the first one is applied after the second was sent.
TEST(Mount, WhatWasAppendedIsThereOnceThoughItsCommitCameLate) {
    MountWorld w;
    auto append = [&](const vfs::NodePtr& node, const std::string& bytes) {
        const std::span<const u8> all(reinterpret_cast<const u8*>(bytes.data()), bytes.size());
        EXPECT_TRUE(node->content->write(node->content->size(), all, true, w.mount.now()));
    };
    for (const bool fresh : {false, true}) {
        const std::string name = fresh ? "fresh" : "there", before = fresh ? "" : "before\n";
        vfs::NodePtr node;
        if (fresh) {
            node = w.create(name);
        } else {
            const Attributes there = *w.put("/" + name, before);
            node = w.mount.nodes.looked(there.inode, there, kRoot, name);
            node->uses.open();
            EXPECT_TRUE(w.run(w.mount.commits.contentOf(node).ensureBase()));
        }
        w.transport.unanswered = fresh ? "CommitFile" : "EditContent";
        w.transport.arrives = false;
        append(node, "one\n");
        EXPECT_EQ(w.run(w.mount.commits.publish(node)).code(), Code::OutcomeUnknown);
        append(node, "two\n");
        EXPECT_EQ(w.run(w.mount.commits.publish(node)).code(), Code::OutcomeUnknown);
        w.transport.unanswered.clear();
        w.transport.arriveLate();
        append(node, "three\n");
        EXPECT_TRUE(w.close(node));
        EXPECT_EQ(*w.get("/" + name), before + "one\ntwo\nthree\n");
    }
}

TEST(Mount, AShardThatIsAwayHoldsUpNoFilesOfOthersInTheEnd) {
    MountWorld w;
    // A folder on another shard than the root's.
    InodeId there = kRoot;
    for (int i = 0; there.shard() == kRoot.shard(); i++) {
        const auto made = w.run(w.fs.mkdir("/d" + std::to_string(i), 0755, {}));
        ASSERT_TRUE(made);
        there = made->inode;
    }
    const std::string small = World::bytes(100), large = World::bytes(64 << 10);
    // Many more than are committed at a time; whatever the order, some of the others come last.
    for (int i = 0; i < 400; i++) {
        const std::string& bytes = i % 10 == 0 ? large : small;
        w.write(w.create("f" + std::to_string(i), there), bytes);
        if (i % 4 == 0) w.write(w.create("f" + std::to_string(i)), bytes);
    }
    w.transport.away = groupOf(there.shard());
    auto done = std::make_shared<Event>();
    w.mount.start(commitAll(w.mount, done));
    w.pass(4 * kSecond);
    EXPECT_TRUE(uncommitted(w.mount).starts_with("400 files")) << uncommitted(w.mount);
    for (int i = 0; i < 400; i += 4) EXPECT_TRUE(w.get("/f" + std::to_string(i))) << i;
    EXPECT_FALSE(done->isSet());
    w.transport.away = kRegistryGroup;
    w.pass(10 * kSecond);
    EXPECT_TRUE(done->isSet());
    EXPECT_EQ(uncommitted(w.mount), "");
}

TEST(Waiting, AWordThatFindsNoRoomIsNotTakenForNone) {
    const std::string dir = ::testing::TempDir() + "skua-word-" + std::to_string(::getpid()), file = dir + "/lost";
    std::filesystem::create_directories(dir);
    fuse::leaveWord(file, "1 file\n");
    std::filesystem::create_symlink("/dev/full", file + ".new");
    fuse::leaveWord(file, "2 files\n");
    std::string said;
    std::getline(std::ifstream(file) >> std::ws, said);
    EXPECT_EQ(said, "1 file");
    EXPECT_FALSE(std::filesystem::exists(std::filesystem::symlink_status(file + ".new")));
    std::filesystem::remove_all(dir);
}

TEST(Mount, AFileThatIsDroppedWaitsForNoDisks) {
    client::Services::Patience hard;
    hard.hard = true;
    MountWorld w(8, geometry::defaultPolicy(8), 3, hard);
    std::vector<std::string> told;
    w.client.services.setWaiting([&](const std::string& missing) { told.push_back(missing); });
    for (u32 i : {2u, 4u, 7u, 8u}) w.fault(i).refuse = true;
    const vfs::NodePtr node = w.create("f");
    w.write(node, World::bytes(60 * kMib)); // more spans than are sent at a time
    w.pass(kMinute);
    ASSERT_EQ(told.size(), 1u) << "it waits";
    w.mount.names.drop(node);
    (void)w.run(w.mount.commits.closed(node, true));
    w.pass(10 * kSecond);
    ASSERT_EQ(told.size(), 2u) << "still";
    EXPECT_EQ(told[1], "");
}

} // namespace
} // namespace skua::test
