// Repair after disks have died: the production decisions of one shard's leader, with modelled block servers.
//
// The shard is a sample. It has its share of the lost blocks, and a block server that takes some of them is busy for as long as
// if it had taken as many from every shard.
#include "blocks/work/background.h"
#include "core/data/geometry.h"
#include "core/store/kv_memory.h"
#include "registry/ops/apply.h"
#include "shard/repair/repairs.h"
#include "shard/schema.h"
#include "tests/scale/large_cluster.h"

namespace skua::scale {

namespace {

constexpr double kDiskBytesPerSecond = 180e6, kSeekSeconds = 0.008;
constexpr double kLinkBytesPerSecond = 25e9 / 8 / 2; // clients use the other half
constexpr u32 kBlockBytes = 4u << 20;
constexpr u64 kLookEveryNs = 125 * kMillisecond; // the 34 leaders of a shard server search at the same time
constexpr u64 kToldWithinNs = 2 * kSecond;       // a shard's heartbeat, and a block server's
constexpr u64 kRoundTripNs = 200 * kMicrosecond, kAskGapNs = 50 * kMillisecond;

// Clients use every disk, so repair gets the share that Background leaves it. A block costs `data` reads and a write.
double blocksPerSecond(const Size& size, u8 data) {
    const double request_seconds = kSeekSeconds + kBlockBytes / kDiskBytesPerSecond;
    const double by_disks = size.disks_each / (1.0 + blocks::Background::kRest) / (request_seconds * (data + 1));
    return std::min(by_disks, kLinkBytesPerSecond / kBlockBytes / data);
}

class Repairing {
public:
    Repairing(const Size& size, u8 data, u8 parity, u32 lost) : size_(size), rate_(blocksPerSecond(size, data)) {
        registry::ClusterMap map = mapOf(size);
        const std::vector<Candidate> candidates = candidatesOf(map);
        const Placer placer(candidates);
        left_ = kDiskBytes / kBlockBytes * lost / size.shards;
        for (u64 file = 1; file <= left_; file++) {
            SpanRecord span;
            span.geometry = {data, parity, 256 << 10};
            span.length = data * kBlockBytes;
            const ContentId content = ContentId::make(file, {0});
            const BlockServiceId dead{static_cast<u32>(1 + file % lost)};
            span.blocks.push_back({{content, {1}, 0}, dead, 0, false});
            const PlacementWish others{data + parity - 1u, kBlockBytes, "", {dead}, {}};
            for (const std::size_t i : placer.place(others, random_, [](const Candidate&) { return Placer::Pace(); }))
                span.blocks.push_back({{content, {1}, static_cast<u32>(span.blocks.size())}, candidates[i].service, 0, false});
            store::Transaction t(rows());
            shard::SpanRows::put(t, {content, 0}, span);
            shard::OnServices::put(t, {dead, content}, {1}); // repair reads only those of lost disks
            CHECK(kv_.write(t.writes()) && kv_.flush());
        }
        for (u32 i = 0; i < lost; i++) map.disks[i].state = registry::DiskState::kDead;
        disks_.install(map);
    }

    nlohmann::json run() {
        const u64 blocks = left_ * size_.shards;
        std::vector<u64> asks_at(size_.machines, kHour + kToldWithinNs);
        u64 now = kHour, surveyed = 0, done = 0;
        for (; left_ > 0; now += kLookEveryNs) {
            CHECK(now < 30 * kDay);
            repairs_.look(rows(), disks_, {now});
            if (surveyed == 0 && !repairs_.surveying()) surveyed = now;
            for (u32 machine = 0; machine < size_.machines; machine++) {
                if (asks_at[machine] > now || !repairs_.hasWork()) continue;
                const auto busy_ns = static_cast<u64>(1e9 * take(machine, {now}) * size_.shards / rate_);
                asks_at[machine] = now + std::max(busy_ns, size_.shards * (busy_ns > 0 ? kRoundTripNs : kAskGapNs));
                done = std::max(done, now + busy_ns);
            }
        }
        const auto secondsUntil = [](u64 time) { return static_cast<double>(std::max(time, kHour) - kHour) / 1e9; };
        return {{"blocks", blocks},
                {"block_bytes", kBlockBytes},
                {"declared_dead_s", registry::deadAfter(false) / kSecond},
                {"survey_s", secondsUntil(surveyed)},
                {"repair_s", secondsUntil(done)}};
    }

private:
    const store::Reader& rows() const { return kv_; }

    // As a block server whose disks clients use: one block for each disk, beginning with another disk each time.
    u32 take(u32 machine, Age now) {
        shard::TakeRepairs ask;
        const auto first = static_cast<u32>(random_.below(size_.disks_each));
        for (u32 i = 0; i < size_.disks_each; i++)
            ask.takers.push_back({{machine * size_.disks_each + (first + i) % size_.disks_each + 1}, 1});
        const std::vector<shard::Repair> tasks = repairs_.take(rows(), disks_, ask, now);
        for (shard::Repair task : tasks) {
            shard::ReplaceBlock op;
            op.content = task.content;
            op.index = task.index;
            BlockRef& block = task.span.blocks[task.index];
            op.old_id = block.id;
            op.block = {{task.content, {2}, 0}, task.to, 0, false};
            CHECK(repairs_.admit(task.span, disks_, op));
            store::Transaction t(rows());
            shard::OnServices::erase(t, {block.service, task.content});
            block = op.block;
            shard::SpanRows::put(t, {task.content, 0}, task.span);
            CHECK(kv_.write(t.writes()) && kv_.flush());
            repairs_.replaced(rows(), disks_, op, now);
            left_--;
        }
        return static_cast<u32>(tasks.size());
    }

    const Size size_;
    const double rate_; // blocks a second, of one machine
    Random random_{1};
    store::KvMemory kv_;
    shard::Disks disks_;
    shard::Repairs repairs_;
    u64 left_ = 0;
};

} // namespace

nlohmann::json simulateRepair(const Size& size, u8 data, u8 parity, u32 lost) {
    return Repairing(size, data, parity, lost).run();
}

} // namespace skua::scale
