#include "tests/sim/users/lockers.h"

namespace skua::sim {

namespace {
constexpr u32 kLockers = 3, kFiles = 2;
}

Lockers::Lockers(Cluster& cluster)
    : cluster_(cluster), world_(cluster.world), random_(cluster.world.seed() ^ 0x6c6f636b73), lives_(kLockers) {}

void Lockers::begin() {
    for (u32 i = 0; i < kLockers; i++) nodes_.push_back(++cluster_.nodes);
    for (u32 i = 0; i < kLockers; i++) live(i);
}

void Lockers::end() {
    ended_ = true;
    holders_.clear();
    for (Life& life : lives_)
        if (const Life last = std::exchange(life, nullptr)) last->die();
}

void Lockers::live(u32 number) {
    if (ended_) return;
    net::CallerLimits limits;
    limits.total_ns = kMinute;
    const i64 rate = cluster_.drifting ? static_cast<i64>(random_.below(200'001)) - 100'000 : 0;
    const Life life = lives_[number] = std::make_shared<ClientLife>(cluster_, nodes_[number], limits, rate);
    life->self = life;
    life->tasks.spawn(work(life, number));
}

Task<> Lockers::rest(Life life, u64 ns) {
    auto wait = life->stop.wait(life->clock, ns);
    (void)co_await wait;
}

Task<> Lockers::makeFiles(ClientLife& life) {
    making_ = true;
    auto& metadata = life.client.metadata;
    while (files_.size() < kFiles && !life.dead) {
        auto id = co_await metadata.reservations.take(metadata.root().shard());
        if (!id) continue;
        shard::CommitFile commit;
        commit.dir = metadata.root();
        commit.name = fmt::format("locked-{}-{}", files_.size(), id->counter);
        commit.reservation = id->reservation();
        commit.inode = id->inode(InodeType::kFile);
        commit.content.content = id->content();
        commit.content.inline_bytes.emplace();
        auto made = co_await metadata.contents.commitFile(commit);
        if (made) files_.push_back(made->attributes.inode);
    }
    making_ = false;
}

Task<> Lockers::work(Life life, u32 number) {
    for (bool started = false; !started && !life->dead;) {
        auto start = co_await life->client.start(10 * kMinute);
        started = start.has_value();
    }
    while (!life->dead) {
        if (files_.size() < kFiles && !making_) co_await makeFiles(*life);
        if (life->dead) break;
        if (files_.size() == kFiles) co_await take(life, number, files_[random_.below(kFiles)]);
        if (life->dead) break;
        const u64 pause = random_.below(3 * kSecond);
        co_await rest(life, pause);
    }
}

void Lockers::got(const Life& life, u32 number, InodeId file) {
    Holder& holder = holders_[file];
    if (holder.life && holder.life != life) {
        if (!holder.life->dead && holder.life->client.metadata.locks.hold(file))
            world_.fail(fmt::format("lockers {} and {} both rely on the lock of file {:x}", holder.number, number, file.value));
        world_.count("a lock goes to another client after its session has ended");
    }
    holder = {life, number};
}

Task<> Lockers::take(Life life, u32 number, InodeId file) {
    client::FileLocks& locks = life->client.metadata.locks;
    FileLock lock;
    lock.owner = 1;
    if (file == files_[0]) lock.kind = LockKind::kRange;
    // After so many, the client takes a lock lease.
    for (u64 n = lock.kind == LockKind::kRange && random_.oneIn(3) ? 2 * random_.below(16) : 0; n > 0 && !life->dead; n--) {
        lock.type = n % 2 == 0 ? LockType::kExclusive : LockType::kNone;
        const auto brief = co_await locks.set(file, lock);
        if (!brief) break;
        if (!*brief && n % 2 == 0) world_.count("a client grants a lock under its lock lease");
    }
    lock.type = LockType::kExclusive;
    auto taken = co_await locks.set(file, lock);
    if (life->dead) co_return;
    if (!taken) {
        if (taken.code() == Code::LockLost) locks.forget(file);
        co_return;
    }
    world_.count("a file is locked");
    world_.tell("locker {} has file={:x}", number, file.value);
    got(life, number, file);
    const u64 until = world_.now() + random_.below(30 * kSecond);
    bool lost = false;
    while (world_.now() < until && !life->dead && !lost) {
        if (random_.oneIn(30)) {
            world_.count("fault a client stopped while it has a lock");
            cluster_.stop(life->clock, nodes_[number], random_.below(kMinute));
        }
        if (random_.oneIn(60)) {
            world_.count("fault crash of a client that has a lock");
            lives_[number].reset();
            world_.after(0, [life] { life->die(); }); // not from within
            world_.after(1 + random_.below(20 * kSecond), [this, number] { live(number); });
            const u64 no_more = kMinute;
            co_await rest(life, no_more);
            co_return;
        }
        const u64 pause = random_.below(5 * kSecond);
        co_await rest(life, pause);
        if (life->dead) co_return;
        (void)co_await locks.sure(file);
        lost = !locks.lost(file).empty();
    }
    if (life->dead) co_return;
    if (holders_[file].life == life) holders_[file] = {};
    if (lost) {
        world_.count("a client hears that its lock has ended");
        shard::SetContent set; // whatever it wants to write
        set.inode = file;
        const auto refused = co_await life->client.metadata.contents.setContent(set, InodeId());
        if (refused || refused.code() == Code::Invalid) world_.fail("what was written under a lost lock is not refused as such");
        if (life->dead) co_return;
        locks.forget(file);
        co_return;
    }
    lock.type = LockType::kNone;
    (void)co_await locks.set(file, lock);
}

} // namespace skua::sim
