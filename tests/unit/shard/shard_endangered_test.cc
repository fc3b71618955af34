// Endangered: contents that miss blocks are named, whatever is missing, in answers that stay small.
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

struct EndangeredFiles : testing::Test {
    ContentWorld w;
    ContentWorld::Ids ids = w.reserve();
    void TearDown() override { EXPECT_EQ(w.problems(), ""); }

    Attributes fileOn(const std::string& name, u32 first_service, std::optional<u32> left_out = {}) {
        const ContentId content = ids.content();
        SpanWithProofs s = w.span(ids, content, 0, 5'000, kCopies, first_service);
        if (left_out) {
            s.span.blocks[*left_out] = BlockRef{};
            s.proofs[*left_out] = Proof{};
        }
        auto made = w.write(w.commit(ids, name, ContentWorld::contentOf(content, {s})));
        EXPECT_TRUE(made) << made.error().message();
        return made ? made->attributes : Attributes{};
    }
    // All answers joined: content -> spans, unreadable.
    std::map<ContentId, std::pair<u32, u32>> ask(std::vector<BlockServiceId> lost, int* answers = nullptr) {
        std::map<ContentId, std::pair<u32, u32>> all;
        Endangered op;
        op.lost = std::move(lost);
        for (int i = 0; i < 1'000; i++) {
            const auto reply = w.read(op);
            EXPECT_TRUE(reply) << reply.error().message();
            if (!reply) return all;
            if (answers) ++*answers;
            for (const EndangeredContent& c : reply->contents) {
                all[c.content].first += c.spans;
                all[c.content].second += c.unreadable;
            }
            if (reply->end) return all;
            op.content = reply->content;
            op.offset = reply->offset;
        }
        ADD_FAILURE() << "the answers do not end";
        return all;
    }
};
using Found = std::map<ContentId, std::pair<u32, u32>>;

TEST_F(EndangeredFiles, WholeFilesAreNotListed) {
    fileOn("whole", 1);
    ASSERT_TRUE(w.write(w.commit(ids, "inline", ContentWorld::inlineOf(ids.content(), "hello"))));
    EXPECT_EQ(ask({}), Found{});
    EXPECT_EQ(ask({{9}}), Found{}) << "a lost disk that has none of their blocks";
}

TEST_F(EndangeredFiles, AFileThatWasWrittenOneCopyShortIsListed) {
    fileOn("whole", 1);
    const Attributes short_one = fileOn("short", 1, 2);
    EXPECT_EQ(ask({}), (Found{{short_one.content, {1, 0}}}));
}

TEST_F(EndangeredFiles, FilesOnALostDiskAreListedAndWhatCannotBeReadIsNamedSo) {
    const Attributes a = fileOn("a", 1), b = fileOn("b", 3); // on disks 1 to 3, and 3 to 5
    EXPECT_EQ(ask({{3}}), (Found{{a.content, {1, 0}}, {b.content, {1, 0}}}));
    EXPECT_EQ(ask({{1}, {2}}), (Found{{a.content, {1, 0}}}));
    EXPECT_EQ(ask({{1}, {2}, {3}}), (Found{{a.content, {1, 1}}, {b.content, {1, 0}}}));
}

TEST_F(EndangeredFiles, ABadBlockIsAMissingOne) {
    const Attributes a = fileOn("a", 1);
    const auto opened = w.read(Open{a.inode});
    ASSERT_TRUE(w.write(ReportBad{{2}, {opened->spans[0].blocks[1].id}}));
    EXPECT_EQ(ask({}), (Found{{a.content, {1, 0}}}));
    EXPECT_EQ(ask({{2}}), (Found{{a.content, {1, 0}}})) << "bad and lost is one block";
}

TEST_F(EndangeredFiles, WhatIsStillBeingWrittenIsNotListed) {
    const ContentId content = ids.content();
    ASSERT_TRUE(w.write(StageSpans{ids.reservation, content, {w.span(ids, content, 0, 5'000)}}));
    EXPECT_EQ(ask({{1}}), Found{});
}

TEST_F(EndangeredFiles, LongListsAndLongFilesComeInSeveralSmallAnswers) {
    Found wanted;
    const ContentId content = ids.content();
    for (u64 i = 0; i < 150; i++) { // 9,000 spans on disks 1 to 3
        std::vector<SpanWithProofs> spans;
        for (u64 n = 0; n < 60; n++) spans.push_back(w.span(ids, content, (i * 60 + n) * 4'096, 4'096));
        ASSERT_TRUE(w.write(StageSpans{ids.reservation, content, spans}));
    }
    NewContent long_one;
    long_one.content = content;
    long_one.size = 9'000 * 4'096;
    long_one.span_count = 9'000;
    ASSERT_TRUE(w.write(w.commit(ids, "long", long_one)));
    wanted[content] = {9'000, 0};
    std::vector<BlockServiceId> lost;
    for (u32 s = 1; s <= 4'000; s++) lost.push_back({s}); // leaves two rows of each for one answer
    lost.erase(lost.begin() + 1, lost.begin() + 3);       // 2 and 3 are there
    for (u32 i = 0; i < 50; i++) wanted[fileOn("f" + std::to_string(i), i % 7 ? 1 : 4'000).content] = {1, 0};
    int answers = 0;
    EXPECT_EQ(ask(lost, &answers), wanted);
    EXPECT_GT(answers, 5);
    EXPECT_EQ(ask({{1}, {4'000}}), wanted);
    lost.resize(5'000);
    EXPECT_EQ(w.read(Endangered{lost, {}, 0}).code(), Code::TooLarge);
}

} // namespace
} // namespace skua::shard
