// What a block service does in runs that lose disks: repair, as blocks/work/repair.cc has it, and the scrub's reports.
// A block has no bytes here: it can be made again if enough others of its span are good, on services that are up.
#include <algorithm>
#include "tests/sim/machines/cluster.h"

namespace skua::sim {

namespace {

constexpr u32 kTogether = 4; // blocks that a disk writes at a time
constexpr u32 kPerReservation = 20;
constexpr u64 kReservationNs = 20 * kMinute;

} // namespace

Task<> BlockLife::repair() {
    while (!dead_) {
        bool any = false;
        const u16 shards = directory_.map().shards;
        for (u16 s = 0; s < shards && !dead_; s++) {
            const ShardId shard{s};
            const bool some = co_await repairsOf(shard);
            any = any || some;
        }
        auto pause = stop_.wait(clock_, any ? 20 * kMillisecond : world_.quiet ? kMinute : 3 * kSecond);
        (void)co_await pause;
    }
}

std::vector<shard::RepairTaker> BlockLife::takers() const {
    if (model_.service.value == 0 || model_.full || !takesBlocks() || repairing_ == kTogether) return {};
    return {{model_.service, kTogether - repairing_}};
}

// True: there was something to do.
Task<bool> BlockLife::repairsOf(ShardId shard) {
    shard::TakeRepairs ask;
    ask.takers = takers();
    if (ask.takers.empty()) co_return repairing_ > 0;
    const auto given = co_await caller_.query(groupOf(shard), ask);
    if (!given || dead_) co_return false;
    for (const shard::Repair& task : given->repairs) {
        if (task.to != model_.service) world_.fail(model_.name + " is to repair a block on another disk");
        repairing_++;
        tasks_.spawn(repairOne(task));
    }
    co_return !given->repairs.empty();
}

Task<> BlockLife::repairOne(shard::Repair task) {
    const auto done = co_await repairBlock(task);
    if (dead_) co_return;
    repairing_--;
    world_.tell("{} repairs content={} offset={} block={}: {}", model_.name, task.content.value, task.span.offset, task.index,
                done ? "done" : done.error().message());
    if (!done) world_.count("a repair does not succeed");
}

Task<Result<BlockId>> BlockLife::newBlock(ContentId content) {
    const u16 shard = content.shard().value;
    const auto fresh = [&] {
        const auto at = reserved_.find(shard);
        return at != reserved_.end() && at->second.used < kPerReservation && world_.now() < at->second.since + kReservationNs;
    };
    if (!fresh()) {
        shard::ReserveIds ask;
        ask.count = 1;
        CO_TRY(const auto given, co_await caller_.mutate(groupOf(content.shard()), ask));
        if (!fresh()) reserved_[shard] = {given.reservation, world_.now(), 0};
    }
    Reserved& r = reserved_[shard];
    co_return BlockId{content, r.id, r.used++};
}

// The block itself may still be there: then it is copied.
bool BlockLife::canRebuild(const shard::Repair& task) const {
    u32 others = 0;
    for (std::size_t i = 0; i < task.span.blocks.size(); i++) {
        const BlockRef& b = task.span.blocks[i];
        const auto& disks = directory_.map().disks;
        const auto row = std::ranges::find(disks, b.service, &registry::DiskRow::id);
        if (b.service.value == 0 || row == disks.end() || row->state == registry::DiskState::kDead) continue;
        const bool good = std::ranges::any_of(
            model_.cluster.services, [&](const auto& m) { return m->service == b.service && m->up() && m->has(b.id, b.sum); });
        if (good && i == task.index) return true;
        others += good;
    }
    return others >= task.span.geometry.data;
}

Task<Result<Receipt>> BlockLife::rebuild(const shard::Repair& task, BlockId id) {
    const u64 sum = task.span.blocks[task.index].sum;
    model_.blocks[id] = {sum, false, false, world_.now(), world_.now() + kMinute};
    model_.cluster.busy(model_);
    // Now and then it takes so long that somebody else is asked to do it.
    Sleep reading(clock_, world_.random.oneIn(20) ? world_.random.between(5 * kSecond, 50 * kSecond)
                                                  : world_.random.between(kMillisecond, 100 * kMillisecond));
    co_await reading;
    if (dead_) co_return Error(Code::Unavailable, "stopping");
    if (!canRebuild(task)) {
        model_.blocks.erase(id);
        co_return Error(Code::Unavailable, "too few of the span's other blocks can be read");
    }
    model_.cluster.busy(model_);
    Sleep writing(clock_, world_.random.between(200 * kMicrosecond, 20 * kMillisecond));
    co_await writing;
    if (dead_) co_return Error(Code::Unavailable, "stopping");
    const auto block = model_.blocks.find(id);
    if (block == model_.blocks.end()) co_return Error(Code::NotFound, "erased meanwhile");
    block->second.durable = true;
    co_return receiptOf(id, sum);
}

Task<Result<>> BlockLife::repairBlock(const shard::Repair& task) {
    if (task.index >= task.span.blocks.size()) co_return Error(Code::Invalid, "no such block");
    const BlockRef& old = task.span.blocks[task.index];
    CO_TRY(const BlockId id, co_await newBlock(task.content));
    if (dead_) co_return Error(Code::Unavailable, "stopping");
    CO_TRY(const Receipt receipt, co_await rebuild(task, id));

    shard::ReplaceBlock replace;
    replace.reservation = id.reservation;
    replace.content = task.content;
    replace.offset = task.span.offset;
    replace.index = task.index;
    replace.old_id = old.id;
    replace.block = {id, task.to, old.sum, false};
    replace.proof = {receipt.incarnation, receipt.mac};
    model_.cluster.busy(model_);
    const GroupId shard = groupOf(task.content.shard());
    const auto told = co_await caller_.mutate(shard, replace);
    if (told || dead_) co_return Ok{};
    if (told.code() == Code::Expired) reserved_.erase(task.content.shard().value);
    world_.count("a repaired block is given back");
    shard::AbandonBlocks abandon;
    abandon.reservation = id.reservation;
    abandon.content = task.content;
    abandon.blocks.push_back(replace.block);
    (void)co_await caller_.mutate(shard, std::move(abandon));
    co_return told.error();
}

// A shard passes over what no file has: said again, for it may have been committed since.
Task<> BlockLife::scrub() {
    while (!dead_) {
        const u64 next = world_.quiet ? 5 * kMinute : world_.random.between(kSecond, 30 * kSecond);
        auto pause = stop_.wait(clock_, next);
        (void)co_await pause;
        if (dead_ || model_.service.value == 0) continue;
        std::map<u16, std::vector<BlockId>> by_shard;
        for (const BlockId& id : model_.damaged) by_shard[id.content.shard().value].push_back(id);
        for (auto& [shard, some] : by_shard) {
            if (dead_) break;
            shard::ReportBad report;
            report.service = model_.service;
            report.blocks = std::move(some);
            const GroupId group = groupOf(ShardId{shard});
            (void)co_await caller_.mutate(group, std::move(report));
        }
    }
}

} // namespace skua::sim
