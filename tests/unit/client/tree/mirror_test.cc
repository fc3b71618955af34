// Mirrors between two volumes of one World, with interruptions anywhere.
#include "client/tree/snapshots/mirror.h"

#include "client/tree/policy.h"
#include "client/tree/snapshots/changes.h"
#include "core/data/name_order.h"
#include "core/store/kv_memory.h"
#include "tests/unit/support/snapshot_world.h"

namespace skua::test {
namespace {

// A client whose requests stop arriving after a number of them, as if its process had been killed.
class MortalClient final : net::Transport {
public:
    MortalClient(World& world, ClientId id, u64 requests) : world_(world), client(world.clock, *this, optionsOf(world, id)) {
        EXPECT_TRUE(world.run(client.start(kSecond)));
        left_ = requests;
    }
    ~MortalClient() override {
        client.stop();
        (void)world_.run(client.stopped());
    }
    MortalClient(const MortalClient&) = delete;

private:
    static client::ClientOptions optionsOf(const World& world, ClientId id) {
        client::ClientOptions options = world.client.options;
        options.client = id;
        options.limits.total_ns = kSecond;
        return options;
    }
    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override {
        if (request.kind == net::Kind::kGroup && left_ == 0) co_return Error(Code::Unavailable, "the process has ended");
        left_ -= request.kind == net::Kind::kGroup ? 1 : 0;
        co_return co_await world_.transport.call(std::move(to), std::move(request), limit_ns);
    }

    World& world_;
    u64 left_ = ~u64{0};

public:
    client::Client client;
};

class Mirrors : public testing::Test {
protected:
    Result<client::MirrorRound> round(client::MirrorOptions options = {}, u64 requests = ~u64{0}) {
        MortalClient process(w, ClientId{++processes}, requests);
        client::Mirror mirror(process.client, w.volume, process.client, copy, state);
        options.sizes = sizes;
        tally = {};
        const u64 begun = w.clock.now().value;
        auto done = w.run(mirror.round(options, tally));
        took_ns = w.clock.now().value - begun;
        return done;
    }
    void expectEqualAfterARound(client::MirrorOptions options = {}) {
        last = round(options);
        ASSERT_TRUE(last) << last.error().message();
        EXPECT_EQ(differenceOf(w.tree("/v/.snapshots/" + last->snapshot.name), w.tree("/copy")), "");
    }
    void edit(const std::string& path, client::Edit change) {
        change.inode = w.run(w.fs.stat(path)).value().inode;
        ASSERT_TRUE(w.run(client::editFile(w.client, change)));
    }
    void overwrite(const std::string& path, u64 offset, const std::string& bytes, std::optional<Wall> mtime = {}) {
        client::Edit change;
        change.pieces.push_back({offset, Buffer::copyOf(bytes)});
        change.mtime = mtime;
        edit(path, change);
    }

    SnapshotWorld w;
    const client::VolumeRef copy{newVolume(w, "/copy"), "/copy"};
    store::KvMemory state;
    client::SyncSizes sizes;
    client::Tally tally;
    Result<client::MirrorRound> last = Code::NotFound;
    u64 processes = 100, took_ns = 0;
};

class RandomMirrors : public Mirrors, public testing::WithParamInterface<u64> {
protected:
    // Half of the seeds take most directories and files for large ones.
    RandomMirrors() {
        if (GetParam() % 2 == 0) sizes = {.names = 2, .edit = 8 * kPage, .large_file = 2 * kPage};
    }

    Diary diary{w.client, "/v", GetParam()};
    Random random{GetParam()};
};

TEST_P(RandomMirrors, EachRoundCopiesOnlyTheChangesAndEqualsItsSnapshot) {
    for (int n = 0; n < 20 && !HasFailure(); n++) {
        w.write(diary, random.below(20));
        expectEqualAfterARound();
        EXPECT_EQ(last && last->compared, n == 0);
    }
    EXPECT_EQ(w.run(client::listSnapshots(w.client, w.volume)).value().snapshots.size(), 1u);
    EXPECT_EQ(w.run(client::listSnapshots(w.client, copy)).value().snapshots.size(), 1u);
}

TEST_P(RandomMirrors, ARoundGoesOnAfterCrashesAnywhere) {
    for (int n = 0; n < 15 && !HasFailure(); n++) {
        w.write(diary, random.below(20));
        for (u64 crashes = 1 + random.below(3); crashes > 0; crashes--) {
            (void)round({}, random.below(120));
            if (random.oneIn(2)) state.crash();
            if (random.oneIn(4)) w.write(diary, 3);
        }
        expectEqualAfterARound();
    }
}

TEST_P(RandomMirrors, PromotionUndoesAnUnfinishedRound) {
    w.write(diary, 30);
    expectEqualAfterARound();
    const Tree complete = w.tree("/copy");
    w.write(diary, 30);
    for (u64 requests = 20; w.tree("/copy") == complete; requests += 5) ASSERT_FALSE(round({}, requests));
    const auto promoted = w.run(client::promoteMirror(w.client, copy, tally));
    ASSERT_TRUE(promoted) << promoted.error().message();
    EXPECT_EQ(differenceOf(complete, w.tree("/copy")), "");
    EXPECT_EQ(round().code(), Code::Conflict);
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomMirrors, testing::Range<u64>(1, 7));

TEST_F(Mirrors, ASmallEditSendsItsPagesAndAHoleSendsNothing) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(4u << 20)));
    expectEqualAfterARound();
    overwrite("/v/f", 100 * kPage, std::string(kPage, 'x'));
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, kPage);
    client::Edit punch;
    punch.holes.push_back({1u << 20, {}});
    punch.hole_lengths.push_back(2u << 20);
    edit("/v/f", punch);
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, 0u);
}

TEST_F(Mirrors, WithoutItsStateItComparesAndCopiesOnlyWhatDiffers) {
    for (const char* path : {"/v/same", "/v/changed"}) ASSERT_TRUE(w.put(path, World::bytes(100'000)));
    expectEqualAfterARound();
    ASSERT_TRUE(w.put("/v/changed", "short"));
    ASSERT_TRUE(state.replace("", "\xff", {}));
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, 5u);
}

TEST_F(Mirrors, ItStopsAtAChangedTargetAndOverwritesItOnlyAfterASnapshot) {
    ASSERT_TRUE(w.put("/copy/theirs", "valuable"));
    EXPECT_EQ(round().code(), Code::Conflict);
    expectEqualAfterARound({.overwrite = true});
    EXPECT_EQ(w.get("/copy/.snapshots/" + last->overwritten + "/theirs").value(), "valuable");
    ASSERT_TRUE(w.put("/copy/more", "valuable"));
    EXPECT_EQ(round().code(), Code::Conflict);
    EXPECT_EQ(w.get("/copy/more").value(), "valuable");
}

TEST_F(Mirrors, ARefusedMirrorDeletesNoSnapshotOfAnotherOne) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(100'000)));
    for (u64 requests = 1; w.run(w.fs.stat("/copy")).value().entries == 0; requests++) ASSERT_FALSE(round({}, requests));
    const SnapshotId begun = client::Mirror(w.client, w.volume, w.client, copy, state).unfinished();
    store::KvMemory other_state;
    client::Mirror other(w.client, w.volume, w.client, copy, other_state);
    EXPECT_EQ(w.run(other.round({}, tally)).code(), Code::Conflict);
    expectEqualAfterARound();
    EXPECT_EQ(last->snapshot.id, begun);
}

TEST_F(Mirrors, AChangeBySomebodyElseDuringARoundNeverEntersACompleteCopy) {
    const std::vector<std::function<void()>> changes{
        [&] { EXPECT_TRUE(w.put("/copy/intruder", "x")); }, [&] { overwrite("/copy/same", 5, "wrong"); },
        [&] { EXPECT_TRUE(w.run(w.fs.unlink("/copy/same"))); },
        [&] { EXPECT_TRUE(w.run(w.fs.chmod(w.run(w.fs.stat("/copy/same")).value().inode, 0777))); }};
    for (const char* path : {"/v/same", "/v/edited"}) ASSERT_TRUE(w.put(path, World::bytes(100'000)));
    const auto interrupt = [&] {
        expectEqualAfterARound({.overwrite = true, .verify = true});
        overwrite("/v/edited", 0, std::to_string(processes));
        for (u64 requests = 1; client::Mirror(w.client, w.volume, w.client, copy, state).unfinished() == SnapshotId{}; requests++)
            ASSERT_FALSE(round({}, requests));
    };
    for (const auto& change : changes) {
        interrupt();
        change();
        for (int again = 0; again < 2; again++) EXPECT_EQ(round().code(), Code::Conflict);
    }
    interrupt();
    overwrite("/copy/edited", 50'000, "wrong"); // The mirror cannot tell this from its own change, so it copies the page.
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, 2 * kPage);
}

TEST_F(Mirrors, ALinkCountThatArrivesLateIsNoChangeOfTheTarget) {
    ASSERT_TRUE(w.put("/v/f", "x"));
    expectEqualAfterARound();
    const InodeId file = w.run(w.fs.stat("/copy/f")).value().inode;
    ASSERT_TRUE(w.run(w.fs.link("/copy/f", "/copy/g")));
    w.cluster.damage(groupOf(copy.id.shard()),
                     [&](store::Transaction& rows) { shard::Entries::erase(rows, {copy.id, hashOfName("g"), "g"}); });
    const auto twin = w.run(client::findSnapshot(w.client, copy, last->snapshot.name));
    client::Changes changes(state);
    ASSERT_TRUE(w.run(changes.find(w.client, copy, twin.value(), client::kPresentState)));
    EXPECT_FALSE(changes.of(file));
}

TEST_F(Mirrors, AnUnreadableFileStopsItOnlyUntilThatFileIsRemoved) {
    ASSERT_TRUE(w.put("/v/lost", World::bytes(100'000)));
    for (auto& [_, disk] : w.transport.disks) disk.blocks.clear();
    EXPECT_FALSE(round());
    ASSERT_TRUE(w.run(w.fs.unlink("/v/lost")));
    expectEqualAfterARound();
}

TEST_F(Mirrors, VerifyFindsBytesThatDifferUnderTheSameSizeAndTime) {
    const Attributes file = w.put("/v/f", World::bytes(100'000)).value();
    expectEqualAfterARound();
    overwrite("/copy/f", 5, "wrong", file.mtime);
    expectEqualAfterARound({.overwrite = true, .verify = true});
    EXPECT_EQ(last->mended, 1u);
}

TEST_F(Mirrors, AHalfCopiedEditIsNotTakenForEqualAfterTheStateIsLost) {
    constexpr u64 kEdited = 300; // pages, which need two edits of the target
    ASSERT_TRUE(w.put("/v/f", World::bytes(2 * kEdited * kPage)));
    expectEqualAfterARound();
    for (u64 n = 0; n < kEdited; n++) overwrite("/v/f", 2 * n * kPage, "new");
    const auto generation = [&] { return w.run(w.fs.stat("/copy/f")).value().generation; };
    const Generation before = generation();
    for (u64 requests = 1; generation() == before; requests++) ASSERT_FALSE(round({}, requests));
    ASSERT_TRUE(state.replace("", "\xff", {}));
    expectEqualAfterARound({.overwrite = true});
}

TEST_F(Mirrors, ASourceThatHasGoneBackInTimeDoesNotCostTheNewerCopy) {
    ASSERT_TRUE(w.put("/v/today", "work"));
    expectEqualAfterARound();
    ASSERT_EQ(w.remove(last->snapshot.name), Code::Ok); // as after the restore of yesterday's backup
    ASSERT_TRUE(w.run(w.fs.unlink("/v/today")));
    expectEqualAfterARound();
    const std::string kept = last->overwritten;
    ASSERT_NE(kept, "");
    expectEqualAfterARound();
    EXPECT_EQ(last->overwritten, "");
    EXPECT_EQ(w.get("/copy/.snapshots/" + kept + "/today").value(), "work");
}

TEST_F(Mirrors, AFileOverTheTargetsQuotaStopsItOnlyUntilThatFileIsRemoved) {
    Policy quota;
    quota.quota_bytes = 1u << 20;
    quota.quota_root = copy.id;
    ASSERT_TRUE(w.run(client::setPolicy(w.client.metadata, copy.id, quota)));
    expectEqualAfterARound({.overwrite = true});
    ASSERT_TRUE(w.put("/v/huge", World::bytes(4u << 20)));
    ASSERT_EQ(round().code(), Code::OverQuota);
    ASSERT_TRUE(w.put("/copy/theirs", "valuable"));
    ASSERT_TRUE(w.run(w.fs.unlink("/v/huge")));
    ASSERT_NO_FATAL_FAILURE(expectEqualAfterARound());
    EXPECT_EQ(w.get("/copy/.snapshots/" + last->overwritten + "/theirs").value(), "valuable");
}

TEST_F(Mirrors, APromotionDuringAnOverwriteChoosesTheLastCompleteCopy) {
    ASSERT_TRUE(w.put("/v/f", "good"));
    expectEqualAfterARound();
    ASSERT_TRUE(w.put("/copy/f", "damaged"));
    for (u64 requests = 1; client::Mirror(w.client, w.volume, w.client, copy, state).unfinished() == SnapshotId{}; requests++)
        ASSERT_FALSE(round({.overwrite = true}, requests));
    ASSERT_TRUE(w.run(client::promoteMirror(w.client, copy, tally)));
    EXPECT_EQ(w.get("/copy/f").value(), "good");
}

TEST_F(Mirrors, ALargeDirectoryIsCopiedAndComparedPageByPage) {
    sizes.names = 8;
    for (int n = 0; n < 100; n++) ASSERT_TRUE(w.put("/v/" + std::to_string(n), "x"));
    const client::DirectoryPages source(w.client.metadata.inodes, w.volume.id, client::Detail::kXattrs, sizes.names);
    const client::DirectoryPages nothing(w.client.metadata.inodes, {});
    for (client::PairedPages pages(source, nothing); !pages.ended();) EXPECT_LE(w.run(pages.next()).value().left.size(), 8u);
    expectEqualAfterARound();
    for (int n = 0; n < 100; n += 2) ASSERT_TRUE(w.run(w.fs.unlink("/v/" + std::to_string(n))));
    for (int n = 100; n < 130; n++) ASSERT_TRUE(w.put("/v/" + std::to_string(n), "x"));
    ASSERT_TRUE(state.replace("", "\xff", {}));
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, 30u);
}

TEST_F(Mirrors, ARoundKeepsItsChangesInItsStateAndErasesThemAfterwards) {
    expectEqualAfterARound();
    for (int n = 0; n < 300; n++) ASSERT_TRUE(w.put("/v/" + std::to_string(n), "x"));
    const auto isChange = [](const auto& row) { return row.first.starts_with('x'); };
    bool read_there = false;
    state.cold = [&](std::string_view key) { return read_there = read_there || key.starts_with('x'), false; };
    state.beginCachedOnly();
    expectEqualAfterARound();
    EXPECT_TRUE(read_there);
    EXPECT_EQ(std::ranges::count_if(state.rows(), isChange), 0);
}

TEST_F(Mirrors, AFullStateFolderDoesNotCostTheRoundItsSnapshot) {
    expectEqualAfterARound();
    ASSERT_TRUE(w.put("/v/f", "x"));
    const auto unfinished = [&] { return client::Mirror(w.client, w.volume, w.client, copy, state).unfinished(); };
    state.cold = [&](std::string_view key) { return state.fill(key.starts_with('s') || state.full()), false; }; // at an image
    state.beginCachedOnly();
    ASSERT_EQ(round().code(), Code::Io);
    state.cold = nullptr;
    state.fill(false);
    const SnapshotId begun = unfinished();
    expectEqualAfterARound();
    EXPECT_EQ(last->snapshot.id, begun);
}

class LargeFiles : public Mirrors {
protected:
    static constexpr u64 kStep = 512u << 10, kSize = 16 * kStep;
    LargeFiles() { sizes = {.edit = kStep, .large_file = kStep}; }

    // Interrupts rounds ever later, until the copy has had about half of its edits.
    void copyHalf() {
        const auto copied = [&] {
            const auto half = w.get("/copy/f");
            return half && half->size() >= kSize / 2 && half->substr(0, kSize / 2) == w.get("/v/f")->substr(0, kSize / 2);
        };
        for (u64 requests = 5; !copied(); requests += 3) ASSERT_FALSE(round({}, requests));
    }
    void expectOnlyTheRestToBeCopied() {
        ASSERT_NO_FATAL_FAILURE(copyHalf());
        expectEqualAfterARound();
        EXPECT_LE(tally.bytes, kSize / 2 + kStep);
    }
    static std::string otherBytes() {
        std::string bytes = World::bytes(kSize);
        std::ranges::reverse(bytes);
        return bytes;
    }
};

TEST_F(LargeFiles, AnInterruptedCopyGoesOnWhereItWas) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(kSize)));
    expectOnlyTheRestToBeCopied();
}

TEST_F(LargeFiles, SoDoesALargeEdit) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(kSize)));
    expectEqualAfterARound();
    overwrite("/v/f", 0, otherBytes());
    expectOnlyTheRestToBeCopied();
}

TEST_F(LargeFiles, SoDoesAFileThatWasReplacedInPlace) {
    const Attributes file = w.put("/v/f", World::bytes(kSize)).value();
    const Attributes other = w.put("/other", otherBytes()).value();
    expectEqualAfterARound();
    client::FileCopies copies(w.client, w.client, 0, kStep, tally);
    ASSERT_TRUE(w.run(copies.replaceBytes(w.volume.id, other, file.inode)));
    expectOnlyTheRestToBeCopied();
}

TEST_F(LargeFiles, ACrashCostsOnlyWhatWasCopiedSinceTheStateWasFlushed) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(kSize)));
    ASSERT_NO_FATAL_FAILURE(copyHalf());
    ASSERT_TRUE(state.flush());
    const Generation flushed = w.run(w.fs.stat("/copy/f")).value().generation;
    for (u64 requests = 5; w.run(w.fs.stat("/copy/f")).value().generation == flushed; requests++) {
        ASSERT_FALSE(round({}, requests));
        state.crash();
    }
    expectEqualAfterARound();
    EXPECT_LE(tally.bytes, kSize / 2 + kStep);
}

TEST_F(LargeFiles, ACopyThatSomebodyElseHasEditedBeginsAgainEvenIfItKeptItsTime) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(kSize)));
    ASSERT_NO_FATAL_FAILURE(copyHalf());
    overwrite("/copy/f", 5, "wrong", w.run(w.fs.stat("/copy/f")).value().mtime);
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, kSize);
}

TEST(CopyProgress, ACopyThatHasGoneBackToAnEarlierStepBeginsAgain) {
    World w;
    store::KvMemory state;
    client::Images images(state, w.clock, false);
    const shard::ContentVersion wanted{ContentId{7}, Generation{1}};
    client::CopyProgress first(images, kRoot, wanted);
    std::vector<Attributes> steps(1);
    ASSERT_TRUE(first.begin(steps.back()));
    for (const u64 offset : {kPage, 2 * kPage}) {
        client::Edit edit;
        first.prepare(edit);
        Attributes next = steps.back();
        next.generation.value++;
        next.mtime = edit.mtime.value_or(Wall{});
        first.reached(offset, steps.emplace_back(next));
    }
    EXPECT_TRUE(client::CopyProgress(images, kRoot, wanted).resume(steps[2]));
    EXPECT_FALSE(client::CopyProgress(images, kRoot, wanted).resume(steps[1]));
}

TEST_F(LargeFiles, TheCopyGetsTheFullSpansOfItsPolicy) {
    sizes.edit.reset();
    constexpr u32 kSpan = 12u << 20;
    Policy policy;
    policy.span = kSpan;
    ASSERT_TRUE(w.run(client::setPolicy(w.client.metadata, copy.id, policy)));
    ASSERT_TRUE(w.put("/v/f", std::string(3 * kSpan + kStep, 'x')));
    ASSERT_TRUE(round({.overwrite = true}));
    const auto spans = w.run(w.client.metadata.contents.open(w.run(w.fs.stat("/copy/f")).value().inode)).value().spans;
    ASSERT_EQ(spans.size(), 4u);
    EXPECT_EQ(spans.back().offset, 3 * kSpan);
}

TEST_F(LargeFiles, ACopyOfAnEarlierVersionBeginsAgain) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(kSize)));
    ASSERT_NO_FATAL_FAILURE(copyHalf());
    overwrite("/v/f", 5, "newer");
    ASSERT_EQ(w.remove(w.run(client::listSnapshots(w.client, w.volume)).value().snapshots.back().name), Code::Ok);
    expectEqualAfterARound();
    EXPECT_EQ(tally.bytes, kSize);
}

TEST_F(Mirrors, ItKeepsToItsBandwidth) {
    ASSERT_TRUE(w.put("/v/f", World::bytes(4u << 20)));
    expectEqualAfterARound({.bytes_per_s = 1u << 20});
    EXPECT_GT(took_ns, 3800 * kMillisecond);
    EXPECT_LT(took_ns, 5 * kSecond);
}

} // namespace
} // namespace skua::test
