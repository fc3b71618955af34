// How evenly disks fill: the production placement and rebalancing decisions over a year in which disks and machines are replaced.
//
// It samples. Each machine has a tenth of its disks, and a block stands for 1 GB. Real blocks are 250 times smaller, so chance
// spreads real disks less than these.
#include <algorithm>
#include "blocks/work/balance.h"
#include "client/map/load.h"
#include "tests/scale/large_cluster.h"

namespace skua::scale {

namespace {

constexpr u32 kDays = 365, kWidth = 6;
constexpr u64 kChunk = 1'000'000'000;
constexpr double kFinalShare = 0.7, kDiskLossesAYear = 0.02, kMachineLossesAYear = 0.01;
constexpr u64 kMovedInAnHour = u64{180'000'000} / 4 * 3600; // to one disk that clients use

class Filling {
public:
    explicit Filling(const Size& size) : size_(size), candidates_(candidatesOf(mapOf(size))) {
        for (const Candidate& disk : candidates_) {
            const u64 capacity = kDiskBytes - 4 * kTerabyte + size.serverOf(disk.service).value % 3 * 4 * kTerabyte;
            fills_.push_back({disk.service, 0, capacity});
        }
        replacedOn_.resize(fills_.size());
        filling_.resize(fills_.size());
    }

    nlohmann::json run() {
        const auto spans_a_day = static_cast<u64>(kFinalShare * kDiskBytes * size_.disks() / kDays / kWidth / kChunk);
        nlohmann::json days = nlohmann::json::array();
        u32 longest = 0; // days that a new disk took to fill
        for (u32 day = 1; day <= kDays; day++) {
            write(spans_a_day);
            loseSome(day);
            for (int hour = 0; hour < 24; hour++) rebalance();
            double least = 1, most = 0;
            for (std::size_t i = 0; i < fills_.size(); i++) {
                most = std::max(most, fills_[i].share());
                if (replacedOn_[i] != 0) longest = std::max(longest, day + 1 - replacedOn_[i]);
                if (!filling_[i]) replacedOn_[i] = 0;
                if (replacedOn_[i] == 0) least = std::min(least, fills_[i].share());
            }
            days.push_back({100 * least, 100 * most});
        }
        return {{"days", days}, {"disks", fills_.size()}, {"replaced", replaced_}, {"days_to_fill", longest}};
    }

private:
    void write(u64 spans) {
        for (std::size_t i = 0; i < fills_.size(); i++) candidates_[i].free = fills_[i].capacity - fills_[i].used;
        const Placer placer(candidates_);
        const PlacementWish wish{kWidth, kChunk, "", {}, {}};
        const Placer::PaceOf unknown = [](const Candidate&) { return Placer::Pace(); };
        for (u64 n = 0; n < spans; n++)
            for (const std::size_t i : placer.place(wish, random_, unknown)) fills_[i].used += kChunk;
    }

    bool happensToday(double a_year) { return random_.below(1'000'000'000) < static_cast<u64>(a_year / kDays * 1e9); }

    // An empty disk takes the place of a lost one. Repair spreads the lost blocks over all disks alike.
    void loseSome(u32 day) {
        u64 lost = 0;
        bool machine = false;
        for (std::size_t i = 0; i < fills_.size(); i++) {
            if (i % size_.disks_each == 0) machine = happensToday(kMachineLossesAYear);
            if (!machine && !happensToday(kDiskLossesAYear)) continue;
            lost += std::exchange(fills_[i].used, 0);
            replacedOn_[i] = day;
            replaced_++;
        }
        for (blocks::Fill& fill : fills_) fill.used += lost / fills_.size();
    }

    void rebalance() {
        const std::vector<blocks::Fill> fullest = blocks::fullestOf(fills_);
        for (std::size_t i = 0; i < fills_.size(); i++) {
            const blocks::Wanted wanted = blocks::wantedBy(fills_[i], fullest, filling_[i]);
            filling_[i] = !wanted.from.empty();
            for (const shard::MoveSource& source : wanted.from) {
                const u64 moved = std::min(kMovedInAnHour, wanted.bytes) / wanted.from.size();
                fills_[source.service.value - 1].used -= moved;
                fills_[i].used += moved;
            }
        }
    }

    const Size size_;
    std::vector<Candidate> candidates_;
    std::vector<blocks::Fill> fills_;
    std::vector<u32> replacedOn_; // the day; 0: it has filled since
    std::vector<bool> filling_;
    u32 replaced_ = 0;
    Random random_{1};
};

} // namespace

nlohmann::json simulateFill(Size size) {
    size.disks_each /= 10;
    return Filling(size).run();
}

// As a client that has used every disk, and has blocks queued on a hundred of them.
nlohmann::json measurePlacement(const Size& size) {
    constexpr u64 kBlock = 4u << 20;
    constexpr int kSpans = 100'000, kIndexes = 20;
    const std::vector<Candidate> candidates = candidatesOf(mapOf(size));
    client::Load load(kBlock);
    const Monotonic sent{kHour}, now{kHour + 40 * kMillisecond};
    for (const Candidate& disk : candidates) {
        load.plan(disk.service, 1, kBlock);
        load.sent(disk.service, sent);
        if (disk.service.value <= 100) continue;
        load.returned(disk.service, now);
        load.finish(disk.service, 1, kBlock, kBlock, now);
    }
    const Placer::PaceOf pace = [&](const Candidate& c) {
        return Placer::Pace{load.timeFor(c.service, kBlock, now), load.wait(c.service, now)};
    };
    const double began = threadSeconds();
    Placer placer;
    for (int i = 0; i < kIndexes; i++) placer = Placer(candidates);
    const double indexed = threadSeconds();
    Random random(1);
    const PlacementWish wish{kWidth, kBlock, "hdd", {}, {}};
    for (int i = 0; i < kSpans; i++) CHECK(placer.place(wish, random, pace).size() == kWidth);
    return {{"span_us", (threadSeconds() - indexed) / kSpans * 1e6}, {"index_ms", (indexed - began) / kIndexes * 1e3}};
}

} // namespace skua::scale
