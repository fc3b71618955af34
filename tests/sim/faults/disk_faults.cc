#include "tests/sim/faults/disk_faults.h"

namespace skua::sim {

using registry::DiskState;

DiskFaults::DiskFaults(Cluster& cluster) : cluster_(cluster), world_(cluster.world) {}

void DiskFaults::begin() {
    net::CallerLimits limits;
    limits.total_ns = kMinute;
    admin_ = std::make_shared<ClientLife>(cluster_, ++cluster_.nodes, limits, 0, true);
    admin_->self = admin_;
    admin_->tasks.spawn(work());
}

void DiskFaults::end() {
    if (admin_ && !admin_->dead) admin_->die();
}

// While hours pass little is done at once.
Task<> DiskFaults::rest(u64 ns) {
    auto pause = admin_->stop.wait(admin_->clock, world_.quiet && !healed_ ? 20 * ns : ns);
    (void)co_await pause;
}

Task<> DiskFaults::work() {
    const std::shared_ptr<ClientLife> admin = admin_;
    for (bool started = false; !started && !admin->dead;) {
        const auto start = co_await admin->client.start(10 * kMinute);
        started = start.has_value();
    }
    while (!admin->dead && !healed_) {
        // A client that writes a span has mostly committed it before another disk is lost.
        co_await rest(world_.random.between(2 * kSecond, 20 * kSecond));
        if (admin->dead || healed_) break;
        BlockModel& service = *cluster_.services[world_.random.below(cluster_.services.size())];
        if (!service.up() || service.service.value == 0 || !cluster_.spans->trouble().empty()) continue;
        if (world_.random.oneIn(3)) fillOne(service);
        const u64 what = world_.random.below(3);
        if (what == 0) co_await loseOne(service);
        else if (what == 1) co_await damageSome(service);
        else co_await drainOne(service);
    }
    over_ = true;
}

void DiskFaults::fillOne(const BlockModel& other) {
    BlockModel& service = *cluster_.services[world_.random.below(cluster_.services.size())];
    if (&service == &other) return;
    world_.count("fault block disk full");
    world_.tell("{} is full", service.name);
    service.full = true;
    world_.after(world_.random.between(kSecond, 2 * kMinute), [&service] { service.full = false; });
}

Task<> DiskFaults::loseOne(BlockModel& service) {
    const BlockServiceId old = service.service;
    world_.count("fault block disk lost");
    service.loseDisk();
    if (world_.random.oneIn(2)) {
        const auto silent = [&] { return cluster_.spans->state(old) == DiskState::kDead; };
        for (u32 i = 0; i < 200 && !healed_ && !admin_->dead && !silent(); i++) { co_await rest(5 * kSecond); }
        if (silent()) world_.count("a lost disk is dead by its silence");
    } else {
        co_await rest(world_.random.below(20 * kSecond));
    }
    co_await set(old, DiskState::kDead);
    co_await remove(old);
}

Task<> DiskFaults::damageSome(BlockModel& service) {
    const u32 of = 1 + static_cast<u32>(world_.random.below(4));
    const bool erases = world_.random.oneIn(2);
    u64 damaged = 0;
    for (u16 s = 0; s < cluster_.config.shards; s++)
        for (const BlockId& id : cluster_.spans->on(ShardId{s}, service.service))
            if (world_.random.oneIn(of)) service.damage(id, erases), damaged++;
    if (damaged == 0) co_return;
    world_.count(erases ? "fault blocks lost by a disk" : "fault blocks corrupted by a disk");
    world_.tell("{} {} blocks={}", service.name, erases ? "loses" : "corrupts", damaged);
}

Task<> DiskFaults::drainOne(BlockModel& service) {
    const BlockServiceId disk = service.service;
    world_.count("fault disk drained");
    world_.tell("{} is drained service={}", service.name, disk.value);
    co_await set(disk, DiskState::kDraining);
    const u64 patience = world_.random.oneIn(3) ? world_.random.below(5) : 60;
    bool empty = false;
    for (u64 i = 0; i < patience && !empty && !admin_->dead; i++) {
        co_await rest(world_.random.between(100 * kMillisecond, 5 * kSecond));
        empty = co_await isEmpty(disk);
    }
    if (admin_->dead) co_return;
    if (!empty || world_.random.oneIn(4)) {
        world_.count("a drain is cancelled");
        co_await set(disk, DiskState::kUp);
        co_return;
    }
    world_.count("a drained disk is removed");
    co_await set(disk, DiskState::kRemoved);
    if (!admin_->dead) service.loseDisk();
}

// Until the registry has it so.
Task<> DiskFaults::set(BlockServiceId disk, DiskState state) {
    registry::SetDisk request;
    request.id = disk;
    request.state = state;
    for (bool done = false; !done && !admin_->dead;) {
        const auto told = co_await caller().mutate(kRegistryGroup, request);
        done = told.has_value();
        if (!done) co_await rest(kSecond);
    }
}

// Every shard says so, as `skua admin remove` wants it. Who says it must be right.
Task<bool> DiskFaults::isEmpty(BlockServiceId disk) {
    for (u16 s = 0; s < cluster_.config.shards; s++) {
        const ShardId shard{s};
        const std::set<BlockId> before = cluster_.spans->on(shard, disk);
        // A follower may have applied a commit before the leader. After this entry, the leader has it, too.
        const shard::Hold nothing;
        const auto logged = co_await caller().mutate(groupOf(shard), nothing);
        if (!logged) co_return false;
        shard::GetRepairs ask;
        ask.disks.push_back(disk);
        const auto reply = co_await caller().query(groupOf(shard), ask);
        if (!reply || reply->referred.size() != 1 || reply->referred[0] != 0) co_return false;
        for (const BlockId& id : cluster_.spans->on(shard, disk))
            if (before.contains(id))
                world_.fail(
                    fmt::format("shard {} says that nothing is left on disk {}, and a span has block {}/{} of content {:x} there",
                                s, disk.value, id.reservation.value, id.n, id.content.value));
    }
    co_return true;
}

// What was on a dead disk is elsewhere by then, but for spans that came too late to be repaired (Spans::comes).
Task<> DiskFaults::remove(BlockServiceId disk) {
    bool empty = false;
    for (u32 i = 0; !empty && !admin_->dead && (i < 60 || !cluster_.spans->trouble().empty()); i++) {
        co_await rest(world_.random.between(kSecond, 10 * kSecond));
        empty = co_await isEmpty(disk);
    }
    co_await set(disk, DiskState::kRemoved);
}

} // namespace skua::sim
