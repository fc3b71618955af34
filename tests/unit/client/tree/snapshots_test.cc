// Snapshots: the client library over real shards and a real coordinator.
#include "cdc/snapshots/jobs.h"
#include "client/tree/policy.h"
#include "client/tree/remove.h"
#include "client/tree/snapshots/changes.h"
#include "client/tree/snapshots/restore.h"
#include "core/store/kv_memory.h"
#include "tests/unit/support/snapshot_world.h"

namespace skua::test {
namespace {

const std::vector<std::string> kNone;

class RandomHistory : public testing::TestWithParam<u64> {
protected:
    void take() {
        const std::string name = std::to_string(names++);
        ASSERT_TRUE(w.take(name));
        taken[name] = w.tree("/v");
    }
    std::string any() { return std::next(taken.begin(), static_cast<std::ptrdiff_t>(random.below(taken.size())))->first; }
    void compareAll() {
        EXPECT_EQ(w.problems(), kNone);
        for (const auto& [name, tree] : taken) EXPECT_EQ(differenceOf(tree, w.tree("/v/.snapshots/" + name)), "") << name;
    }

    SnapshotWorld w;
    Diary diary{w.client, "/v", GetParam()};
    Random random{GetParam()};
    std::map<std::string, Tree> taken;
    u32 names = 0;
};

TEST_P(RandomHistory, SnapshotsStayAsTheyWereAndLeaveNothingBehind) {
    for (int round = 1; round <= 40 && !HasFailure(); round++) {
        w.write(diary, random.below(12));
        take();
        while (taken.size() > 1 + random.below(8)) EXPECT_EQ(w.remove(taken.extract(any()).key()), Code::Ok);
        if (round % 8 == 0) w.passDays();
        if (round % 4 == 0) compareAll();
    }
    for (const auto& [name, _] : taken) EXPECT_EQ(w.remove(name), Code::Ok);
    const auto listed = w.run(w.fs.list("/v")).value();
    for (const client::Listed& one : listed) EXPECT_TRUE(w.run(client::removeTree(w.fs, "/v/" + one.name)));
    w.passDays();
    EXPECT_EQ(w.problems(), kNone);
    EXPECT_EQ(w.rowsIn<shard::SavedRows>() + w.rowsIn<shard::KeptContents>() + w.rowsIn<shard::AnySnapshots>(), 0u);
    EXPECT_EQ(w.rowsIn<shard::SpanRows>() + w.rowsIn<shard::SmallContents>() + w.rowsIn<shard::PatchedPages>(), 0u);
    EXPECT_EQ(w.blocks(), 0u);
}

TEST_P(RandomHistory, ARestoreMakesTheVolumeEqualToTheSnapshot) {
    for (int round = 0; round < 10 && !HasFailure(); round++) {
        w.write(diary, 1 + random.below(25));
        take();
        const std::string name = any();
        const auto wanted = w.run(client::findSnapshot(w.client, w.volume, name));
        const auto before = w.take("before-" + std::to_string(round));
        client::Tally tally;
        const auto restored = w.run(client::restoreSnapshot(w.client, w.volume, wanted.value(), before.value(), tally));
        ASSERT_TRUE(restored) << restored.error().message();
        EXPECT_EQ(differenceOf(taken[name], w.tree("/v")), "") << round;
    }
    compareAll();
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomHistory, testing::Range<u64>(1, 9));

class Snapshots : public testing::Test {
protected:
    void overwrite(const std::string& path, u64 offset, const std::string& bytes) {
        client::Edit edit;
        edit.inode = w.run(w.fs.stat(path)).value().inode;
        edit.pieces.push_back({offset, Buffer::copyOf(bytes)});
        ASSERT_TRUE(w.run(client::editFile(w.client, edit)));
    }
    Code change(InodeId inode) {
        return w.cluster.ask(groupOf(inode.shard()), ClientId{5}, shard::SetAttr{inode, 0700, {}, {}, {}, {}}).code();
    }
    Code freeze(u64 number) { return w.tell(home, shard::Freeze{w.volume.id, {number}}).code(); }
    Code cut(u64 number) { return w.tell(home, shard::Cut{w.volume.id, {number}}).code(); }
    client::SnapshotList list() { return w.run(client::listSnapshots(w.client, w.volume)).value(); }
    Code schedule(const client::ScheduleChange& wish) { return w.run(client::setSchedule(w.client, w.volume, wish)).code(); }

    SnapshotWorld w;
    const ShardId home = w.volume.id.shard();
    const std::string large = World::bytes(300'000);
};

TEST_F(Snapshots, WithoutOneAWriteSavesNothing) {
    ASSERT_TRUE(w.take("of another volume"));
    ASSERT_TRUE(w.put("/outside", large));
    overwrite("/outside", 5, large);
    EXPECT_EQ(w.rowsIn<shard::SavedRows>(), 0u);
    EXPECT_EQ(w.run(w.fs.stat("/.snapshots")).code(), Code::NotFound);
}

TEST_F(Snapshots, AFileThatComesAndGoesAfterTheNewestOneLeavesNoRows) {
    ASSERT_TRUE(w.take("a"));
    ASSERT_TRUE(w.put("/v/f", large));
    ASSERT_TRUE(w.run(w.fs.unlink("/v/f")));
    EXPECT_EQ(w.rowsIn<shard::SavedRows>(), 1u); // the directory's times
}

TEST_F(Snapshots, APauseHoldsOnlyItsVolumeAndEndsWithTheCut) {
    ASSERT_EQ(freeze(100), Code::Ok);
    EXPECT_EQ(change(w.volume.id), Code::Busy);
    ASSERT_EQ(cut(100), Code::Ok);
    EXPECT_EQ(change(w.volume.id), Code::Ok);
    ASSERT_EQ(w.tell(kRoot.shard(), shard::Freeze{w.volume.id, {101}}).code(), Code::Ok);
    EXPECT_EQ(change(kRoot), Code::Ok);
}

TEST_F(Snapshots, ANewLeaderRefusesTheCutAlsoAfterARepeatedFreeze) {
    ASSERT_EQ(freeze(100), Code::Ok);
    w.cluster.restart(groupOf(home));
    EXPECT_EQ(freeze(100), Code::Ok);
    EXPECT_EQ(cut(100), Code::Expired);
}

TEST_F(Snapshots, APauseEndsByItselfAndThenTheCutIsRefused) {
    ASSERT_EQ(freeze(100), Code::Ok);
    w.cluster.advance(shard::kLongestPause);
    EXPECT_EQ(change(w.volume.id), Code::Ok);
    EXPECT_EQ(freeze(100), Code::Ok);
    EXPECT_EQ(cut(100), Code::Expired);
}

// The rows of a deleted snapshot pass to the older one in several steps, and writes come between them.
TEST_F(Snapshots, AWriteDuringADeletionDoesNotHideWhatAnOlderSnapshotReads) {
    constexpr int kFiles = 600;
    std::vector<InodeId> files;
    for (int n = 0; n < kFiles; n++) files.push_back(w.put("/v/" + std::to_string(n), "").value().inode);
    const Tree first = w.tree("/v");
    ASSERT_TRUE(w.take("older"));
    const SnapshotId newer = w.take("newer").value().id;
    for (const InodeId file : files) ASSERT_TRUE(w.run(w.fs.chmod(file, 0600)));
    w.cluster.allowLeaders(false);
    ASSERT_TRUE(w.tell(home, shard::DropSnapshot{w.volume.id, newer}));
    ASSERT_EQ(change(files.back()), Code::Ok);
    w.cluster.allowLeaders(true);
    w.passDays();
    EXPECT_EQ(differenceOf(first, w.tree("/v/.snapshots/older")), "");
    EXPECT_EQ(w.problems(), kNone);
}

TEST_F(Snapshots, BlocksThatOnlyASnapshotShowsAreListedForRepairAndScrubs) {
    const Attributes file = w.put("/v/f", large).value();
    const u64 blocks = w.blocks();
    ASSERT_TRUE(w.take("a"));
    overwrite("/v/f", 0, World::bytes(large.size(), 8));
    w.passDays();
    EXPECT_EQ(w.blocks(), 2 * blocks);
    EXPECT_EQ(w.tell(home, shard::Spans{file.content, {}, 0, 100}).value().spans.size(), 2u);
    EXPECT_EQ(w.get("/v/.snapshots/a/f").value(), large);
    EXPECT_GE(w.run(client::inspectSnapshots(w.client, w.volume)).value().kept_bytes, large.size());
}

TEST_F(Snapshots, AListingTakesBoundedStepsOverNamesThatCameLater) {
    for (const char* name : {"/v/a", "/v/b", "/v/c"}) ASSERT_TRUE(w.put(name, ""));
    const Tree then = w.tree("/v");
    ASSERT_TRUE(w.take("a"));
    w.cluster.allowLeaders(false);
    const InodeId file = w.run(w.fs.stat("/v/a")).value().inode;
    for (int n = 0; n < 20'000; n++) ASSERT_TRUE(w.run(w.client.metadata.names.link(file, w.volume.id, std::to_string(n))));
    w.transport.asked.clear();
    EXPECT_EQ(w.run(w.fs.list("/v/.snapshots/a")).value().size(), 3u);
    EXPECT_GE(w.transport.asked["ReadSnapshot"], 5u);
    EXPECT_EQ(differenceOf(then, w.tree("/v/.snapshots/a")), "");
}

TEST_F(Snapshots, ARestoreWorksBelowQuotas) {
    const InodeId dir = w.run(w.fs.mkdir("/v/alice", 0755, {})).value().inode;
    Policy quota;
    quota.quota_bytes = 1u << 30;
    quota.quota_root = dir;
    ASSERT_TRUE(w.run(client::setPolicy(w.client.metadata, dir, quota)));
    ASSERT_TRUE(w.put("/v/alice/f", large));
    const Tree then = w.tree("/v");
    const client::SnapshotInfo wanted = w.take("a").value();
    ASSERT_TRUE(w.run(w.fs.mkdir("/v/alice/d", 0755, {})));
    ASSERT_TRUE(w.run(w.fs.rename("/v/alice/f", "/v/alice/d/g")));
    client::Tally tally;
    EXPECT_TRUE(w.run(client::restoreSnapshot(w.client, w.volume, wanted, w.take("before").value(), tally)));
    EXPECT_EQ(differenceOf(then, w.tree("/v")), "");
    EXPECT_EQ(tally.bytes, 0u);
}

TEST_F(Snapshots, OneThatARecoveryHasLeftWithoutANameGoesWithTheNextOne) {
    ASSERT_TRUE(w.take("lost"));
    ASSERT_TRUE(w.take("kept"));
    w.cluster.damage(kCoordinatorGroup,
                     [&](store::Transaction& rows) { cdc::snapshots::Catalog::erase(rows, {w.volume.id, "lost"}); });
    ASSERT_TRUE(w.take("next"));
    EXPECT_EQ(w.rowsIn<shard::Snapshots>(), 2u * w.kShards);
}

TEST_F(Snapshots, NothingInThemCanBeChanged) {
    ASSERT_TRUE(w.put("/v/f", "old"));
    ASSERT_TRUE(w.take("a"));
    EXPECT_EQ(w.put("/v/.snapshots/a/new", large).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(w.fs.unlink("/v/.snapshots/a/f")).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(w.fs.rename("/v/.snapshots/a/f", "/v/g")).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(w.fs.link("/v/.snapshots/a/f", "/v/g")).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(w.fs.mkdir("/v/.snapshots/b", 0755, {})).code(), Code::ReadOnly);
    EXPECT_EQ(w.run(w.fs.truncate("/v/.snapshots/a/f", 0)).code(), Code::ReadOnly);
    EXPECT_EQ(w.get("/v/f").value(), "old");
}

TEST_F(Snapshots, ThoseOfTheRootShowOtherVolumesEmpty) {
    ASSERT_TRUE(w.put("/v/f", "secret"));
    ASSERT_TRUE(w.run(client::createSnapshot(w.client, {{}, "/"}, "a", "")));
    EXPECT_EQ(w.run(w.fs.list("/.snapshots/a/v")).value().size(), 0u);
    EXPECT_EQ(w.get("/.snapshots/a/v/f").code(), Code::NotFound);
}

TEST_F(Snapshots, AKeyNeedsRightsAndReachesOnlyThoseOfItsVolume) {
    const InodeId other = newVolume(w, "/other");
    ASSERT_TRUE(w.put("/v/f", "secret"));
    const SnapshotId id = w.take("a").value().id;
    KeyedClient stranger(w, keyOfVolume(other)), member(w, keyOfVolume(w.volume.id, "member"));
    EXPECT_EQ(member.get("/.snapshots/a/f").value(), "secret");
    EXPECT_EQ(member.send(kCoordinatorGroup, cdc::CreateSnapshot{w.volume.id, "b", ""}).code(), Code::Denied);
    EXPECT_EQ(member.send(kCoordinatorGroup, cdc::DeleteSnapshot{w.volume.id, "a"}).code(), Code::Denied);
    EXPECT_EQ(stranger.send(kCoordinatorGroup, cdc::ListSnapshots{w.volume.id}).code(), Code::Denied);
    const shard::Lookup lookup{w.volume.id, "f"};
    EXPECT_EQ(stranger.send(groupOf(home), shard::ReadSnapshot{false, w.volume.id, id, lookup}).code(), Code::Denied);
    EXPECT_FALSE(stranger.send(groupOf(home), shard::ReadSnapshot{false, other, shard::kPresent, lookup}));
}

TEST_F(Snapshots, AVolumeThatHasSomeIsNotRemoved) {
    ASSERT_TRUE(w.take("a"));
    EXPECT_EQ(w.run(client::removeVolume(w.client.metadata, "/v")).code(), Code::NotEmpty);
    ASSERT_EQ(w.remove("a"), Code::Ok);
    EXPECT_TRUE(w.run(client::removeVolume(w.client.metadata, "/v")));
}

TEST_F(Snapshots, TheirNumberAndTheirBytesHaveLimits) {
    ASSERT_TRUE(w.put("/v/f", large));
    for (std::size_t n = 0; n < cdc::kMostSnapshots; n++) ASSERT_TRUE(w.take(std::to_string(n)));
    EXPECT_EQ(w.take("one more").code(), Code::TooLarge);
    ASSERT_EQ(w.remove("0"), Code::Ok);
    EXPECT_EQ(w.take("1").code(), Code::Exists);
    overwrite("/v/f", 0, World::bytes(large.size(), 8));
    ASSERT_EQ(schedule({{}, {}, large.size() / 2}), Code::Ok);
    EXPECT_EQ(w.take("one more").code(), Code::OverQuota);
    EXPECT_EQ(list().snapshots.size(), cdc::kMostSnapshots - 1);
}

TEST_F(Snapshots, AScheduleDeletesOnlyItsOwnAndByCountHoweverTheClockJumps) {
    ASSERT_TRUE(w.take("by hand"));
    ASSERT_EQ(schedule({{}, {{{"hourly", kHour, 3}}}, {}}), Code::Ok);
    for (const u64 jump : {kHour, kHour, kHour, kHour, 1000 * kDay}) {
        w.cluster.advance(jump);
        w.cluster.settle();
    }
    const auto all = list().snapshots;
    ASSERT_EQ(all.size(), 4u);
    EXPECT_EQ(all[0].name, "by hand");
    EXPECT_EQ(std::ranges::count(all, "hourly", &client::SnapshotInfo::series), 3);
}

TEST_F(Snapshots, ADiffNamesWhatWasAddedRemovedRenamedAndModified) {
    for (const char* name : {"removed", "moved", "edited", "same"}) ASSERT_TRUE(w.put(std::string("/v/") + name, large));
    const client::SnapshotInfo from = w.take("from").value();
    ASSERT_TRUE(w.run(w.fs.mkdir("/v/d", 0755, {})));
    ASSERT_TRUE(w.take("between"));
    ASSERT_TRUE(w.run(w.fs.unlink("/v/removed")));
    ASSERT_TRUE(w.run(w.fs.rename("/v/moved", "/v/d/there")));
    overwrite("/v/edited", 2 * kPage + 1, "x");
    const client::SnapshotInfo to = w.take("to").value();
    store::KvMemory memory;
    client::Changes changes(memory);
    ASSERT_TRUE(w.run(changes.find(w.client, w.volume, from, to)));
    const client::SnapshotTree before(w.client, w.volume, from), after(w.client, w.volume, to);
    std::string told;
    const auto paths = w.run(client::pathsOfChanges(before, after, changes)).value();
    for (const client::ChangedPath& one : paths)
        told += fmt::format("{}{}{} ", "+->M"[static_cast<int>(one.kind)], one.old_path, one.path);
    EXPECT_EQ(told, "+/d >/moved/d/there M/edited -/removed ");
    EXPECT_EQ(changes.editedIn(changes.of(w.run(w.fs.stat("/v/edited")).value().inode).value()).value().bytes(), kPage);
}

} // namespace
} // namespace skua::test
