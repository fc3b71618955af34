#include "shard/repair/crowding.h"

#include <algorithm>
#include <utility>

namespace skua::shard {

namespace {

constexpr std::size_t kPatrolled = 512;          // spans in one step
constexpr u64 kPatrolGapNs = 450 * kMillisecond; // the host calls an idle leader every 500 ms

} // namespace

SpanDomains::SpanDomains(const SpanRecord& span, const Disks& disks) {
    domains_.reserve(span.blocks.size());
    for (const BlockRef& b : span.blocks)
        domains_.push_back(disks.standing(b.service) == Standing::kLost ? 0 : disks.domain(b.service));
}

u32 SpanDomains::blocksIn(u32 domain) const { return domain == 0 ? 0 : static_cast<u32>(std::ranges::count(domains_, domain)); }

u32 SpanDomains::surplus() const {
    u32 surplus = 0;
    for (auto at = domains_.begin(); at != domains_.end(); ++at)
        surplus += *at != 0 && std::find(domains_.begin(), at, *at) != at;
    return surplus;
}

std::optional<u8> SpanDomains::mostCrowded() const {
    std::optional<u8> found;
    u32 most = 2;
    for (std::size_t i = 0; i < domains_.size(); i++) {
        const u32 blocks = blocksIn(domains_[i]);
        if (blocks < most) continue;
        most = blocks;
        found = static_cast<u8>(i);
    }
    return found;
}

void Crowding::suspect(BlockServiceId disk) {
    suspects_.insert(disk);
    unconfirmed_.erase(disk);
}

void Crowding::follow(const Disks& disks) {
    if (followed_ == disks.changes()) return;
    for (const BlockServiceId disk : disks.joinedSince(followed_)) suspect(disk);
    followed_ = disks.changes();
}

// A writer may have placed its blocks by an older map.
void Crowding::wrote(const store::Transaction& rows, const Disks& disks) {
    if (!disks.shareDomains()) return;
    for (const store::RowView& row : rows.writes()) {
        if (!row.value || !row.key.substr(rows.prefix().size()).starts_with(SpanRows::kTable)) continue;
        if (SpanRecord span; wire::decodeRow(*row.value, span)) see(span, disks);
    }
}

// One disk of the span is enough to find it again.
void Crowding::see(const SpanRecord& span, const Disks& disks) {
    const std::optional<u8> crowded = SpanDomains(span, disks).mostCrowded();
    if (!crowded) return;
    const auto known = std::ranges::find_if(span.blocks, [&](const BlockRef& b) { return suspects_.contains(b.service); });
    suspect(known == span.blocks.end() ? span.blocks[*crowded].service : known->service);
}

void Crowding::patrol(const store::Reader& rows, const Disks& disks, Age now) {
    if (!disks.shareDomains()) patrol_.reset();
    if (!patrol_ || now < nextPatrol_) return;
    nextPatrol_ = {now.value + kPatrolGapNs};
    std::size_t spans = 0;
    const auto visit = [&](const SpanKey& key, const SpanRecord& span) {
        if (spans++ == kPatrolled) patrol_ = key;
        else see(span, disks);
        return !patrol_;
    };
    const SpanKey from = *std::exchange(patrol_, std::nullopt);
    SpanRows::scan(rows, SpanRows::All{}, visit, from);
}

void Crowding::surveyEnds() {
    for (const BlockServiceId disk : std::exchange(unconfirmed_, {})) suspects_.erase(disk);
}

} // namespace skua::shard
