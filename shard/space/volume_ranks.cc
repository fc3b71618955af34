#include "shard/space/volume_ranks.h"

#include <algorithm>

namespace skua::shard {

namespace {

constexpr u64 kReportEvery = 5 * kSecond, kReportSoon = kSecond, kWaitForAll = 12 * kSecond, kRanksHold = kMinute;
constexpr std::size_t kMostRanked = 256;

void keepLargest(std::vector<VolumePast>& pasts) {
    std::erase_if(pasts, [](const VolumePast& past) { return past.bytes == 0; });
    std::ranges::sort(pasts, std::greater(), [](const VolumePast& past) { return std::pair(past.bytes, past.volume); });
    pasts.resize(std::min(pasts.size(), kMostRanked));
}

std::vector<VolumePast> pastsIn(const store::Reader& rows) {
    std::vector<VolumePast> pasts;
    i64 rest = Totals::get(rows, {}).value_or(TotalsRow{}).past_bytes;
    forEachRow<TotalsOfVolumes>(rows, TotalsOfVolumes::All{}, [&](const VolumeKey& key, const TotalsRow& totals) {
        pasts.push_back({key.volume, static_cast<u64>(std::max<i64>(totals.past_bytes, 0))});
        rest -= totals.past_bytes;
    });
    pasts.push_back({InodeId{}, static_cast<u64>(std::max<i64>(rest, 0))});
    keepLargest(pasts);
    return pasts;
}

} // namespace

void VolumeTally::forget(const RankVolumes& report) {
    for (const VolumePast& past : report.pasts)
        if ((sums_[past.volume] -= past.bytes) == 0) sums_.erase(past.volume);
}

RankVolumes::Reply VolumeTally::take(const RankVolumes& report, u16 shards, Age now) {
    RankVolumes::Reply reply{{}, report.took, false};
    for (auto at = heard_.begin(); at != heard_.end();) {
        const bool stays = at->first != report.from && now.value < at->second.at.value + kRanksHold;
        if (stays) reply.took = reply.took || at->second.report.took;
        else forget(at->second.report);
        at = stays ? std::next(at) : heard_.erase(at);
    }
    heard_[report.from] = {report, now};
    for (const VolumePast& past : report.pasts) sums_[past.volume] += past.bytes;
    for (const auto& [volume, bytes] : sums_) reply.pasts.push_back({volume, bytes});
    keepLargest(reply.pasts);
    reply.complete = heard_.size() >= shards;
    return reply;
}

void VolumeRanks::report(const store::Reader& rows, ShardId here, bool took, Age now, raft::Leader& leader, u64& last_token) {
    const bool first = last_ == Age{} || now.value >= last_.value + kRanksHold;
    if (!first && now.value < last_.value + (settled(now) ? kReportEvery : kReportSoon)) return;
    if (first) first_ = now;
    last_ = now;
    if (token_ != 0) return;
    own_ = pastsIn(rows);
    if (rows.failed()) return;
    token_ = ++last_token;
    leader.call(groupOf(kRoot.shard()), net::encodeRequest(RankVolumes{here, own_, took}), token_);
}

void VolumeRanks::heard(u64 token, const Result<std::string>& reply, Age now) {
    if (token != token_) return;
    token_ = 0;
    RankVolumes::Reply all;
    if (!reply || !wire::decode(*reply, all)) return;
    all_ = std::move(all);
    heard_ = now;
}

bool VolumeRanks::fresh(Age now) const { return heard_ && now.value < heard_->value + kRanksHold; }

bool VolumeRanks::settled(Age now) const {
    return last_ == Age{} || (fresh(now) && all_.complete) || now.value >= first_.value + kWaitForAll;
}

VolumeRanks::Choice VolumeRanks::choose(u64 amount, u32 widened, Age now) const {
    std::size_t leading = 0;
    for (u64 held = 0; held < amount && leading < all_.pasts.size(); leading++) held += all_.pasts[leading].bytes;
    leading <<= std::min(widened, 16u);
    if (!fresh(now) || leading >= all_.pasts.size()) return {};
    Choice choice;
    double all = 0, here = 0;
    for (std::size_t i = 0; i < leading; i++) {
        choice.volumes.insert(all_.pasts[i].volume);
        all += static_cast<double>(all_.pasts[i].bytes);
    }
    for (const VolumePast& past : own_)
        if (choice.volumes.contains(past.volume)) here += static_cast<double>(past.bytes);
    if (here > 0) choice.share = static_cast<u64>(static_cast<double>(amount) * std::min(here / all, 1.0));
    return choice;
}

} // namespace skua::shard
