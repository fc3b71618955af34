// What is left of a damaged log: all that can still be applied, and nothing behind a gap.
#include "raft/log/log_rest.h"
#include <gtest/gtest.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>
#include "raft/log/segment_log.h"

namespace skua::raft {
namespace {

const GroupId kA = groupOf(ShardId{0}), kB = groupOf(ShardId{1});

std::string entry(GroupId group, u64 index, u64 term = 1) {
    Entry e;
    e.group = group;
    e.index = Index{index};
    e.term = Term{term};
    e.kind = EntryKind::kCommand;
    e.payload.value = std::string(2000, 'e');
    return wire::encode(e);
}
std::vector<u64> indexesOf(LogRest& rest, GroupId group) {
    std::vector<u64> all;
    for (auto records = rest.next(4096); !records.empty(); records = rest.next(4096))
        for (const RecordToWrite& r : records)
            if (r.group == group) all.push_back(readEntry(group, r.payload)->index.value);
    return all;
}

TEST(LogRest, HasWhatFollowsTheRowsUpToTheFirstThatIsMissing) {
    LogRest rest([](GroupId g) { return Index{g == kA ? 2u : 0u}; });
    for (const u64 i : {1, 2, 3, 4, 6, 7}) rest.take({RecordKind::kEntry, kA, 0, entry(kA, i)});
    for (const u64 i : {2, 3}) rest.take({RecordKind::kEntry, kB, 0, entry(kB, i)});
    rest.take({RecordKind::kVote, kA, 0, wire::encode(VoteRow{Term{9}, {}})});
    VoteRow vote;
    ASSERT_TRUE(wire::decodeRow(rest.vote(kA), vote));
    EXPECT_EQ(vote.term, Term{9});
    LogRest again = rest;
    EXPECT_EQ(indexesOf(rest, kA), (std::vector<u64>{3, 4}));
    EXPECT_EQ(indexesOf(again, kB), (std::vector<u64>{}));
}

TEST(LogRest, KnowsWhatWasWrittenAgainFromWhatWasReplaced) {
    LogRest rest([](GroupId) { return Index{}; });
    for (const u64 i : {1, 2, 3, 4}) rest.take({RecordKind::kEntry, kA, 0, entry(kA, i)});
    for (const u64 i : {1, 2})
        rest.take({RecordKind::kCarried, kA, 0, wire::encode(Carried{Index{1}, Index{2}, {entry(kA, i)}})});
    LogRest replaced = rest;
    EXPECT_EQ(indexesOf(rest, kA), (std::vector<u64>{1, 2, 3, 4}));
    replaced.take({RecordKind::kEntry, kA, 0, entry(kA, 3, 2)});
    EXPECT_EQ(indexesOf(replaced, kA), (std::vector<u64>{1, 2, 3}));
}

TEST(LogRest, HasWhatReplacedAnEntryAlsoOfALowerTerm) {
    LogRest rest([](GroupId) { return Index{}; });
    rest.take({RecordKind::kEntry, kA, 0, entry(kA, 1)});
    for (const u64 i : {2, 3}) rest.take({RecordKind::kEntry, kA, 0, entry(kA, i, 3)}); // of a leader that lost them
    LogRest installed = rest;
    rest.take({RecordKind::kEntry, kA, 0, entry(kA, 2, 2)}); // committed by the next one, of term 4
    rest.take({RecordKind::kEntry, kA, 0, entry(kA, 3, 4)});
    std::vector<Term> terms;
    for (const RecordToWrite& r : rest.next(1 << 20)) terms.push_back(readEntry(kA, r.payload)->term);
    EXPECT_EQ(terms, (std::vector<Term>{Term{1}, Term{2}, Term{4}}));
    installed.take({RecordKind::kBase, kA, 0, wire::encode(LogBase{})});
    EXPECT_EQ(indexesOf(installed, kA), (std::vector<u64>{}));
}

TEST(LogRest, IsWrittenBehindTheDamageAndTheLogIsSoundThen) {
    const std::string dir = testing::TempDir() + "/log_rest_" + std::to_string(::getpid());
    auto ring = Ring::makeOrExit();
    Offload offload(*ring, 1);
    std::vector<u64> found;
    auto open = [&](const std::function<void(const Record&)>& visit, bool in_spite) {
        SegmentLogOptions options;
        options.log_id = 5;
        options.segment_bytes = 64 << 10;
        options.in_spite_of_damage = in_spite;
        options.state = [](GroupId) { return wire::encode(VoteRow{Term{3}, {}}); };
        return std::move(*SegmentLog::open(*ring, offload, dir + "/log", options, visit));
    };
    auto append = [&](SegmentLog& log, std::vector<RecordToWrite> records) {
        EXPECT_TRUE(runBlocking(*ring, log.append(std::move(records))));
    };
    auto close = [&](std::unique_ptr<SegmentLog> log) { (void)runBlocking(*ring, log->settled()); };
    {
        auto log = open([](const Record&) {}, false);
        for (u64 i = 1; i <= 10; i++) append(*log, {{RecordKind::kEntry, kA, 0, entry(kA, i)}});
        close(std::move(log));
    }
    std::filesystem::create_directories(dir);
    {
        std::fstream file(dir + "/log/segment-000000000001", std::ios::in | std::ios::out | std::ios::binary);
        file.seekp(6 * 4096 + 100);
        file.put('!');
    }
    {
        LogRest rest([](GroupId) { return Index{2}; });
        auto log = open([&](const Record& r) { rest.take(r); }, true);
        EXPECT_FALSE(log->trouble().empty());
        const std::vector<u64> damaged = log->closedSegments();
        append(*log, rest.next(1 << 20));
        EXPECT_TRUE(log->setAside(damaged, dir + "/aside"));
        close(std::move(log));
    }
    auto log = open(
        [&](const Record& r) {
            if (r.kind == RecordKind::kEntry) found.push_back(readEntry(kA, std::string(r.payload))->index.value);
        },
        false);
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
    EXPECT_EQ(found, (std::vector<u64>{3, 4, 5, 6}));
    EXPECT_TRUE(std::filesystem::exists(dir + "/aside/segment-000000000001"));
    close(std::move(log));
    std::filesystem::remove_all(dir);
}

} // namespace
} // namespace skua::raft
