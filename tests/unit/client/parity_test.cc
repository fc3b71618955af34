// Wrong parity is refused at the commit, or is never turned into wrong bytes and is found by the scrub.
#include "client/data/reader.h"
#include "tests/unit/support/snapshot_world.h"

namespace skua::test {
namespace {

constexpr u64 kFileBytes = 6u << 20; // One span of 4+2, whose blocks have two pieces.

class Parity : public SnapshotWorld, public ::testing::Test {
public:
    // As below level 12.
    void putUnchecked() {
        run(client.metadata.reservations.take(volume.id.shard())).value().from->level = 0;
        ASSERT_TRUE(put("/v/f", data));
        ASSERT_FALSE(span().checked);
    }
    shard::Open::Reply opened(const std::string& path = "/v/f") {
        return run(client.metadata.contents.open(run(fs.open(path)).value()->attributes().inode)).value();
    }
    SpanRecord span(const std::string& path = "/v/f") { return opened(path).spans.at(0); }
    FakeTransport::Disk& diskOf(u32 index) { return transport.disks.at(span().blocks[index].service.value); }
    // The disk computes the page sums when it is read, so they fit.
    void spoil(u32 index) { diskOf(index).blocks.at(span().blocks[index].id).bytes[5000] ^= 1; }
    u64 countFetchedBytes(client::FileReader& reader, u64 offset) {
        u64 fetched = 0;
        transport.hardware = [&fetched](const blocks::Request& request, u64) { return count(request, fetched); };
        std::string page(kPage, '\0');
        EXPECT_TRUE(run(reader.read(offset, {reinterpret_cast<u8*>(page.data()), page.size()})));
        EXPECT_TRUE(page == data.substr(offset, kPage));
        transport.hardware = nullptr;
        return fetched;
    }
    shard::RecordParity recordOf(const SpanRecord& s) {
        shard::RecordParity record{opened().attributes.content, s.offset, s.geometry, {}};
        for (const BlockRef& block : s.blocks) record.sums.push_back(block.sum);
        return record;
    }

    const std::string data = bytes(kFileBytes);

private:
    static Task<> count(const blocks::Request& request, u64& fetched) {
        if (const auto* read = std::get_if<blocks::ReadBlock>(&request)) fetched += read->length;
        co_return;
    }
};

TEST_F(Parity, ACommitWithBlocksThatDoNotFitIsRefused) {
    client::NewId id = run(client.metadata.reservations.take(volume.id.shard())).value();
    client::SpanWriter writer(client, id, id.content(), geometry::defaultPolicy(8), 0, kFileBytes);
    ASSERT_EQ(writer.fill({reinterpret_cast<const u8*>(data.data()), data.size()}), data.size());
    const shard::SpanWithProofs right = run(writer.finish()).value();
    const auto stage = [&](const shard::SpanWithProofs& s) {
        return cluster
            .ask(groupOf(volume.id.shard()), client.options.client, shard::StageSpans{id.reservation(), id.content(), {s}})
            .code();
    };
    shard::SpanWithProofs wrong = right;
    std::swap(wrong.span.blocks[4], wrong.span.blocks[5]);
    std::swap(wrong.proofs[4], wrong.proofs[5]);
    EXPECT_EQ(stage(wrong), Code::Corrupt);
    std::swap(wrong.proofs[4].fingerprint, wrong.proofs[5].fingerprint);
    EXPECT_EQ(stage(wrong), Code::Invalid) << "the receipts cover the fingerprints";
    EXPECT_EQ(stage(right), Code::Ok);
}

TEST_F(Parity, ADegradedReadOfAPageFetchesOnlyThatPageOfEachBlock) {
    for (const u32 away : {6u, 7u, 8u}) fault(away).refuse = true; // So one block is left out.
    ASSERT_TRUE(put("/v/f", data));
    EXPECT_TRUE(span().checked);
    diskOf(span().blocks[0].service.value != 0 ? 0 : 1).fault.refuse = true;
    client::FileReader reader(client, opened());
    for (const u64 offset : {u64{kPage}, u64{kPage} + span().geometry.cell})
        EXPECT_LE(countFetchedBytes(reader, offset), 5 * kPage);
}

TEST_F(Parity, AnUncheckedSpanIsVerifiedByWholeBlocksOnce) {
    putUnchecked();
    diskOf(0).fault.refuse = true;
    client::FileReader reader(client, opened());
    EXPECT_GE(countFetchedBytes(reader, kPage), kFileBytes);
    EXPECT_LE(countFetchedBytes(reader, 9 * u64{kPage}), 5 * kPage);
}

TEST_F(Parity, AReaderPassesOverOneWrongParityBlock) {
    putUnchecked();
    spoil(4);
    diskOf(1).fault.refuse = true;
    const auto back = get("/v/f");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_TRUE(*back == data);
}

TEST_F(Parity, AReaderPassesOverTheOtherWrongParityBlock) {
    putUnchecked();
    spoil(5);
    diskOf(4).fault.delay_ns = 10 * kMillisecond;
    diskOf(1).fault.refuse = true;
    EXPECT_TRUE(get("/v/f").value() == data);
}

TEST_F(Parity, AReaderFailsIfAllParityIsWrongUntilTheDataIsBack) {
    putUnchecked();
    spoil(4);
    spoil(5);
    diskOf(1).fault.refuse = true;
    EXPECT_TRUE(get("/v/f").error().detail.contains("parity was stored wrongly"));
    diskOf(1).fault.refuse = false;
    pass(kMinute);
    EXPECT_TRUE(get("/v/f").value() == data);
}

TEST_F(Parity, TheScrubsRecordDropsWrongBlocksAlsoInSnapshots) {
    putUnchecked();
    ASSERT_TRUE(take("before"));
    client::Edit edit;
    edit.inode = opened().attributes.inode;
    edit.cut = edit.size = kFileBytes - kPage;
    ASSERT_TRUE(run(client::editFile(client, edit)));
    const ShardId home = edit.inode.shard();
    shard::RecordParity record = recordOf(span());
    record.sums[0]++;
    EXPECT_EQ(tell(home, record).code(), Code::NotFound) << "other data";
    record.sums[0]--;
    record.sums[5]++;
    EXPECT_EQ(cluster.ask(groupOf(home), client.options.client, record).code(), Code::Denied);
    EXPECT_EQ(tell(home, record).value().wrong, 1u);
    for (const SpanRecord& now : {span(), span("/v/.snapshots/before/f")}) {
        EXPECT_TRUE(now.checked);
        EXPECT_NE(now.blocks[4].service.value, 0u);
        EXPECT_EQ(now.blocks[5], (BlockRef{{}, {}, record.sums[5], false})) << "repair owes it, with the right sum";
    }
    EXPECT_EQ(problems(), std::vector<std::string>());
}

} // namespace
} // namespace skua::test
