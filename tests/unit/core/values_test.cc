// A value means what it says or is refused: the parsers, and the flags, configuration keys and mount options that use them.
#include "core/base/values.h"

#include <gtest/gtest.h>
#include <sys/mount.h>
#include "core/base/config.h"
#include "core/base/flags.h"
#include "fuse/options.h"

namespace skua {
namespace {

using Cases = std::vector<std::pair<std::string, u64>>;
constexpr u64 kGib = u64{1} << 30;

template <class T>
std::string why(const Result<T>& result) {
    return result ? "accepted" : result.error().detail;
}

TEST(Values, SizesHaveEveryUsualSpellingOfTheirUnit) {
    for (const char* text : {"100G", "100g", "100Gi", "100gb", "100GB", "100GiB", "100gib", "100 GiB", " +100G ", "1e2G"})
        EXPECT_EQ(*parseBytes(text), 100 * kGib) << text;
    for (const auto& [text, bytes] : Cases{{"0", 0},
                                           {"010", 10},
                                           {"5B", 5},
                                           {"2.0", 2},
                                           {".5K", 512},
                                           {"1.1G", 1'181'116'006},
                                           {"1E", kGib * kGib},
                                           {"1E3", 1000},
                                           {"0x1000", 4096},
                                           {"15.5E", 31 * (kGib * kGib / 2)}})
        EXPECT_EQ(*parseBytes(text), bytes) << text;
}

TEST(Values, WhatIsNoSizeIsRefusedAndQuoted) {
    for (const std::string text : {"",
                                   "G",
                                   ".",
                                   "-1",
                                   "-0",
                                   "nan",
                                   "inf",
                                   "0.5",
                                   "1.5B",
                                   "0.0001K",
                                   "1,5G",
                                   "1.2.3",
                                   "1 000",
                                   "1G5",
                                   "1GG",
                                   "5m3",
                                   "10%",
                                   "16E",
                                   "18446744073709551616",
                                   "1e999999999999",
                                   "1e-30G",
                                   "0x",
                                   "1Gbit",
                                   "1h"})
        EXPECT_TRUE(why(parseBytes(text)).starts_with('"' + text + '"')) << text << ": " << why(parseBytes(text));
    EXPECT_FALSE(parseBytes(std::string(1 << 20, '9')));
}

TEST(Values, DurationsCountSecondsUnlessTheySayOtherwise) {
    for (const auto& [text, ns] : Cases{{"30", 30 * kSecond},
                                        {"0.1", 100 * kMillisecond},
                                        {"500ms", 500 * kMillisecond},
                                        {"5m", 5 * kMinute},
                                        {"5 mins", 5 * kMinute},
                                        {"1.5h", 90 * kMinute},
                                        {"1h30m", 90 * kMinute},
                                        {"7D", 7 * kDay},
                                        {"7 days", 7 * kDay},
                                        {"1w", 7 * kDay},
                                        {"0", 0}})
        EXPECT_EQ(*parseDuration(text), ns) << text;
    for (const char* text : {"", "s", "-1", "nan", "1M", "1y", "1,5h", "1h30", "30m1h", "1h1h", "1:30", "1G", "0.1ns", "99999w",
                             "1e19", "14880w 9999d"})
        EXPECT_FALSE(parseDuration(text)) << text;
}

TEST(Values, CountsAreWholeAndWithinTheirRange) {
    EXPECT_EQ(*parseCount("010"), 10u);
    for (const char* text : {"", "-1", "1.5", "1k", "3 disks", "nan", "0", "8"}) EXPECT_FALSE(parseCount(text, 1, 7)) << text;
    EXPECT_EQ(*parseLargeCount("10k"), 10'240u);
    for (const char* text : {"0.5", "1GB", "0.0001k", "99E", "-1k"}) EXPECT_FALSE(parseLargeCount(text)) << text;
}

TEST(Values, TheTextOfAValueIsReadBackAsTheSameValue) {
    EXPECT_EQ(bytesText(3 * kGib / 2), "1.5 GiB");
    EXPECT_EQ(durationText(90 * kSecond), "90s");
    for (const u64 n : {u64{0}, u64{1}, u64{1000}, u64{1280}, kGib + 1, 100 * kGib, 7 * kDay, kSecond / 2}) {
        EXPECT_EQ(*parseBytes(bytesText(n)), n);
        EXPECT_EQ(*parseDuration(durationText(n)), n);
    }
}

struct TypedFlags {
    explicit TypedFlags(std::vector<std::string> words) {
        Flags flags("skua-test", "Tests.");
        flags.option("--jobs", jobs, "A count");
        flags.option("--scrub-days", days, kInDays, "A duration");
        flags.option("--mib", mib, kInMib, "A size");
        flags.option("--seconds", seconds, "A duration");
        flags.flag("--force", force, "A switch");
        said = why(flags.tryParse(std::move(words)));
    }
    u32 jobs = 0;
    u64 days = 0, mib = 0;
    double seconds = 0;
    bool force = true;
    std::string said;
};

TEST(Values, FlagsTakeUnitsAndNameWhatTheyRefuse) {
    const TypedFlags fine({"--jobs", "010", "--scrub-days", "2w", "--mib", "1G", "--seconds", "250ms", "--force=off"});
    EXPECT_EQ(fine.said, "accepted");
    EXPECT_EQ(std::tuple(fine.jobs, fine.days, fine.mib, fine.seconds, fine.force),
              std::tuple(10u, u64{14}, u64{1024}, 0.25, false));
    EXPECT_EQ(TypedFlags({"--scrub-days", "7"}).days, 7u);
    for (const std::string word : {"--jobs=4294967296", "--jobs=-1", "--scrub-days=12h", "--scrub-days=999999",
                                   "--mib=17592186044416", "--seconds=nan", "--force=2"})
        EXPECT_TRUE(TypedFlags({word}).said.starts_with(word.substr(0, word.find('=')) + ": ")) << TypedFlags({word}).said;
    EXPECT_EQ(TypedFlags({"--scrub-dyas", "7"}).said, "unknown option '--scrub-dyas'; did you mean '--scrub-days'?");
}

TEST(Values, TheConfigurationNamesUnknownKeysAndBadValues) {
    const Config config = *Config::parse("# A comment\nregisty = a:1\nreservation = 1h\ndisks = 3x\n", "skua.conf");
    EXPECT_EQ(
        config.warnings(),
        std::vector<std::string>{"skua.conf line 2: the key 'registy' is unknown and has no effect; did you mean 'registry'?"});
    EXPECT_EQ(*config.seconds("reservation"), 3600u);
    EXPECT_TRUE(why(config.count("disks")).starts_with("skua.conf: `disks`: \"3x\""));
}

TEST(Values, MountOptionsMeanWhatTheySay) {
    const auto o =
        fuse::parseOptions({"local_locks=false,ro=false,noleases=no,hard=0,timeout=2m", "attr_timeout=500ms,dirty_mib=1G"});
    ASSERT_TRUE(o) << why(o);
    EXPECT_TRUE(!o->local_locks && !o->read_only && o->leases && o->soft);
    EXPECT_EQ(std::tuple(o->timeout_s, o->attr_timeout, o->dirty_mib), std::tuple(120.0, 0.5, u64{1024}));
    EXPECT_EQ(*fuse::parseOptions({"direct_read_mib=0.5"})->direct_read, 512u << 10);
    EXPECT_FALSE(fuse::parseOptions({"ro,rw"})->read_only);
    EXPECT_FALSE(fuse::parseOptions({"dirsync,durable=fsync"})->async_close);
    EXPECT_EQ(fuse::parseOptions({"noatime,suid,strictatime"})->flags, u64{MS_NODEV | MS_STRICTATIME});
    for (const std::string word : {"ro=maybe", "local_locks=", "depth=1.5", "depth", "timeout=0", "attr_timeout=nan",
                                   "dirty_mib=-1", "max_read=1", "durable=never", "monitor", "durabel=fsync"})
        EXPECT_TRUE(why(fuse::parseOptions({"rw," + word})).starts_with("-o " + word + ": ")) << word;
}

TEST(Values, ALabelKeepsTheCommasInItsQuotes) {
    const auto o = fuse::parseOptions({"context=\"system_u:object_r:tmp_t:s0:c1,c2\",ro"});
    ASSERT_TRUE(o) << why(o);
    EXPECT_EQ(o->labels, std::vector<std::string>{"context=\"system_u:object_r:tmp_t:s0:c1,c2\""});
    EXPECT_TRUE(o->read_only);
}

} // namespace
} // namespace skua
