#include "core/data/placement.h"

#include <gtest/gtest.h>
#include <map>
#include <set>

namespace skua {
namespace {

Candidate at(u32 service, const char* domain, u64 free = 100ull << 30) {
    return {BlockServiceId{service}, domain, free, true, 0, ""};
}

std::vector<u32> services(const std::vector<Candidate>& all, const std::vector<std::size_t>& chosen) {
    std::vector<u32> out;
    for (const auto i : chosen) out.push_back(all[i].service.value);
    return out;
}

TEST(Placement, NoTwoBlocksShareAFailureDomain) {
    Random rng(1);
    std::vector<Candidate> all;
    const char* domains[] = {"a", "b", "c", "d", "e", "f", "g"};
    for (u32 i = 0; i < 21; i++) all.push_back(at(i + 1, domains[i % 7]));
    for (int round = 0; round < 200; round++) {
        std::set<std::string> seen;
        for (const auto i : place(all, {6, 4096, "", {}, {}}, rng)) EXPECT_TRUE(seen.insert(all[i].domain).second);
        EXPECT_EQ(seen.size(), 6u);
    }
}

TEST(Placement, GivesFewerWhereThereAreNoMore) {
    Random rng(1);
    std::vector<Candidate> all{at(1, "a"), at(2, "a"), at(3, "b"), at(4, "c", 1000), at(5, "d")};
    all[4].writable = false;
    const auto chosen = place(all, {6, 4096, "", {}, {}}, rng);
    EXPECT_EQ(chosen.size(), 2u);
    EXPECT_TRUE(place({}, {6, 4096, "", {}, {}}, rng).empty());
}

TEST(Placement, AReplacementKeepsAwayFromTheSpansOtherDomainsAndFromTheFailedService) {
    Random rng(1);
    const std::vector<Candidate> all{at(1, "a"), at(2, "b"), at(3, "b"), at(4, "c"), at(5, "c")};
    for (int round = 0; round < 50; round++)
        EXPECT_EQ(services(all, place(all, {1, 4096, "", {BlockServiceId{1}, BlockServiceId{2}}, {BlockServiceId{4}}}, rng)),
                  (std::vector<u32>{5}));
}

TEST(Placement, EmptierDomainsGetMore) {
    Random rng(5);
    const std::vector<Candidate> all{at(1, "a", 300ull << 30), at(2, "b", 100ull << 30)};
    std::map<u32, int> count;
    for (int round = 0; round < 4000; round++) count[services(all, place(all, {1, 4096, "", {}, {}}, rng))[0]]++;
    EXPECT_NEAR(count[1], 3000, 150);
}

TEST(Placement, SlowServicesGetLess) {
    Random rng(5);
    std::vector<Candidate> all{at(1, "a"), at(2, "b")};
    all[0].latency_ns = kMillisecond;
    all[1].latency_ns = 15 * kMillisecond;
    std::map<u32, int> count;
    for (int round = 0; round < 4000; round++) count[services(all, place(all, {1, 4096, "", {}, {}}, rng))[0]]++;
    EXPECT_NEAR(count[1], 3000, 150); // it loses whenever both are drawn
    EXPECT_GT(count[2], 500);         // and is still asked now and then
}

TEST(Placement, AMuchSlowerDiskGetsBlocksOnlyWhenItIsClearlyEmptier) {
    Random rng(5);
    std::vector<Candidate> all{at(1, "a"), at(2, "b")};
    all[0].latency_ns = 200 * kMillisecond;
    all[1].latency_ns = 2 * kSecond;
    for (const u64 fast_free : {100u, 80u}) {
        all[0].free = fast_free << 30;
        int slow = 0;
        for (int round = 0; round < 1000; round++) slow += place(all, {1, 4096, "", {}, {}}, rng)[0] == 1;
        EXPECT_NEAR(slow, fast_free == 100 ? 0 : 309, 50);
    }
}

// Each block adds to its disk's queue, and nothing is worked off: the disks are the limit.
std::vector<std::size_t> placeAndQueue(std::vector<Candidate>& all, u32 count, u64 bytes, Random& rng) {
    for (Candidate& c : all) c.latency_ns = 200 * kMillisecond;
    const auto chosen = place(all, {count, bytes, "", {}, {}}, rng);
    for (const std::size_t i : chosen) {
        all[i].queue_ns += all[i].latency_ns;
        all[i].free -= bytes;
    }
    return chosen;
}

TEST(Placement, NoDiskIdlesBesideAQueuedOne) {
    Random rng(5);
    for (int round = 0; round < 50; round++) {
        std::vector<Candidate> all{at(1, "a"), at(2, "a"), at(3, "b"), at(4, "b"), at(5, "c"), at(6, "c")};
        for (int span = 0; span < 4; span++) placeAndQueue(all, 3, 4u << 20, rng);
        for (const Candidate& c : all) EXPECT_EQ(c.queue_ns, 400 * kMillisecond);
    }
}

TEST(Placement, QueuesDoNotFillASmallDiskBeforeALargeOne) {
    Random rng(5);
    std::vector<Candidate> all{at(1, "a", 40ull << 30), at(2, "a", 10ull << 30)};
    while (all[0].free > 20ull << 30) placeAndQueue(all, 1, 4u << 20, rng);
    EXPECT_NEAR(static_cast<double>(all[1].free >> 20), 5 << 10, 500);
}

TEST(Placement, AClassIsPreferredAndNotInsistedOn) {
    Random rng(5);
    std::vector<Candidate> all{at(1, "a"), at(2, "b"), at(3, "c")};
    all[1].disk_class = "ssd";
    auto chosen = services(all, place(all, {2, 4096, "ssd", {}, {}}, rng));
    EXPECT_EQ(chosen[0], 2u);
    EXPECT_EQ(chosen.size(), 2u);
}

TEST(Placement, RoomIsWhatSpansReallyFindWhateverTheDisksSizes) {
    struct Shape {
        std::vector<u64> free; // of each domain, in blocks
        u32 width, least;      // as a writer's
        u64 room;              // in blocks
    };
    const std::vector<Shape> shapes = {
        {{999, 999, 999, 999, 999, 999}, 6, 5, 999},
        {{9999, 999, 999, 999, 999, 999}, 6, 5, 999},            // one is much larger: it helps nobody
        {{9999, 999, 999, 999, 999, 999, 999, 999}, 6, 5, 1398}, // ... unless it takes a block of each span
        {{9, 999, 999, 999, 999, 999}, 6, 5, 999},               // five blocks of six
        {{9999, 9999, 9999, 9999}, 6, 5, 0},                     // too few domains
        {{4000, 1000, 1000, 1000}, 3, 2, 1500},
    };
    constexpr u64 kBlock = 4u << 20;
    Random rng(7);
    for (std::size_t s = 0; s < shapes.size(); s++) {
        std::vector<Candidate> all;
        std::vector<u64> free;
        for (u32 i = 0; i < shapes[s].free.size(); i++) {
            all.push_back(at(i + 1, "", shapes[s].free[i] * kBlock));
            all.back().domain = std::to_string(i);
            free.push_back(all.back().free);
        }
        const u64 said = roomPerBlock(free, shapes[s].width, shapes[s].least) / kBlock;
        EXPECT_EQ(said, shapes[s].room) << s;
        u64 spans = 0;
        for (;; spans++) {
            const auto chosen = place(all, {shapes[s].width, kBlock, "", {}, {}}, rng);
            if (chosen.size() < shapes[s].least) break;
            for (const std::size_t i : chosen) all[i].free -= kBlock;
        }
        EXPECT_NEAR(static_cast<double>(spans), static_cast<double>(said), static_cast<double>(said) / 50) << s;
    }
}

TEST(Placement, TheSameLuckGivesTheSameChoiceWhateverTheOrderOfCandidates) {
    std::vector<Candidate> all{at(1, "a"), at(2, "b"), at(3, "c"), at(4, "a")}, turned(all.rbegin(), all.rend());
    for (u64 seed = 0; seed < 50; seed++) {
        Random one(seed), two(seed);
        EXPECT_EQ(services(all, place(all, {2, 4096, "", {}, {}}, one)),
                  services(turned, place(turned, {2, 4096, "", {}, {}}, two)));
    }
}

} // namespace
} // namespace skua
