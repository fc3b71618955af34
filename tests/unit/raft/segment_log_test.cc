// The log's bytes: what was durable is found again or its loss is told; what was torn is cut, silently.
#include "raft/log/segment_log.h"
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>
#include <atomic>
#include <filesystem>
#include <fstream>
#include "core/base/random.h"
#include "raft/log/segment_scan.h"

namespace skua::raft {
namespace {

constexpr u64 kLog = 77;
const GroupId kA = groupOf(ShardId{0}), kB = groupOf(ShardId{1});

// Writes of a short log: two segments, two groups; what is known durable is everything but the last write.
struct ShortLog {
    std::vector<std::string> segments;
    std::vector<std::string> payloads;   // of all records, in order
    std::vector<std::size_t> records_of; // per write
    u64 writes = 0;

    ShortLog() {
        std::map<GroupId, u64> running;
        segments.resize(2);
        for (int i = 0; i < 6; i++) {
            std::vector<RecordToWrite> records;
            const u64 segment = i < 3 ? 1 : 2;
            if (i == 3)
                for (auto& [g, n] : running) records.push_back({RecordKind::kState, g, n, {}});
            for (GroupId g : {kA, kB}) {
                std::string payload = "entry " + std::to_string(i) + " of " + std::to_string(g.value) +
                                      std::string(static_cast<std::size_t>(i) * 700, 'x');
                records.push_back({RecordKind::kEntry, g, ++running[g], payload});
                payloads.push_back(payload);
            }
            writes++;
            segments[segment - 1] += layOutWrite(kLog, segment, writes, writes - 1, i == 0, records);
        }
        for (auto& s : segments) s.resize(s.size() + 2 * kLogPage, '\0');
    }
    std::vector<SegmentBytes> views() const { return {{1, segments[0]}, {2, segments[1]}}; }
};

struct Found : Scan {
    std::vector<std::string> entries;
};
Found scanned(u64 log, const std::vector<SegmentBytes>& segments) {
    Found found;
    static_cast<Scan&>(found) = scanLog(log, segments, [&](const Record& r) {
        if (r.kind == RecordKind::kEntry) found.entries.emplace_back(r.payload);
    });
    return found;
}
bool isPrefix(const std::vector<std::string>& a, const std::vector<std::string>& of) {
    return a.size() <= of.size() && std::equal(a.begin(), a.end(), of.begin());
}

TEST(SegmentFormat, AWholeLogIsReadBackInOrder) {
    ShortLog log;
    const Found scan = scanned(kLog, log.views());
    EXPECT_FALSE(scan.corrupt) << scan.trouble;
    EXPECT_EQ(scan.entries, log.payloads);
    EXPECT_EQ(scan.last_write, log.writes);
    EXPECT_EQ(scan.synced, log.writes - 1);
}

// A killed process's last write lands when the next one has read the log, and goes on under the same number.
TEST(SegmentFormat, AWriteThatLandsAfterTheNextStartDoesNotCount) {
    auto write = [](u64 segment, u64 number, u64 running, bool recovered, const std::string& payload) {
        return layOutWrite(kLog, segment, number, number - 1, recovered, {{RecordKind::kEntry, kA, running, payload}});
    };
    std::string first = write(1, 1, 1, true, "one") + write(1, 2, 2, false, "two");
    const std::string late = write(1, 3, 3, false, "late") + write(1, 4, 4, false, "later");
    std::string second =
        layOutWrite(kLog, 2, 3, 2, true, {{RecordKind::kState, kA, 2, {}}, {RecordKind::kEntry, kA, 3, "three"}}) +
        write(2, 4, 4, false, "four");
    const std::vector<std::string> acknowledged{"one", "two", "three", "four"};
    for (const std::string& tail : {std::string(late.size(), '\0'), late, late.substr(0, late.size() / 2)}) {
        const std::string landed = first + tail;
        const Found scan = scanned(kLog, {{1, landed}, {2, second}});
        EXPECT_FALSE(scan.corrupt) << scan.trouble;
        EXPECT_EQ(scan.entries, acknowledged);
    }
}

TEST(SegmentFormat, AnEmptyLogIsEmpty) {
    const Found scan = scanned(kLog, {});
    EXPECT_FALSE(scan.corrupt);
    EXPECT_TRUE(scan.entries.empty());
    const std::string zeros(4 * kLogPage, '\0');
    EXPECT_FALSE(scanned(kLog, {{1, zeros}}).corrupt);
}

// The last write alone was not known to be durable: whatever of it is missing is cut, the rest stays.
TEST(SegmentFormat, ATornLastWriteIsCutAtEveryByte) {
    const ShortLog whole;
    const std::size_t end = whole.segments[1].size() - 2 * kLogPage;
    std::size_t last_begins = 0;
    for (std::size_t at = 0; at < end; at += kLogPage)
        if (whole.segments[1].compare(at, 8, whole.segments[1], 0, 8) == 0) last_begins = at;
    for (std::size_t cut = last_begins; cut < end; cut += cut % 64 == 0 ? 1 : 7) {
        ShortLog torn;
        std::fill(torn.segments[1].begin() + static_cast<long>(cut), torn.segments[1].end(), '\0');
        const Found scan = scanned(kLog, torn.views());
        ASSERT_FALSE(scan.corrupt) << "cut at " << cut << ": " << scan.trouble;
        ASSERT_TRUE(isPrefix(scan.entries, whole.payloads)) << cut;
        ASSERT_GE(scan.entries.size(), whole.payloads.size() - 2) << cut;
    }
}

// Cut anywhere: either a prefix that holds all that was known durable, or it is told.
TEST(SegmentFormat, ALogTruncatedAnywhereNeverForgetsSilently) {
    const ShortLog whole;
    for (std::size_t segment = 0; segment < 2; segment++)
        for (std::size_t cut = 0; cut < whole.segments[segment].size(); cut += 61) {
            ShortLog torn;
            std::fill(torn.segments[segment].begin() + static_cast<long>(cut), torn.segments[segment].end(), '\0');
            const Found scan = scanned(kLog, torn.views());
            const auto entries = scan.entries;
            if (scan.corrupt) {
                EXPECT_FALSE(scan.trouble.empty());
                continue;
            }
            ASSERT_TRUE(isPrefix(entries, whole.payloads));
            // What is left may be short only by writes that nothing left says were durable.
            ASSERT_GE(entries.size(), 2 * scan.synced) << "segment " << segment << " cut at " << cut;
            if (segment == 0)
                ASSERT_EQ(entries.size(), whole.payloads.size())
                    << "segment 0 cut at " << cut << " and the second one knows better";
        }
}

// A flip of any bit of what a later write says was durable is told from a tear, and the groups are named.
TEST(SegmentFormat, AFlippedByteOfWhatWasDurableIsAlwaysTold) {
    const ShortLog whole;
    u64 told = 0, harmless = 0, torn = 0;
    for (std::size_t segment = 0; segment < 2; segment++)
        for (std::size_t at = 0; at < whole.segments[segment].size(); at++) {
            if (at % kLogPage > 512 && at % 97 != 0) continue; // mostly padding or one long payload
            ShortLog bad;
            bad.segments[segment][at] = static_cast<char>(bad.segments[segment][at] ^ (1 << (at % 8)));
            const Found scan = scanned(kLog, bad.views());
            const auto entries = scan.entries;
            if (scan.corrupt) {
                told++;
                EXPECT_FALSE(scan.trouble.empty()) << "segment " << segment << " byte " << at;
                continue;
            }
            ASSERT_TRUE(isPrefix(entries, whole.payloads)) << "segment " << segment << " byte " << at;
            if (entries.size() == whole.payloads.size()) harmless++;
            else {
                torn++; // only the very last write, which nobody knew to be durable
                ASSERT_EQ(entries.size(), whole.payloads.size() - 2) << "segment " << segment << " byte " << at;
            }
        }
    EXPECT_GT(told, 100u);
    EXPECT_GT(harmless, 0u);
    EXPECT_GT(torn, 10u);
}

// Of the last write nobody knows that it was durable. But a tear leaves something that can be read.
TEST(SegmentFormat, WhatTheDiskRefusesToReadIsDamageWhereverAWriteMayStand) {
    const ShortLog log;
    u64 told = 0;
    for (const SegmentBytes& s : log.views())
        for (u64 bad = 0; bad < s.size; bad += kLogPage) {
            std::vector<SegmentBytes> segments = log.views();
            segments[s.number - 1].read = [&](u64 at, std::size_t bytes) {
                const std::size_t upTo = at > bad ? bytes : std::min(bytes, static_cast<std::size_t>(bad - at));
                return s.read(at, at + bytes > bad && at < bad + kLogPage ? upTo : bytes);
            };
            const Found scan = scanned(kLog, segments);
            const u64 end = s.size - 2 * kLogPage; // there the next write would stand, had there been one
            if (s.number == 1 ? bad >= end : bad > end) {
                EXPECT_FALSE(scan.corrupt) << "segment " << s.number << " byte " << bad << ": " << scan.trouble;
                EXPECT_EQ(scan.entries, log.payloads);
                continue;
            }
            told++;
            EXPECT_TRUE(scan.corrupt) << "segment " << s.number << " byte " << bad;
            EXPECT_FALSE(scan.trouble.empty()) << "segment " << s.number << " byte " << bad;
        }
    EXPECT_GT(told, 8u);
}

TEST(SegmentFormat, AnotherLogsBytesAreNotOurs) {
    ShortLog log;
    EXPECT_TRUE(scanned(kLog + 1, log.views()).entries.empty());
}

TEST(SegmentFormat, RandomBytesAreNoLog) {
    Random rng(9);
    for (int i = 0; i < 200; i++) {
        std::string bytes(rng.below(5) * kLogPage + rng.below(100), '\0');
        for (char& c : bytes) c = static_cast<char>(rng.next());
        EXPECT_TRUE(scanned(kLog, {{1, bytes}}).entries.empty());
    }
}

// --- on a disk ---------------------------------------------------------------------------------------------

class SegmentLogTest : public testing::Test {
protected:
    SegmentLogTest()
        : dir(testing::TempDir() + "skua-log-" + std::to_string(getpid())), ring(Ring::makeOrExit()), offload(*ring, 1) {
        std::filesystem::remove_all(dir);
    }
    ~SegmentLogTest() override {
        std::filesystem::remove_all(dir);
        std::filesystem::remove(dir + ".newest");
    }
    struct Closer {
        Ring* ring;
        void operator()(SegmentLog* log) const {
            (void)runBlocking(*ring, log->settled());
            delete log;
        }
    };
    std::unique_ptr<SegmentLog, Closer> open(std::vector<std::string>& entries) {
        SegmentLogOptions options;
        options.segment_bytes = 64 << 10;
        options.idle_segment_bytes = idle;
        options.log_id = id;
        options.was_written = has_rows;
        options.state = [this](GroupId) { return vote; };
        options.allocate = [this](int fd, u64 bytes) {
            struct stat st;
            const bool spare = fstat(fd, &st) == 0 && static_cast<u64>(st.st_size) >= bytes; // has its blocks already
            return full && !spare ? ENOSPC : posix_fallocate(fd, 0, static_cast<off_t>(bytes));
        };
        options.read = [this](int fd, char* to, std::size_t bytes, u64 at) -> i64 {
            if (unreadable >= at && unreadable < at + bytes) bytes = unreadable - at;
            if (bytes == 0) return errno = EIO, -1;
            return pread(fd, to, bytes, static_cast<off_t>(at));
        };
        states.clear();
        auto log = SegmentLog::open(*ring, offload, dir, options, [&](const Record& r) {
            if (r.kind == RecordKind::kEntry) entries.emplace_back(r.payload);
            if (r.kind == RecordKind::kState) states.emplace_back(r.payload);
        });
        EXPECT_TRUE(log) << log.error().message();
        return {log->release(), Closer{ring.get()}};
    }
    Result<> append(SegmentLog& log, GroupId group, const std::string& payload) {
        std::vector<RecordToWrite> records{{RecordKind::kEntry, group, 0, payload}};
        return runBlocking(*ring, log.append(std::move(records)));
    }
    std::string dir, vote;
    u64 idle = 0, id = kLog;
    bool has_rows = false;
    std::atomic<bool> full = false;  // the disk: nothing new is allocated
    u64 unreadable = ~0ull;          // at this byte of every segment the disk refuses
    std::vector<std::string> states; // found at the start
    std::unique_ptr<Ring> ring;
    Offload offload;
};

TEST_F(SegmentLogTest, ASmallFirstSegmentIsFollowedByFullOnesWhenTheLogIsBusyOrAWriteIsLarge) {
    idle = 16 << 10;
    for (const std::size_t size : {100, 20'000}) {
        std::filesystem::remove_all(dir);
        std::filesystem::remove(dir + ".newest");
        std::vector<std::string> written, found;
        auto log = open(found);
        for (char c = 'a'; c < 'g'; c++) ASSERT_TRUE(append(*log, kA, written.emplace_back(c == 'a' ? 1 : size, c)));
        EXPECT_EQ(std::filesystem::file_size(dir + "/segment-000000000001"), idle);
        EXPECT_EQ(std::filesystem::file_size(dir + "/segment-000000000002"), 64u << 10);
        log.reset();
        EXPECT_EQ(open(found)->trouble(), "");
        EXPECT_EQ(found, written);
    }
}

TEST_F(SegmentLogTest, AFirstWriteThatIsLargerThanASmallSegmentIsFoundAgain) {
    idle = 16 << 10;
    std::vector<std::string> written;
    for (char c = 'a'; c < 'd'; c++) {
        std::vector<std::string> found;
        const auto log = open(found);
        EXPECT_EQ(log->trouble(), "");
        EXPECT_EQ(found, written);
        ASSERT_TRUE(append(*log, kA, written.emplace_back(20'000, c)));
    }
}

TEST_F(SegmentLogTest, KeepsEverythingOverManySegmentsAndRestarts) {
    std::vector<std::string> want;
    for (int start = 0; start < 4; start++) {
        std::vector<std::string> got;
        auto log = open(got);
        EXPECT_TRUE(log->trouble().empty()) << log->trouble();
        EXPECT_EQ(got, want);
        for (int i = 0; i < 40; i++) {
            want.push_back("start " + std::to_string(start) + " entry " + std::to_string(i) +
                           std::string(static_cast<std::size_t>(i) * 50, 'y'));
            ASSERT_TRUE(append(*log, i % 3 ? kA : kB, want.back()));
        }
        if (start % 2) ASSERT_TRUE(runBlocking(*ring, log->markSynced()));
    }
}

Task<> appendOne(SegmentLog& log, std::string payload, int& done) {
    std::vector<RecordToWrite> records{{RecordKind::kEntry, kA, 0, std::move(payload)}};
    auto ok = co_await log.append(std::move(records));
    EXPECT_TRUE(ok);
    done++;
}

TEST_F(SegmentLogTest, SeveralAppendsAtOnceBecomeDurableInOrder) {
    std::vector<std::string> got;
    int done = 0;
    {
        auto log = open(got);
        TaskGroup tasks;
        for (int i = 0; i < 30; i++) tasks.spawn(appendOne(*log, "entry " + std::to_string(i), done));
        (void)runBlocking(*ring, tasks.all());
        EXPECT_EQ(done, 30);
    }
    auto log = open(got);
    ASSERT_EQ(got.size(), 30u);
    for (int i = 0; i < 30; i++) EXPECT_EQ(got[static_cast<std::size_t>(i)], "entry " + std::to_string(i));
}

TEST_F(SegmentLogTest, DroppedSegmentsAreGoneAndTheRestStaysReadable) {
    std::vector<std::string> got;
    {
        auto log = open(got);
        for (int i = 0; i < 60; i++) ASSERT_TRUE(append(*log, kA, std::string(3000, 'z') + std::to_string(i)));
        auto closed = log->closedSegments();
        ASSERT_GT(closed.size(), 1u);
        (void)runBlocking(*ring, log->drop(closed));
    }
    auto log = open(got);
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
    EXPECT_LT(got.size(), 60u);
    EXPECT_GT(got.size(), 0u);
}

TEST_F(SegmentLogTest, ADroppedSegmentForgetsNoVoteAlthoughNothingElseIsWritten) {
    std::vector<std::string> got;
    { ASSERT_TRUE(append(*open(got), kA, "entry")); }
    {
        vote = "term 7";
        auto log = open(got);
        const auto closed = log->closedSegments();
        ASSERT_EQ(closed.size(), 1u);
        ASSERT_TRUE(runBlocking(*ring, log->begin()));
        (void)runBlocking(*ring, log->drop(closed));
    }
    auto log = open(got);
    EXPECT_EQ(states, std::vector<std::string>{"term 7"});
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
}

TEST_F(SegmentLogTest, StartsThatWriteNothingLeaveNothingInTheWay) {
    std::vector<std::string> got;
    for (int i = 0; i < 4; i++) EXPECT_TRUE(open(got)->trouble().empty());
    { ASSERT_TRUE(append(*open(got), kA, "entry")); }
    for (int i = 0; i < 4; i++) EXPECT_TRUE(open(got)->trouble().empty());
    got.clear();
    auto log = open(got);
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
    EXPECT_EQ(got, std::vector<std::string>{"entry"});
    EXPECT_LE(log->closedSegments().size(), 2u);
}

TEST_F(SegmentLogTest, ADamagedLogTakesNothingMoreAndSaysWhere) {
    std::vector<std::string> got;
    {
        auto log = open(got);
        for (int i = 0; i < 5; i++) ASSERT_TRUE(append(*log, kA, "entry"));
    }
    const std::string segment = dir + "/segment-000000000001";
    std::fstream file(segment, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(kLogPage + 80);
    file.put('!');
    file.close();
    auto log = open(got);
    EXPECT_NE(log->trouble().find("segment 1"), std::string::npos) << log->trouble();
    EXPECT_FALSE(append(*log, kA, "more"));
}

TEST_F(SegmentLogTest, ASectorThatCannotBeReadIsDamageAlsoInTheLastWrite) {
    std::vector<std::string> got;
    {
        auto log = open(got);
        for (int i = 0; i < 5; i++) ASSERT_TRUE(append(*log, kA, "entry"));
    }
    unreadable = 4 * kLogPage + 512;
    auto log = open(got);
    EXPECT_EQ(got.size(), 4u);
    EXPECT_NE(log->trouble().find("cannot be read"), std::string::npos) << log->trouble();
    EXPECT_FALSE(append(*log, kA, "more"));
}

TEST_F(SegmentLogTest, AMissingSegmentIsDamage) {
    std::vector<std::string> got;
    {
        auto log = open(got);
        for (int i = 0; i < 90; i++) ASSERT_TRUE(append(*log, kA, std::string(3000, 'z')));
    }
    ASSERT_TRUE(std::filesystem::remove(dir + "/segment-000000000002"));
    auto log = open(got);
    EXPECT_FALSE(log->trouble().empty());
}

TEST_F(SegmentLogTest, AMissingLastSegmentIsDamageNotATear) {
    std::vector<std::string> got;
    for (const int entries : {1, 12, 90}) { // one segment; also the next one is there, not written to; several
        {
            auto log = open(got);
            for (int i = 0; i < entries; i++) ASSERT_TRUE(append(*log, kA, std::string(3000, 'z')));
        }
        got.clear();
        open(got); // damages nothing
        ASSERT_EQ(got.size(), static_cast<std::size_t>(entries));
        std::string last;
        for (const auto& file : std::filesystem::directory_iterator(dir)) {
            std::string bytes(kLogPage, '\0');
            std::ifstream(file.path()).read(bytes.data(), static_cast<long>(bytes.size()));
            if (bytes.find_first_not_of('\0') != std::string::npos) last = std::max(last, file.path().string());
        }
        std::filesystem::remove(last);
        auto log = open(got);
        EXPECT_NE(log->trouble().find("is missing"), std::string::npos) << log->trouble();
        EXPECT_FALSE(append(*log, kA, "more"));
        log.reset();
        std::filesystem::remove_all(dir);
        std::filesystem::remove(dir + ".newest");
        got.clear();
    }
}

class LostWritesTest : public SegmentLogTest {
protected:
    // Three lives, each of which writes one segment.
    void SetUp() override {
        for (int life = 0; life < 3; life++) {
            const auto log = open(got);
            for (int i = 0; i < 3; i++) ASSERT_TRUE(append(*log, kA, "entry"));
            log->noteProgress();
        }
    }
    std::string segment(int number) const { return dir + "/segment-00000000000" + std::to_string(number); }
    void overwrite(int number, std::size_t at, const std::string& bytes) const {
        std::fstream(segment(number), std::ios::in | std::ios::out | std::ios::binary).seekp(static_cast<long>(at)) << bytes;
    }
    // A second start must still notice it: the first one has removed nothing.
    void expectDamage(const std::string& words) {
        for (int start = 0; start < 2; start++) {
            const auto log = open(got);
            EXPECT_NE(log->trouble().find(words), std::string::npos) << log->trouble();
            EXPECT_FALSE(append(*log, kA, "more"));
        }
    }
    std::vector<std::string> got;
};

TEST_F(LostWritesTest, AnEmptiedLastSegmentIsDamage) {
    std::filesystem::resize_file(segment(3), 0);
    expectDamage("segment 3 is empty");
}
TEST_F(LostWritesTest, AZeroedLastSegmentIsDamage) {
    overwrite(3, 0, std::string(64 << 10, '\0'));
    expectDamage("ends with write 6, but writes up to 9 were durable");
}
TEST_F(LostWritesTest, ALastSegmentThatWasCutShortIsDamage) {
    std::filesystem::resize_file(segment(3), 2 * kLogPage);
    expectDamage("ends with write 8");
}
TEST_F(LostWritesTest, AMissingFirstSegmentIsDamage) {
    std::filesystem::remove(segment(1));
    expectDamage("segment 1 is missing or empty");
}
TEST_F(LostWritesTest, ASegmentUnderAnotherNameIsDamage) {
    std::filesystem::copy_file(segment(2), segment(4));
    expectDamage("segment 4 has the content of segment 2");
}
TEST_F(LostWritesTest, TheSegmentsOfAnotherLogAreDamage) {
    id ^= 1;
    expectDamage("belongs to log 000000000000004d, but the file FORMAT names log 000000000000004c");
    id ^= 1;
    got.clear();
    EXPECT_EQ(open(got)->trouble(), "");
    EXPECT_EQ(got.size(), 9u);
}
TEST_F(LostWritesTest, ALogThatIsGoneWithItsExtentIsDamageIfTheStoreHasRows) {
    std::filesystem::remove_all(dir);
    std::filesystem::remove(dir + ".newest");
    has_rows = true;
    expectDamage("ends with write 0");
}
TEST_F(LostWritesTest, AnEarlierReleaseMayGoOnWithTheLogAndCutIt) {
    std::string stale;
    std::getline(std::ifstream(dir + ".newest"), stale, '\0');
    {
        const auto log = open(got);
        ASSERT_TRUE(runBlocking(*ring, log->begin()));
        (void)runBlocking(*ring, log->drop(log->closedSegments()));
    }
    const std::size_t second_line = stale.find('\n') + 1; // It would have written only the first one.
    std::fstream(dir + ".newest", std::ios::in | std::ios::out).seekp(static_cast<long>(second_line))
        << stale.substr(second_line);
    EXPECT_EQ(open(got)->trouble(), "");
    std::filesystem::remove(segment(4));
    expectDamage("segment 4 is missing");
}
TEST_F(LostWritesTest, SegmentsThatAPowerCutKeptFromBeingRemovedAreNotRead) {
    std::filesystem::copy_file(segment(2), dir + "/kept");
    {
        const auto log = open(got);
        ASSERT_TRUE(runBlocking(*ring, log->begin()));
        (void)runBlocking(*ring, log->drop(log->closedSegments()));
    }
    std::filesystem::rename(dir + "/kept", segment(2));
    overwrite(2, 0, std::string(3 * kLogPage, 'x')); // as if an earlier power cut had torn all its writes
    const auto log = open(got);
    EXPECT_EQ(log->trouble(), "");
    EXPECT_EQ(log->closedSegments(), (std::vector<u64>{2, 4}));
}

// Crashes around the making of segments: what is gone then was never written to.
TEST_F(SegmentLogTest, ASegmentWhoseFirstWriteNeverLandedIsMissedByNobody) {
    std::vector<std::string> got;
    { ASSERT_TRUE(append(*open(got), kA, "entry")); }
    for (int i = 0; i < 3; i++) {
        { ASSERT_TRUE(append(*open(got), kA, "lost")); }
        for (const auto& file : std::filesystem::directory_iterator(dir)) // named, and still as it was laid out
            if (!file.path().string().ends_with("1")) std::ofstream(file.path()) << std::string(64 << 10, '\0');
        full = true;
        EXPECT_TRUE(open(got)->trouble().empty()); // removes it, and ends before there is another
        full = false;
        got.clear();
        auto log = open(got);
        EXPECT_TRUE(log->trouble().empty()) << log->trouble();
        EXPECT_EQ(got, std::vector<std::string>{"entry"});
    }
}

Task<> sleepFor(Ring& ring, u64 ns) {
    Sleep nap(ring, ns);
    co_await nap;
}

Task<> untilCramped(Ring& ring, SegmentLog& log) {
    while (!log.cramped()) {
        Sleep nap(ring, kMillisecond);
        co_await nap;
    }
}

TEST_F(SegmentLogTest, OnAFullDiskAnAppendWaitsUnacknowledgedAndGoesOnWhenThereIsRoom) {
    std::vector<std::string> got;
    int wanted = 0, done = 0;
    {
        auto log = open(got);
        full = true;
        while (!log->cramped()) { // its segment takes what it can
            ASSERT_TRUE(append(*log, kA, "entry " + std::to_string(wanted++) + std::string(3000, 'z')));
            if (wanted == 6) (void)runBlocking(*ring, untilCramped(*ring, *log));
        }
        TaskGroup tasks;
        for (int i = 0; i < 30; i++)
            tasks.spawn(appendOne(*log, "entry " + std::to_string(wanted + i) + std::string(3000, 'z'), done));
        (void)runBlocking(*ring, sleepFor(*ring, 50 * kMillisecond));
        EXPECT_TRUE(log->full());
        const int before = done;
        EXPECT_LT(before, 30);
        EXPECT_TRUE(log->closedSegments().empty());
        (void)runBlocking(*ring, sleepFor(*ring, 20 * kMillisecond));
        EXPECT_EQ(done, before);
        full = false;
        (void)runBlocking(*ring, tasks.all());
        EXPECT_EQ(done, 30);
        EXPECT_FALSE(log->full());
    }
    auto log = open(got);
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
    ASSERT_EQ(got.size(), static_cast<std::size_t>(wanted + 30));
    for (std::size_t i = 0; i < got.size(); i++) EXPECT_EQ(got[i], "entry " + std::to_string(i) + std::string(3000, 'z'));
}

TEST_F(SegmentLogTest, WhatWaitsForRoomWhenTheProcessEndsWasNeverAcknowledged) {
    std::vector<std::string> got;
    std::size_t acknowledged = 0;
    {
        auto log = open(got);
        full = true;
        std::vector<Result<>> answers(40, Result<>(Ok{}));
        TaskGroup tasks;
        auto one = [](SegmentLog& l, std::string payload, Result<>& answer) -> Task<> {
            std::vector<RecordToWrite> records{{RecordKind::kEntry, kA, 0, std::move(payload)}};
            answer = co_await l.append(std::move(records));
        };
        for (std::size_t i = 0; i < answers.size(); i++)
            tasks.spawn(one(*log, std::to_string(i) + std::string(3000, 'z'), answers[i]));
        (void)runBlocking(*ring, untilCramped(*ring, *log));
        (void)runBlocking(*ring, log->settled());
        (void)runBlocking(*ring, tasks.all());
        for (const auto& a : answers) acknowledged += a.has_value();
    }
    EXPECT_LT(acknowledged, 40u);
    full = false;
    auto log = open(got);
    EXPECT_EQ(got.size(), acknowledged);
}

TEST_F(SegmentLogTest, OnAFullDiskDroppedSegmentsAreUsedAgain) {
    std::vector<std::string> got;
    auto log = open(got);
    for (int i = 0; i < 30; i++) ASSERT_TRUE(append(*log, kA, std::string(3000, 'z')));
    ASSERT_GE(log->closedSegments().size(), 1u);
    full = true;
    bool done = false;
    auto drop = [](Ring& on, SegmentLog& l, const bool& enough) -> Task<> { // beside the appends, which wait for it
        while (!enough) {
            std::vector<u64> closed = l.full() ? l.closedSegments() : std::vector<u64>();
            auto gone = co_await l.drop(std::move(closed));
            (void)gone;
            Sleep nap(on, kMillisecond);
            co_await nap;
        }
    };
    TaskGroup tasks;
    tasks.spawn(drop(*ring, *log, done));
    std::string last;
    for (int i = 0; i < 300; i++) {
        last = "entry " + std::to_string(i) + std::string(3000, 'y');
        ASSERT_TRUE(append(*log, kA, last));
    }
    done = true;
    (void)runBlocking(*ring, tasks.all());
    log.reset();
    got.clear();
    full = false;
    log = open(got);
    EXPECT_TRUE(log->trouble().empty()) << log->trouble();
    ASSERT_FALSE(got.empty());
    EXPECT_EQ(got.back(), last);
}

TEST_F(SegmentLogTest, ALogThatStartsOnAFullDiskWaitsAndForgetsNoVote) {
    std::vector<std::string> got;
    { ASSERT_TRUE(append(*open(got), kA, "entry")); }
    vote = "term 9";
    full = true;
    {
        auto log = open(got);
        EXPECT_TRUE(log->full());
        EXPECT_EQ(got, std::vector<std::string>{"entry"});
        TaskGroup tasks; // begin() is before any drop(): it must not return before the vote is in a new segment
        auto begin = [](SegmentLog& l, bool& begun) -> Task<> {
            auto ok = co_await l.begin();
            begun = ok.has_value();
        };
        bool begun = false;
        tasks.spawn(begin(*log, begun));
        (void)runBlocking(*ring, sleepFor(*ring, 20 * kMillisecond));
        EXPECT_FALSE(begun);
        full = false;
        (void)runBlocking(*ring, tasks.all());
        EXPECT_TRUE(begun);
        (void)runBlocking(*ring, log->drop(log->closedSegments()));
    }
    got.clear();
    auto log = open(got);
    EXPECT_EQ(states, std::vector<std::string>{"term 9"});
}

} // namespace
} // namespace skua::raft
