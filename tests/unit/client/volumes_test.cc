// Volumes, and what the limits of a key allow in them.
#include <sys/stat.h>
#include "client/admin/check/fsck.h"
#include "client/data/edit.h"
#include "client/data/folds.h"
#include "client/tree/policy.h"
#include "tests/common/shard_invariants.h"
#include "tests/unit/support/keyed_client.h"

namespace skua::test {
namespace {

constexpr u64 kLong = 3u << 20;
constexpr u8 bitOf(net::Right right) { return static_cast<u8>(right); }

class Volumes : public testing::Test {
protected:
    void TearDown() override {
        if (!damaged) EXPECT_EQ(problems(), std::set<std::string>());
    }
    std::set<std::string> problems() {
        std::set<std::string> all = w.run(admin::fsck(w.client)).value().problems;
        for (u16 s = 0; s < w.client.cluster.shards(); s++)
            for (std::string& one : shard::invariants::checkShard(w.cluster.rows(groupOf(ShardId{s}))))
                all.insert(std::move(one));
        return all;
    }
    Attributes stat(const std::string& path) { return w.run(w.fs.stat(path)).value(); }
    InodeId mkdir(const std::string& path) { return w.run(w.fs.mkdir(path, 0755, {})).value().inode; }
    net::Limits keyWith(u8 rights) const { return {"lab-1", lab, rights, std::nullopt}; }
    template <class Change>
    void damage(InodeId inode, Change change) {
        damaged = true;
        w.cluster.damage(groupOf(inode.shard()), change);
    }

    World w;
    const InodeId lab = newVolume(w, "/lab"), office = newVolume(w, "/office");
    bool damaged = false;
};

TEST_F(Volumes, AConfinedKeySeesItsVolumeAsTheRoot) {
    KeyedClient key(w, keyOfVolume(lab));
    ASSERT_TRUE(w.put("/office/plan", "secret"));
    ASSERT_TRUE(w.run(key.fs.mkdir("/a/b", 0755, {}, true)));
    ASSERT_TRUE(key.put("/a/b/long", World::bytes(kLong)));
    EXPECT_EQ(key.get("/../a/b/long").value(), World::bytes(kLong));
    EXPECT_EQ(w.get("/lab/a/b/long").value(), World::bytes(kLong));
    EXPECT_EQ(key.get("/../office/plan").code(), Code::NotFound);
    EXPECT_EQ(w.run(key.client.metadata.usage()).value().bytes, kLong);
}

TEST_F(Volumes, AListHasTheUsageAndQuotaOfEach) {
    mkdir("/groups");
    newVolume(w, "/groups/small", {1000, 0});
    ASSERT_TRUE(w.put("/lab/f", "12345"));
    ASSERT_TRUE(w.put("/lab/f", "123"));
    ASSERT_TRUE(w.run(client::removeVolume(w.client.metadata, "/office")));
    const auto volumes = w.run(client::listVolumes(w.client)).value();
    ASSERT_EQ(volumes.size(), 2u);
    EXPECT_EQ(volumes[0].path, "/groups/small");
    EXPECT_EQ(volumes[0].quota.bytes, 1000u);
    EXPECT_EQ(volumes[1].totals.bytes, 3);
    EXPECT_EQ(volumes[1].totals.past_bytes, 5);
    EXPECT_EQ(w.put("/groups/small/f", std::string(1001, 'x')).code(), Code::OverQuota);
}

TEST_F(Volumes, NothingIsRenamedOrLinkedBetweenThem) {
    for (int n = 0; n < 3; n++) mkdir("/lab/d" + std::to_string(n)); // one in each shard
    ASSERT_TRUE(w.put("/office/f", "x"));
    mkdir("/office/dir");
    for (const std::string to : {"/lab/d0", "/lab/d1", "/lab/d2", ""}) {
        EXPECT_EQ(w.run(w.fs.rename("/office/f", to + "/f")).code(), Code::CrossDevice) << to;
        EXPECT_EQ(w.run(w.fs.rename("/office/dir", to + "/dir")).code(), Code::CrossDevice) << to;
        EXPECT_EQ(w.run(w.fs.link("/office/f", to + "/f")).code(), Code::CrossDevice) << to;
    }
    EXPECT_EQ(w.run(w.fs.rename("/office/dir", "/lab/d0", {.exchange = true})).code(), Code::CrossDevice);
    EXPECT_EQ(w.run(w.fs.rename("/office", "/lab/office")).code(), Code::CrossDevice);
    mkdir("/groups");
    EXPECT_TRUE(w.run(w.fs.rename("/office", "/groups/office"))) << "a volume may move within the root volume";
}

TEST_F(Volumes, ARemovedDirectoryComesBackOnlyInItsOwnVolume) {
    const InodeId dir = mkdir("/office/dir");
    ASSERT_TRUE(w.run(w.fs.rmdir("/office/dir")));
    const Wall until = w.run(w.client.metadata.past.list(office)).value().at(0).until;
    EXPECT_EQ(w.run(w.client.metadata.past.undelete(office, "dir", until, dir, lab, "dir")).code(), Code::CrossDevice);
    EXPECT_TRUE(w.run(w.client.metadata.past.undelete(office, "dir", until, dir, office, "dir")));
}

TEST_F(Volumes, TheyDoNotNestAndOnlyTheirOwnCommandRemovesThem) {
    EXPECT_EQ(w.run(client::makeVolume(w.client, "/lab/inner", {})).code(), Code::Invalid);
    EXPECT_EQ(w.run(w.fs.rmdir("/lab")).code(), Code::NotPermitted);
    mkdir("/plain");
    EXPECT_EQ(w.run(w.fs.rename("/plain", "/lab")).code(), Code::NotPermitted);
    EXPECT_EQ(w.run(client::removeVolume(w.client.metadata, "/plain")).code(), Code::Invalid);
    EXPECT_EQ(w.run(client::volumeAt(w.client.metadata, "/plain")).code(), Code::Invalid);
    ASSERT_TRUE(w.put("/lab/f", "x"));
    EXPECT_EQ(w.run(client::removeVolume(w.client.metadata, "/lab")).code(), Code::NotEmpty);
}

TEST_F(Volumes, ASessionLeasesDirectoriesOfOneVolumeOnly) {
    const GroupId group = groupOf(lab.shard());
    InodeId outside;
    for (int n = 0; outside.none() || outside.shard() != lab.shard(); n++) outside = mkdir("/d" + std::to_string(n));
    const ClientId me{5};
    const auto ids = w.cluster.ask(group, me, shard::ReserveIds{10}).value();
    const auto dir = [&](u64 n) {
        return InodeId::make(InodeType::kDirectory, (ids.first + n) | InodeId::kByShard, lab.shard());
    };
    const u64 session = dir(0).value;
    EXPECT_TRUE(w.cluster.ask(group, me, shard::MakeDirHere{lab, "a", ids.reservation, dir(0), 0755, 0, 0, session})->leased);
    EXPECT_FALSE(
        w.cluster.ask(group, me, shard::MakeDirHere{outside, "b", ids.reservation, dir(1), 0755, 0, 0, session})->leased);
    EXPECT_EQ(w.cluster.ask(group, me, shard::TakeLease{outside, session, {}}).code(), Code::Conflict);
    EXPECT_TRUE(w.cluster.ask(group, me, shard::EndLeases{session}));
}

TEST_F(Volumes, AReadOnlyKeyReadsAndTakesSharedLocks) {
    const InodeId file = w.put("/lab/f", World::bytes(kLong)).value().inode;
    KeyedClient key(w, keyWith(0));
    EXPECT_EQ(key.get("/f").value(), World::bytes(kLong));
    const auto refused = key.put("/g", "x");
    EXPECT_EQ(refused.code(), Code::ReadOnly);
    EXPECT_TRUE(refused.error().detail.contains("the key 'lab-1' lacks the right 'write'")) << refused.error().detail;
    EXPECT_EQ(w.run(key.fs.mkdir("/d", 0755, {})).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(key.fs.unlink("/f")).code(), Code::ReadOnly);
    shard::SetLock lock{file, {}, {}};
    lock.lock.type = LockType::kExclusive;
    EXPECT_EQ(key.send(groupOf(file.shard()), lock).code(), Code::ReadOnly);
    lock.lock.type = LockType::kShared;
    EXPECT_TRUE(key.send(groupOf(file.shard()), lock));
    const InodeId dir = mkdir("/lab/d");
    EXPECT_TRUE(key.send(groupOf(dir.shard()), shard::Hold{{dir}, {}, false}));
    EXPECT_TRUE(w.run(w.fs.rmdir("/lab/d"))) << "a read-only key keeps nobody from removing a directory";
}

TEST_F(Volumes, PurgingAndPoliciesNeedTheirRights) {
    ASSERT_TRUE(w.put("/lab/f", "x"));
    const Wall until = w.run(w.client.metadata.names.unlink(lab, "f")).value().until;
    Policy kept;
    kept.retention = 1;
    KeyedClient plain(w, keyOfVolume(lab));
    EXPECT_EQ(w.run(plain.client.metadata.past.purgeEntry(lab, "f", until)).code(), Code::Denied);
    EXPECT_EQ(w.run(client::setPolicy(plain.client.metadata, lab, kept)).code(), Code::Denied);
    KeyedClient strong(w, keyWith(bitOf(net::Right::kWrite) | bitOf(net::Right::kPurge) | bitOf(net::Right::kPolicy)),
                       ClientId{78});
    EXPECT_TRUE(w.run(strong.client.metadata.past.purgeEntry(lab, "f", until)));
    EXPECT_TRUE(w.run(client::setPolicy(strong.client.metadata, lab, kept)));
    EXPECT_EQ(w.run(client::makeVolume(strong.client, "/inner", {})).code(), Code::Denied);
}

TEST_F(Volumes, AConfinedKeyCannotLiftItsQuota) {
    const InodeId small = newVolume(w, "/small", {1000, 0});
    KeyedClient key(w, {"small-1", small, bitOf(net::Right::kWrite) | bitOf(net::Right::kPolicy), std::nullopt});
    const InodeId dir = w.run(key.fs.mkdir("/d", 0755, {})).value().inode;
    Policy own = w.run(key.client.metadata.policies.stored(small)).value().own;
    own.retention = 1;
    EXPECT_TRUE(w.run(client::setPolicy(key.client.metadata, small, own)));
    own.quota_bytes = 2000;
    EXPECT_EQ(w.run(client::setPolicy(key.client.metadata, small, own)).code(), Code::Denied);
    EXPECT_EQ(key.send(groupOf(dir.shard()), shard::SetPolicy{dir, std::nullopt, {}}).code(), Code::Denied);
    EXPECT_EQ(key.send(groupOf(dir.shard()), shard::JoinQuota{{}, {}}).code(), Code::Denied);
    EXPECT_EQ(key.put("/d/f", std::string(1001, 'x')).code(), Code::OverQuota);
}

TEST_F(Volumes, ASquashedKeyOwnsAllThatItMakesAndGivesNoPrivileges) {
    net::Limits limits = keyOfVolume(lab);
    limits.squash = {1000, 100};
    KeyedClient key(w, limits);
    const GroupId group = groupOf(lab.shard());
    EXPECT_EQ(key.send(kCoordinatorGroup, cdc::MakeDir{lab, "d", 02755, 0, 0}).value().made.uid, 1000u);
    const InodeId file = key.put("/f", "x").value().inode;
    shard::SetAttr set{file, {}, 0, 0, {}, {}};
    EXPECT_EQ(key.send(group, set).value().attributes.gid, 100u);
    set.mode = 04755;
    EXPECT_EQ(key.send(group, set).code(), Code::Denied);
    EXPECT_EQ(key.send(group, shard::MakeNode{lab, "disk", {}, {}, S_IFBLK | 0666}).code(), Code::Denied);
    EXPECT_EQ(key.send(group, shard::SetXattr{file, {"security.capability", {"x"}}}).code(), Code::Denied);
    ASSERT_TRUE(w.run(w.fs.chmod(file, 04755)));
    ASSERT_TRUE(w.run(key.fs.truncate("/f", 5)));
    EXPECT_EQ(stat("/lab/f").mode & 07777, 0755u) << "it has changed a program that runs with other rights";
}

TEST_F(Volumes, ASquashedKeyThatFoldsOrTakesOverAProgramEndsItsPrivileges) {
    net::Limits limits = keyOfVolume(lab);
    limits.squash = {1000, 100};
    KeyedClient key(w, limits);
    client::Edit edit;
    edit.inode = w.put("/lab/f", World::bytes(kLong)).value().inode;
    edit.pieces.push_back({5, Buffer::copyOf(std::string("patch"))});
    ASSERT_TRUE(w.run(client::editFile(w.client, edit)));
    ASSERT_TRUE(w.run(w.fs.chmod(edit.inode, 04755)));
    ASSERT_TRUE(w.run(client::foldWindow(key.client, edit.inode, w.client.metadata.policies.lastOf(lab), 0)));
    EXPECT_EQ(stat("/lab/f").mode & 07777, 0755u);
    ASSERT_TRUE(w.run(w.fs.chmod(edit.inode, 06755)));
    ASSERT_TRUE(key.send(groupOf(edit.inode.shard()), shard::SetAttr{edit.inode, {}, 0, 0, {}, {}}));
    EXPECT_EQ(stat("/lab/f").mode & 07777, 0755u);
}

TEST_F(Volumes, AConfinedKeyWritesTheFirstSpansOfASmallFileAnewWhenADiskHasMoved) {
    KeyedClient key(w, keyOfVolume(lab));
    client::Edit edit;
    edit.inode = key.put("/f", "small").value().inode;
    edit.append.push_back(Buffer::copyOf(World::bytes(kLong)));
    w.transport.before = [this](const std::string& name) {
        if (name != "EditContent" || w.transport.asked[name] > 1) return;
        const auto used = [](const auto& disk) { return !disk.second.blocks.empty(); };
        w.moveDisk(std::ranges::find_if(w.transport.disks, used)->first);
    };
    ASSERT_TRUE(w.run(client::editFile(key.client, edit)));
    EXPECT_EQ(w.transport.asked["EditContent"], 2u);
    EXPECT_TRUE(key.get("/f").value() == "small" + World::bytes(kLong));
}

TEST_F(Volumes, AConfinedKeyDoesNotLearnTheQuotaAboveItsVolume) {
    const InodeId groups = mkdir("/groups");
    Policy limited;
    limited.quota_bytes = 12345;
    limited.quota_root = groups;
    ASSERT_TRUE(w.run(client::setPolicy(w.client.metadata, groups, limited)));
    const InodeId inner = newVolume(w, "/groups/inner");
    KeyedClient key(w, keyOfVolume(inner));
    EXPECT_EQ(w.run(key.client.metadata.policies.stored(inner)).value().resolved.quota_bytes, 0u);
    EXPECT_FALSE(key.put("/f", std::string(20'000, 'x')));
}

TEST_F(Volumes, ReadingAndWritingOutliveTheRetirementOfTheClustersKey) {
    KeyedClient key(w, keyOfVolume(lab));
    const std::string data = World::bytes(kLong);
    ASSERT_TRUE(key.put("/old", data));
    const auto reader = std::move(w.run(key.fs.open("/old")).value());
    const auto rotate = [this] {
        const net::Generation old = w.keys().inUse();
        const auto next = static_cast<u16>(old.number() + 1);
        ASSERT_TRUE(w.keys().takeGenerations({ClusterId{1}, {{old, net::Keys::randomGeneration(ClusterId{1}, next)}}}));
        w.keys().follow({false, next, next});
    };
    rotate();
    std::string read(kLong, '\0');
    EXPECT_EQ(w.run(reader->read(0, {reinterpret_cast<u8*>(read.data()), read.size()})).value(), kLong);
    EXPECT_EQ(read, data);
    // Between the receipts and their commit, too.
    w.transport.before = [&](const std::string& name) {
        if (name == "CommitFile" && w.keys().inUse().number() == 1) rotate();
    };
    ASSERT_TRUE(key.put("/new", data));
    EXPECT_EQ(key.get("/new").value(), data);
}

TEST_F(Volumes, FsckFindsANameThatCrossesVolumes) {
    const InodeId file = w.put("/lab/f", "x").value().inode;
    damage(file, [&](store::Transaction& rows) {
        shard::Inode row = shard::Inodes::get(rows, {file}).value_or(shard::Inode{});
        row.volume = office;
        shard::Inodes::put(rows, {file}, row);
    });
    const auto found = w.run(admin::fsck(w.client)).value().problems;
    EXPECT_TRUE(found.contains("inode " + std::to_string(file.value) + " has a name in another volume"));
    EXPECT_TRUE(
        found.contains("shard " + std::to_string(file.shard().value) + ": the totals of a volume differ from what it has"));
}

TEST_F(Volumes, FsckFindsAContentOfAnotherVolume) {
    const Attributes file = w.put("/f", World::bytes(kLong)).value();
    damage(file.inode, [&](store::Transaction& rows) { shard::ContentVolumes::put(rows, {file.content}, {lab}); });
    const auto found = w.run(admin::fsck(w.client)).value().problems;
    ASSERT_EQ(found.size(), 1u);
    EXPECT_TRUE(found.begin()->contains("is in another volume than its content"));
}

TEST_F(Volumes, NothingIsLeftOfAVolumeThatIsRemovedAndPurged) {
    ASSERT_TRUE(w.put("/lab/f", World::bytes(kLong)));
    ASSERT_TRUE(w.run(w.fs.truncate("/lab/f", 1000)));
    ASSERT_TRUE(w.run(w.fs.unlink("/lab/f")));
    ASSERT_TRUE(w.run(client::removeVolume(w.client.metadata, "/lab")));
    for (int day = 0; day < 3; day++) w.cluster.advance(8 * kDay), w.cluster.settle();
    EXPECT_FALSE(w.run(client::volumeTotals(w.client)).value().contains(lab));
}

class FullVolumes : public Volumes {
protected:
    // A twentieth of the disks is 4 MB.
    void disksAreFullFor(u64 seconds) {
        auto hints = w.transport.map.disks;
        for (registry::DiskHint& hint : hints) hint.free = 1, hint.used = 10'000'000;
        for (u64 passed = 0; passed < seconds; passed += 5) {
            w.shardDisks->hear(hints);
            w.cluster.advance(4 * kSecond);
            w.cluster.settle();
        }
    }
    void leavePast(const std::string& volume, int files) {
        for (int n = 0; n < files; n++) {
            ASSERT_TRUE(w.put(volume + "/f" + std::to_string(n), World::bytes(kLong)));
            ASSERT_TRUE(w.run(w.fs.unlink(volume + "/f" + std::to_string(n))));
        }
        w.cluster.advance(kHour);
    }
    std::size_t pastIn(InodeId volume) { return w.run(w.client.metadata.past.list(volume)).value().size(); }
};

TEST_F(FullVolumes, TheVolumeWithTheMostPastVersionsLosesThemFirst) {
    leavePast("/office", 1); // its retention would end first
    leavePast("/lab", 12);
    disksAreFullFor(20);
    EXPECT_LT(pastIn(lab), 12u);
    EXPECT_EQ(pastIn(office), 1u);
    disksAreFullFor(600);
    EXPECT_EQ(pastIn(lab) + pastIn(office), 0u);
}

} // namespace
} // namespace skua::test
