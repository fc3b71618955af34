#include "core/data/placement.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <ranges>
#include <unordered_map>

namespace skua {
namespace {

constexpr int kMostRejected = 24; // draws in a row; then few disks are fit, and all are looked at
constexpr int kMoreCompared = 2;  // draws, where not all disks are compared
constexpr u64 kLeastGain = 20 * kMillisecond;

// Weights are MiB, at least one, so that sums of a million disks stay far from overflow.
u64 weightOf(const Candidate& c) { return (c.free >> 20) + 1; }

} // namespace

// The blocks of one span that go to the disks of one table.
class Placer::Draw {
public:
    // `taken` has domains, in order, and gets those of the disks that are chosen.
    Draw(const Placer& placer, const Table& table, const PlacementWish& wish, std::vector<u32>& taken, Random& random,
         const PaceOf& pace)
        : placer_(placer), table_(table), wish_(wish), taken_(taken), random_(random), pace_(pace) {
        if (table.disks.size() <= kComparedAll) paces_.resize(table.disks.size());
    }

    // The index of a candidate. None: no disk is left.
    std::optional<std::size_t> next() {
        std::optional<Drawn> chosen = draw();
        if (!chosen) return std::nullopt;
        // A disk that has never been measured is no reason to prefer it.
        const std::optional<Drawn> other = draw();
        if (other && other->pace.latency_ns != 0 && 2 * other->pace.latency_ns <= chosen->pace.latency_ns) chosen = other;
        const u32 index = table_.disks[soonerThan(*chosen)];
        const u32 domain = placer_.domains_[index];
        taken_.insert(std::ranges::lower_bound(taken_, domain), domain);
        return index;
    }

private:
    struct Drawn {
        std::size_t place = 0; // in the table
        Pace pace;
        u64 finish() const { return pace.queue_ns + pace.latency_ns; }
    };
    const Candidate& at(std::size_t place) const { return placer_.candidates_[table_.disks[place]]; }
    u32 domainAt(std::size_t place) const { return placer_.domains_[table_.disks[place]]; }
    u64 firstOf(u32 domain) const { return table_.before(table_.starts[domain]); }

    std::optional<Drawn> ifFit(std::size_t place) {
        const Candidate& disk = at(place);
        if (disk.free < wish_.bytes || std::ranges::binary_search(taken_, domainAt(place))) return std::nullopt;
        if (std::ranges::find(wish_.avoid, disk.service) != wish_.avoid.end()) return std::nullopt;
        std::optional<Pace> unkept;
        std::optional<Pace>& pace = paces_.empty() ? unkept : paces_[place];
        if (!pace) pace = pace_(disk);
        return pace->shunned ? std::nullopt : std::optional(Drawn{place, *pace});
    }

    // A number is drawn among those of the free domains, and moved up past the taken ones before it.
    std::optional<Drawn> draw() {
        u64 total = table_.before(table_.disks.size());
        for (const u32 domain : taken_) total -= firstOf(domain + 1) - firstOf(domain);
        if (total == 0) return std::nullopt;
        for (int tries = 0; tries < kMostRejected; tries++) {
            u64 number = random_.below(total);
            for (const u32 domain : taken_)
                if (number >= firstOf(domain)) number += firstOf(domain + 1) - firstOf(domain);
            const auto place = static_cast<std::size_t>(std::ranges::upper_bound(table_.ends, number) - table_.ends.begin());
            if (const auto drawn = ifFit(place)) return drawn;
        }
        return drawAmongFit();
    }

    std::optional<Drawn> drawAmongFit() {
        std::optional<Drawn> chosen;
        u64 total = 0;
        for (std::size_t place = 0; place < table_.disks.size(); place++) {
            const std::optional<Drawn> one = ifFit(place);
            if (!one) continue;
            total += weightOf(at(place));
            if (random_.below(total) < weightOf(at(place))) chosen = one;
        }
        return chosen;
    }

    // The place of a disk that would finish clearly sooner, or else that of the drawn one. The search begins at the drawn domain,
    // so that equally good disks are chosen equally often.
    std::size_t soonerThan(const Drawn& drawn) {
        std::size_t best = drawn.place;
        if (drawn.finish() <= kLeastGain) return best;
        const u64 least_free = at(best).free - at(best).free / 12; // rebalancing begins at a tenth
        u64 to_beat = drawn.finish() - std::max(kLeastGain, drawn.finish() / 8);
        const auto compare = [&](const std::optional<Drawn>& other) {
            if (!other || other->pace.latency_ns == 0 || at(other->place).free < least_free || other->finish() >= to_beat) return;
            to_beat = other->finish() - other->finish() / 8;
            best = other->place;
        };
        const std::size_t count = table_.disks.size(), first = table_.starts[domainAt(drawn.place)];
        if (count <= kComparedAll)
            for (std::size_t step = 0; step < count; step++) compare(ifFit((first + step) % count));
        else
            for (int step = 0; step < kMoreCompared; step++) compare(draw());
        return best;
    }

    const Placer& placer_;
    const Table& table_;
    const PlacementWish& wish_;
    std::vector<u32>& taken_;
    Random& random_;
    const PaceOf& pace_;
    std::vector<std::optional<Pace>> paces_; // by place, if all disks are compared
};

// The order is by names and ids, so that the outcome does not depend on the order of the candidates.
Placer::Placer(std::span<const Candidate> candidates) : candidates_(candidates), byId_(candidates.size()) {
    std::unordered_map<std::string_view, u32> numbers;
    std::vector<std::string_view> names;
    for (const Candidate& c : candidates)
        if (numbers.try_emplace(c.domain).second) names.push_back(c.domain);
    std::ranges::sort(names);
    for (u32 i = 0; i < names.size(); i++) numbers[names[i]] = i;
    for (const Candidate& c : candidates) domains_.push_back(numbers[c.domain]);
    std::iota(byId_.begin(), byId_.end(), 0);
    const auto idOf = [&](u32 i) { return candidates[i].service; };
    if (!std::ranges::is_sorted(byId_, {}, idOf)) std::ranges::sort(byId_, {}, idOf);
    std::vector<std::vector<u32>> by_domain(names.size());
    for (const u32 i : byId_) by_domain[domains_[i]].push_back(i);
    for (const u32 i : by_domain | std::views::join) {
        if (!candidates[i].writable) continue;
        add(all_, i);
        if (!candidates[i].disk_class.empty()) add(classes_[candidates[i].disk_class], i);
    }
    const auto close = [&](Table& table) { table.starts.resize(names.size() + 1, static_cast<u32>(table.disks.size())); };
    close(all_);
    for (auto& [_, table] : classes_) close(table);
}

void Placer::add(Table& table, u32 candidate) const {
    table.starts.resize(domains_[candidate] + 1, static_cast<u32>(table.disks.size()));
    table.ends.push_back(table.before(table.disks.size()) + weightOf(candidates_[candidate]));
    table.disks.push_back(candidate);
}

std::vector<std::size_t> Placer::place(const PlacementWish& wish, Random& random, const PaceOf& pace) const {
    std::vector<u32> taken;
    for (const BlockServiceId disk : wish.taken) {
        const auto at = std::ranges::lower_bound(byId_, disk, {}, [&](u32 i) { return candidates_[i].service; });
        if (at != byId_.end() && candidates_[*at].service == disk) taken.push_back(domains_[*at]);
    }
    std::ranges::sort(taken);
    taken.erase(std::unique(taken.begin(), taken.end()), taken.end());
    std::vector<std::size_t> out;
    const auto fillFrom = [&](const Table& table) {
        Draw draw(*this, table, wish, taken, random, pace);
        while (out.size() < wish.count) {
            const std::optional<std::size_t> one = draw.next();
            if (!one) return;
            out.push_back(*one);
        }
    };
    if (const auto of_class = classes_.find(wish.disk_class); of_class != classes_.end()) fillFrom(of_class->second);
    fillFrom(all_);
    return out;
}

std::vector<std::size_t> place(std::span<const Candidate> candidates, const PlacementWish& wish, Random& random) {
    return Placer(candidates).place(wish, random, [](const Candidate& c) { return Placer::Pace{c.latency_ns, c.queue_ns}; });
}

u64 roomPerBlock(std::vector<u64> free, u32 width, u32 least) {
    if (width == 0 || least == 0) return 0;
    std::ranges::sort(free, std::greater<>());
    const u64 narrow = free.size() < least ? 0 : free[least - 1];
    // The largest x with sum of min(free, x) >= width * x: the k largest give x each, and the rest all they have.
    u64 rest = std::accumulate(free.begin(), free.end(), u64{0});
    for (u32 k = 0; k < width && k < free.size(); k++) {
        const u64 x = rest / (width - k);
        if (free[k] <= x) return std::max(x, narrow);
        rest -= free[k];
    }
    return narrow;
}

} // namespace skua
