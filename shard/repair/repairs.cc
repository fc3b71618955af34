#include "shard/repair/repairs.h"

#include <fmt/format.h>
#include <algorithm>
#include <cmath>
#include "core/base/log.h"
#include "core/base/probe.h"
#include "core/data/geometry.h"
#include "shard/repair/candidates.h"

namespace skua::shard {

namespace {

constexpr std::size_t kLeastPerLook = 512, kMostPerLook = 3072; // spans, about 7 microseconds each; heartbeats wait for it
constexpr std::size_t kMorePerLook = 128;
constexpr u64 kOnTimeNs = 80 * kMillisecond; // between looks; the host calls every 50 ms if it has time
constexpr u64 kLookGapNs = 40 * kMillisecond;
constexpr u64 kRestNs = 2 * kSecond, kLongestRestNs = kMinute; // between surveys; ten times as long as one took
constexpr u64 kRestPerRunNs = 30 * kMillisecond; // an old cluster has thousands of removed disks, and a survey looks for each
constexpr std::size_t kFewQueued = 1'000;        // then the next survey begins, if more is to be done
constexpr std::size_t kTried = 128;              // spans of a kind that are offered to a disk at once
constexpr double kMemorySeconds = 15;
constexpr u64 kRetireNs = 10 * kMinute; // after a registry was recovered, disks may be missing in its map for a moment

std::string whyOf(const BlockRef& block, const Disks& disks) {
    if (block.service.value == 0) return "it was left out when the file was written";
    if (disks.standing(block.service) == Standing::kLost)
        return fmt::format("disk {} is {}", block.service.value,
                           disks.state(block.service) == registry::DiskState::kDead ? "dead" : "removed");
    if (block.bad) return fmt::format("it is bad on disk {}", block.service.value);
    if (disks.standing(block.service) == Standing::kLeaving) return fmt::format("disk {} is being drained", block.service.value);
    return fmt::format("disk {} shares its failure domain with another block", block.service.value);
}

// A block stays in the class of its disk. If that disk is not known, the other blocks of the span tell the class.
const std::string* classOfBlock(const SpanRecord& span, u8 index, const Disks& disks) {
    const std::string* found = disks.classOf(span.blocks[index].service);
    for (std::size_t i = 0; !found && i < span.blocks.size(); i++) found = disks.classOf(span.blocks[i].service);
    return found;
}

// The block belongs on another class than that of `disk`, and a disk of that class can take it. A span that the next failure
// would destroy does not wait for such a disk.
bool isForAnotherClass(const SpanRecord& span, const Damage& damage, u8 index, const Disks& disks, BlockServiceId disk) {
    const std::string* wanted = classOfBlock(span, index, disks);
    if (!wanted || *wanted == *disks.classOf(disk) || (damage.missing > 0 && damage.spare(span) == 0)) return false;
    const auto others = disks.withRoom(*wanted);
    return std::ranges::any_of(others.first(std::min(others.size(), 2 * span.blocks.size())), [&](BlockServiceId other) {
        return disks.takesBlocks(other) && blockFor(span, disks, other) == index;
    });
}

} // namespace

Damage damageOf(const SpanRecord& span, const Disks& disks) {
    Damage d;
    for (const BlockRef& b : span.blocks) {
        const bool lost = b.service.value == 0 || disks.standing(b.service) == Standing::kLost;
        d.missing += lost || b.bad;
        d.left += !lost && !b.bad;
        d.bad += !lost && b.bad;
        d.leaving += !lost && !b.bad && disks.standing(b.service) == Standing::kLeaving;
    }
    if (disks.shareDomains()) d.crowded = SpanDomains(span, disks).surplus();
    return d;
}

std::optional<u8> blockFor(const SpanRecord& span, const Disks& disks, BlockServiceId disk) {
    const u32 domain = disks.domain(disk);
    const SpanDomains domains(span, disks);
    std::optional<u8> lost, lost_here, bad, leaving, here;
    for (std::size_t i = 0; i < span.blocks.size(); i++) {
        const BlockRef& b = span.blocks[i];
        const u8 index = static_cast<u8>(i);
        const Standing standing = b.service.value == 0 ? Standing::kLost : disks.standing(b.service);
        if (standing == Standing::kLost) {
            if (!lost) lost = index;
            // Its disk may come back. This domain would then have two blocks of the span.
            if (!lost_here && b.service.value != 0 && domain != 0 && disks.domain(b.service) == domain) lost_here = index;
            continue;
        }
        const bool replaceable = b.bad || standing == Standing::kLeaving;
        if (b.service == disk) return replaceable ? std::optional(index) : std::nullopt;
        if (replaceable && !here && domains.of(i) == domain) here = index;
        if (b.bad && !bad) bad = index;
        if (standing == Standing::kLeaving && !leaving) leaving = index;
    }
    if (here) return here;
    if (domains.blocksIn(domain) == 0)
        for (const auto& one : {lost_here, lost, bad, leaving})
            if (one) return one;
    const std::optional<u8> crowded = domains.mostCrowded();
    return crowded && domains.spreads(*crowded, domain) ? crowded : std::nullopt;
}

// Among one more domain than the span has blocks there is one without any of them. In a domain, all disks without one are alike.
bool hasTaker(const SpanRecord& span, const Disks& disks) {
    const auto unused = [&](BlockServiceId disk) { return std::ranges::count(span.blocks, disk, &BlockRef::service) == 0; };
    const std::span takers(disks.takers());
    return std::ranges::any_of(takers.first(std::min(takers.size(), span.blocks.size() + 1)), [&](const auto& domain) {
        const auto disk = std::ranges::find_if(domain, unused);
        if (disk != domain.end()) return blockFor(span, disks, *disk).has_value();
        return std::ranges::any_of(domain, [&](BlockServiceId used) { return blockFor(span, disks, used).has_value(); });
    });
}

// --- the search -----------------------------------------------------------------------------------------------

void Repairs::beginSurvey(const store::Reader& rows, const Disks& disks, Age now) {
    const bool changed = changes_ != disks.changes();
    if (changed) {
        queue_.clear();
        passed_.clear();
        overdue_.clear();
        complete_ = false;
    }
    if (hasNewSuspects()) complete_ = false;
    changes_ = disks.changes();
    services_.clear();
    for (const BlockServiceId service : awayServicesIn<OnServices>(rows, disks)) services_.insert(service);
    // Spans that have just lost blocks must not wait for the many sound ones on suspects. Those get the next survey.
    const bool with_suspects = !changed || services_.empty();
    if (with_suspects) services_.insert(crowding_.suspects().begin(), crowding_.suspects().end());
    crowding_.surveyBegins(services_);
    surveying_ = true;
    began_ = now;
    cursor_ = {};
    found_ = {};
}

void Repairs::look(const store::Reader& rows, const Disks& disks, Age now) {
    if (disks.changes() == 0 || now.value < looked_.value + kLookGapNs) return;
    // The first survey after a change speeds up while the process keeps up. Other shards share its thread.
    const bool hurries = surveying_ && !complete_ && now.value <= looked_.value + kOnTimeNs;
    step_ = std::clamp(hurries ? step_ + kMorePerLook : step_ / 2, kLeastPerLook, kMostPerLook);
    looked_ = now;
    crowding_.follow(disks);
    if (!surveying_) crowding_.patrol(rows, disks, now);
    // Another disk has died, perhaps: what has lost most comes first. Disks that come and go must not keep it from its end.
    const bool changed = changes_ != disks.changes();
    if (surveying_ && changed && now.value >= began_.value + kLongestRestNs) surveying_ = false;
    if (!surveying_) {
        const bool idle = queue_.size() < kFewQueued && known_.spans > queue_.size() + underWay_.size();
        if (queue_.size() < kFewQueued) next_ = std::min(next_, Age{ended_.value + kLongestRestNs});
        if (now < next_ && !changed && !hasNewSuspects() && !(idle && now.value >= ended_.value + kRestNs)) return;
        beginSurvey(rows, disks, now);
    }
    std::size_t spans = 0;
    const auto visit = [&](const SpanKey& key, const SpanRecord& span) {
        if (spans++ == step_) return false;
        note(key.content, span, disks, found_);
        return true;
    };
    if (const auto next = walkSpansOn(rows, services_, cursor_, step_, visit)) {
        cursor_ = *next;
        return;
    }
    surveying_ = false;
    known_ = found_;
    crowding_.surveyEnds();
    // A disk that becomes a suspect from now on needs another survey.
    std::erase_if(services_, [&](BlockServiceId disk) { return !crowding_.suspects().contains(disk); });
    complete_ = changes_ == disks.changes();
    ended_ = now;
    const u64 rest = std::max(10 * (now.value - began_.value), disks.awayRuns() * kRestPerRunNs);
    // While much is queued, another survey would mostly find the same spans again.
    next_ = {now.value + std::clamp(rest, kRestNs, queue_.size() < kFewQueued ? kLongestRestNs : kHour)};
}

// Queues the span if somebody can help it.
void Repairs::note(ContentId content, const SpanRecord& span, const Disks& disks, Tally& tally) {
    const Damage damage = damageOf(span, disks);
    if (span.repeats || !damage.needsRepair()) return;
    if (damage.crowded > 0) crowding_.see(span, disks);
    if (!damage.readable(span)) {
        tally.unreadable++;
        return;
    }
    if (!hasTaker(span, disks)) {
        PROBE("a span waits for another failure domain");
        tally.blocked++;
        return;
    }
    tally.spans++;
    const SpanKey place{content, span.offset};
    if (const auto task = underWay_.find(place); task != underWay_.end()) {
        if (task->second.from.value == 0) return;
        underWay_.erase(task); // repair does not wait for a move, which lasts kMoveNs if its server has died
    }
    queue_.emplace(damage.spare(span), place);
    if (queue_.size() > kMostQueued) queue_.erase(std::prev(queue_.end()));
}

// --- who does it ------------------------------------------------------------------------------------------------

// Others may do what was not done in time.
void Repairs::endLate(const store::Reader& rows, const Disks& disks, Age now) {
    std::vector<SpanKey> late;
    for (const auto& [place, task] : underWay_)
        if (task.until <= now) late.push_back(place);
    for (const SpanKey& place : late) {
        PROBE("a repair was not done in time");
        underWay_.erase(place);
        if (overdue_.size() < kMostQueued) overdue_.insert(place);
        Tally counted; // it is in `known_`
        if (const auto span = SpanRows::get(rows, place)) note(place.content, *span, disks, counted);
    }
}

std::vector<Repair> Repairs::take(const store::Reader& rows, const Disks& disks, const TakeRepairs& ask, Age now) {
    std::vector<Repair> out;
    endLate(rows, disks, now);
    for (std::size_t i = 0; i < std::min(ask.takers.size(), kMostTakers); i++) giveTo(rows, disks, ask.takers[i], now, out);
    return out;
}

void Repairs::giveTo(const store::Reader& rows, const Disks& disks, const RepairTaker& taker, Age now, std::vector<Repair>& out) {
    if (!disks.takesBlocks(taker.service)) return;
    const std::size_t most = std::min<std::size_t>(out.size() + taker.most, kMostTaken);
    std::vector<Queued> again;
    for (auto level = queue_.begin(); level != queue_.end() && out.size() < most;) {
        const u8 spare = level->first;
        SpanKey& passed = passed_[{taker.service, spare}];
        auto at = queue_.lower_bound({spare, passed});
        std::size_t tried = 0;
        while (at != queue_.end() && at->first == spare && tried++ < kTried && out.size() < most) {
            const SpanKey place = at->second;
            const auto span = SpanRows::get(rows, place);
            const Damage damage = span ? damageOf(*span, disks) : Damage{};
            if (!damage.needsRepair() || !damage.readable(*span) || damage.spare(*span) != spare) {
                at = queue_.erase(at);
                if (damage.needsRepair() && damage.readable(*span)) again.emplace_back(damage.spare(*span), place);
                continue;
            }
            const auto index = blockFor(*span, disks, taker.service);
            if (!index || (!overdue_.contains(place) && isForAnotherClass(*span, damage, *index, disks, taker.service))) {
                ++at;
                continue;
            }
            log::info("repair content={} offset={} block={} to={} left={} needed={} why=\"{}\"", place.content.value,
                      place.offset, *index, taker.service.value, damage.left, span->geometry.data,
                      whyOf(span->blocks[*index], disks));
            at = queue_.erase(at);
            overdue_.erase(place);
            underWay_[place] = {Age{now.value + kTaskNs}, {}};
            out.push_back({place.content, *span, *index, taker.service});
        }
        const bool end = at == queue_.end() || at->first != spare;
        passed = end ? SpanKey{} : at->second;
        level = queue_.upper_bound({spare, {{~u64{0}}, ~u64{0}}});
    }
    queue_.insert(again.begin(), again.end());
}

// --- what becomes of it -------------------------------------------------------------------------------------------

Result<> Repairs::admit(const SpanRecord& span, const Disks& disks, const ReplaceBlock& op) const {
    if (disks.changes() == 0) return Ok{};
    const auto task = underWay_.find({op.content, op.offset});
    if (disks.standing(op.block.service) == Standing::kLost)
        return Error(Code::Stale, fmt::format("disk {} is dead or removed", op.block.service.value));
    if (op.index >= span.blocks.size()) return Ok{}; // apply() refuses it
    const SpanDomains domains(span, disks);
    const u32 to = disks.domain(op.block.service);
    if (to != 0 && domains.spreads(op.index, to)) return Ok{};
    const BlockRef& old = span.blocks[op.index];
    const bool moves = task != underWay_.end() && task->second.from == old.service;
    if (old.id == op.old_id && old.service.value != 0 && !old.bad && !moves && disks.standing(old.service) == Standing::kThere)
        return Error(Code::Conflict, "the old block is there again");
    if (domains.of(op.index) != to && domains.blocksIn(to) > 0)
        return Error(Code::Conflict, "another block of the span is in that failure domain by now");
    return Ok{};
}

void Repairs::replaced(const store::Reader& rows, const Disks& disks, const ReplaceBlock& op, Age now) {
    const auto task = underWay_.find({op.content, op.offset});
    const BlockServiceId from = task == underWay_.end() ? BlockServiceId{} : task->second.from;
    if (task != underWay_.end()) underWay_.erase(task);
    overdue_.erase({op.content, op.offset});
    const auto span = SpanRows::get(rows, {op.content, op.offset});
    if (!span) return;
    if (from.value != 0) return moved(*span, from, now);
    bytes_.add(now, geometry::blockLength(span->geometry, span->length));
    Tally& tally = complete_ ? known_ : found_;
    if (tally.spans > 0) tally.spans--;
    note(op.content, *span, disks, tally); // it may miss others
    if (!damageOf(*span, disks).needsRepair()) spans_.add(now, 1);
}

std::vector<BlockServiceId> Repairs::toRetire(const store::Reader& rows, const Disks& disks, Age now) {
    std::vector<BlockServiceId> retired;
    if (disks.changes() == 0 || now.value < removedAt_.value + kRetireNs) return retired;
    removedAt_ = now;
    std::set<BlockServiceId> removed;
    for (const BlockServiceId service : awayServicesIn<Garbage>(rows, disks)) {
        if (disks.standing(service) != Standing::kLost || disks.state(service) != registry::DiskState::kRemoved) continue;
        removed.insert(service);
        if (removed_.contains(service)) retired.push_back(service);
    }
    removed_ = std::move(removed);
    return retired;
}

double Repairs::Rate::of(Age now) const {
    const double seconds = static_cast<double>(now.value - std::min(now.value, at.value)) / 1e9;
    return a_second * std::exp(-seconds / kMemorySeconds);
}

void Repairs::Rate::add(Age now, double amount) {
    a_second = of(now) + amount / kMemorySeconds;
    at = now;
}

// A repair that is under way counts, because only take() notices that it is late.
bool Repairs::hasWork() const {
    return !queue_.empty() || std::ranges::any_of(underWay_, [](const auto& one) { return one.second.from.value == 0; });
}

void Repairs::fill(GetRepairs::Reply& reply, Age now) const {
    const Tally& tally = complete_ ? known_ : found_;
    reply.spans = tally.spans;
    reply.blocked = tally.blocked;
    reply.unreadable = tally.unreadable;
    for (const auto& [place, task] : underWay_) reply.under_way += task.from.value == 0;
    reply.spans_per_hour = static_cast<u64>(spans_.of(now) * 3600);
    reply.bytes_per_s = static_cast<u64>(bytes_.of(now));
    reply.complete = complete_ && !hasNewSuspects();
}

} // namespace skua::shard
