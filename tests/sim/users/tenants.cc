#include "tests/sim/users/tenants.h"

namespace skua::sim {

namespace {
constexpr u32 kTenants = 4;
constexpr u64 kMostDeeds = 150; // in a run, whose log segments are small
constexpr client::Owner kTenantOwner{1, 1};

Task<> doze(ClientLife& life, u64 ns) {
    auto wait = life.stop.wait(life.clock, ns);
    (void)co_await wait;
}

Task<> countIfMoved(ClientLife& life, cdc::Rename rename, u32& moved) {
    const auto done = co_await life.client.metadata.caller.mutate(kCoordinatorGroup, rename);
    moved += done.has_value();
}

Task<> removeNothing(ClientLife& life, InodeId dir) {
    const std::string absent = "absent";
    (void)co_await life.client.metadata.names.unlink(dir, absent);
}

void evict(const std::weak_ptr<ClientLife>& tenant) {
    if (const auto life = tenant.lock(); life && !life->dead) life->die();
}
} // namespace

Tenants::Tenants(Cluster& cluster) : cluster_(cluster), world_(cluster.world), random_(cluster.world.seed() ^ 0x6c65617365) {}

void Tenants::begin() {
    for (u32 i = 0; i < kTenants; i++) live(++cluster_.nodes);
}

void Tenants::end() {
    ended_ = true;
    for (const Tenant& tenant : tenants_) evict(tenant.life);
}

void Tenants::live(u32 node) {
    if (ended_) return;
    net::CallerLimits limits;
    limits.total_ns = random_.oneIn(2) ? kSecond : kMinute; // after this, a batch is sent again as a new request
    const i64 rate = cluster_.drifting ? static_cast<i64>(random_.below(200'001)) - 100'000 : 0;
    const auto life = std::make_shared<ClientLife>(cluster_, node, limits, rate);
    life->self = life;
    Tenant& me = tenants_.emplace_back(Tenant{life, node});
    client::Metadata& metadata = life->client.metadata;
    metadata.watches.start({[&me](const shard::Notice& notice) { me.notices += notice.inode == me.watched; },
                            [&me](ShardId shard) { me.notices += shard == me.watched.shard(); }});
    metadata.leases.start(
        client::Commit::kLater,
        [this, &me](const shard::Decision&, const Error& why) {
            me.losses++;
            world_.count("a holder hears that its decisions are lost");
            for (const Code never : {Code::Exists, Code::NotFound, Code::NotPermitted, Code::Invalid})
                if (why.detail.contains(Error(never).message())) world_.fail(why.detail);
        },
        [] { return true; });
    life->tasks.spawn(work(life, me));
}

Task<> Tenants::work(std::shared_ptr<ClientLife> life, Tenant& me) {
    Result<> started = Code::Unavailable;
    while (!started && !life->dead) started = co_await life->client.start(10 * kMinute);
    while (!life->dead) {
        if (world_.quiet || names_ > kMostDeeds) {
            co_await doze(*life, kMinute);
        } else if (home_.none()) {
            const std::string name = fmt::format("tenants-{}", ++names_);
            const auto made = co_await life->client.metadata.names.mkdir(life->client.metadata.root(), name, 0755, kTenantOwner);
            if (made && home_.none()) home_ = made->inode;
        } else if (random_.oneIn(10)) {
            co_await moveCrosswise(*life);
        } else if (random_.oneIn(2)) {
            co_await useHall(*life, me);
        } else if (rooms_.empty() || random_.oneIn(3)) {
            co_await fill(*life, me);
        } else if (random_.oneIn(3)) {
            co_await watch(*life, me);
        } else {
            Room& lately = rooms_[rooms_.size() - 1 - random_.below(std::min<u64>(rooms_.size(), 4))];
            co_await visit(*life, me, lately);
        }
        co_await doze(*life, random_.below(2 * kSecond));
    }
}

void Tenants::mishap(ClientLife& life, Tenant& me) {
    if (random_.oneIn(100)) {
        world_.count("fault a client stopped while it has leases");
        cluster_.stop(life.clock, me.node, random_.below(kMinute));
    } else if (random_.oneIn(300)) {
        world_.count("fault crash of a client that has leases");
        world_.after(0, [victim = me.life] { evict(victim); }); // not from within
        world_.after(1 + random_.below(20 * kSecond), [this, node = me.node] { live(node); });
    }
}

Task<> Tenants::fill(ClientLife& life, Tenant& me) {
    client::Metadata& metadata = life.client.metadata;
    const std::string name = fmt::format("room-{}", ++names_);
    // Not NameRequests::mkdir: it asks the registry for the level, and here only the groups know it.
    const auto id = co_await metadata.reservations.take(home_.shard());
    if (!id) co_return;
    const InodeId dir = InodeId::make(InodeType::kDirectory, id->counter | InodeId::kByShard, home_.shard());
    const shard::MakeDirHere request{home_, name, id->reservation(), dir, 0755, 1, 1};
    const auto made = co_await metadata.leases.mutate(groupOf(dir.shard()), request);
    if (!made || !metadata.leases.holds(dir)) co_return;
    world_.count("a directory is leased");
    Room& room = rooms_.emplace_back(Room{dir, &me});
    const u64 losses = me.losses, count = random_.below(40);
    while (room.made < count && me.losses == losses && !life.dead) {
        const std::string next = std::to_string(room.made);
        const auto link = co_await metadata.names.symlink(room.dir, next, name, kTenantOwner);
        if (!link || life.dead) co_return;
        room.made++;
        mishap(life, me);
        co_await doze(life, 1 + random_.below(60 * kMillisecond));
    }
    const auto synced = co_await metadata.leases.settle(room.dir.shard());
    if (!synced || me.losses != losses) co_return;
    if (room.incomplete) world_.fail("a visitor has missed names that the holder of the lease had made before");
    room.durable = room.made;
}

Task<> Tenants::visit(ClientLife& life, Tenant& me, Room& room) {
    if (room.holder == &me) co_return;
    const Room before = room;
    const auto listed = co_await life.client.metadata.inodes.readDir(room.dir, 0, 100);
    if (!listed) co_return;
    world_.count("a client looks into a directory that another one has leased");
    if (const auto holder = room.holder->life.lock(); holder && holder->client.metadata.leases.holdsNew(room.dir))
        world_.fail("a client has listed a directory while another one relies on its lease");
    const u64 count = listed->entries.size();
    // A holder that has been told of a loss may have gone on with the next name.
    for (const shard::DirEntry& entry : listed->entries)
        if (std::stoull(entry.name) >= count && room.holder->losses == 0)
            world_.fail("a directory has no prefix of what its holder made");
    if (count < before.durable) world_.fail("names are gone that were seen or synced");
    room.durable = std::max(room.durable, count);
    room.incomplete = room.incomplete || count < before.made;
}

Task<> Tenants::useHall(ClientLife& life, Tenant& me) {
    if (halls_.empty() || random_.oneIn(5)) {
        const cdc::MakeDir make{home_, fmt::format("hall-{}", ++names_), 0755, 1, 1};
        const auto made = co_await life.client.metadata.caller.mutate(kCoordinatorGroup, make);
        if (made) halls_.push_back({made->made.inode});
        co_return;
    }
    Hall& hall = halls_[halls_.size() - 1 - random_.below(std::min<u64>(halls_.size(), 3))];
    // A visit before the lease keeps the shard from granting it, so those are rare.
    if (!hall.writer && !random_.oneIn(4)) co_await rearrange(life, me, hall);
    else if (random_.oneIn(5)) co_await passThrough(life, hall);
    else if (hall.leased || random_.oneIn(10)) co_await inspect(life, hall);
}

Task<> Tenants::rearrange(ClientLife& life, Tenant& me, Hall& hall) {
    client::Leases& leases = life.client.metadata.leases;
    names_++;
    hall.writer = &me;
    hall.losses = me.losses;
    hall.leased = false;
    // One change after the other is too slow for a burst here. So the lease is also asked for while requests are under way.
    (void)co_await life.client.metadata.inodes.getAttr(hall.dir); // This begins the watch.
    TaskGroup burst;
    for (u64 n = 0; n <= client::LeaseWishes::kBurst; n++) burst.spawn(removeNothing(life, hall.dir));
    co_await burst.all();
    for (u64 steps = 20 + random_.below(60); steps > 0; steps--) {
        const auto done = co_await changeOneName(life, hall);
        if (life.dead || me.losses != hall.losses) co_return;
        if (done.code() == Code::Exists || done.code() == Code::NotFound)
            world_.fail("the only writer of a directory finds other names than it has left: " + done.error().message());
        if (!done) co_return;
        if (leases.holds(hall.dir) && !std::exchange(hall.leased, true)) world_.count("an existing directory is leased");
        if (!hall.leased) continue; // Only a burst of changes asks for the lease.
        mishap(life, me);
        co_await doze(life, 1 + random_.below(60 * kMillisecond));
    }
    const auto synced = co_await leases.settle(hall.dir.shard());
    if (!synced || life.dead || me.losses != hall.losses) co_return;
    if (hall.incomplete) world_.fail("a visitor has missed changes that the writer of a directory had made before");
    hall.durable = hall.made;
    hall.writer = nullptr;
}

Task<Result<>> Tenants::changeOneName(ClientLife& life, Hall& hall) {
    constexpr u64 kNames = 16;
    client::Metadata& metadata = life.client.metadata;
    const std::string name = std::to_string(random_.below(kNames)), other = std::to_string(random_.below(kNames));
    Names next = hall.states.back();
    const bool there = next.erase(name) > 0, renames = there && name != other && random_.oneIn(2);
    const auto found = co_await metadata.inodes.lookup(hall.dir, name);
    if (found && (!there || found->attributes.nlink != 1)) co_return Error(Code::Exists, name);
    if (!found && (there || found.code() != Code::NotFound)) co_return found.error();
    if (!there || renames) next.insert(there ? other : name);
    hall.states.push_back(std::move(next));
    if (!there) {
        CO_TRY_OK(co_await metadata.names.symlink(hall.dir, name, other, kTenantOwner));
    } else if (renames) {
        CO_TRY_OK(co_await metadata.names.rename(hall.dir, name, hall.dir, other, found->inode));
    } else {
        CO_TRY_OK(co_await metadata.names.unlink(hall.dir, name));
    }
    hall.made = hall.states.size() - 1;
    if (!there || renames) co_return Ok{};
    const auto removed = co_await metadata.inodes.getAttr(found->inode);
    if (removed && removed->nlink != 0) co_return Error(Code::Exists, "a link of the removed " + name);
    co_return Ok{};
}

Task<> Tenants::inspect(ClientLife& life, Hall& hall) {
    const u64 made = hall.made, durable = hall.durable;
    const auto listed = co_await life.client.metadata.inodes.readDir(hall.dir, 0, 1000);
    // A writer that has been told of a loss may have gone on with the next change.
    if (!listed || (hall.writer && hall.writer->losses != hall.losses)) co_return;
    Names seen;
    for (const shard::DirEntry& entry : listed->entries)
        if (!entry.inode.isDirectory()) seen.insert(entry.name);
    const auto from = [&](u64 first) {
        while (first < hall.states.size() && hall.states[first] != seen) first++;
        return first;
    };
    if (from(durable) == hall.states.size())
        world_.fail("an existing directory has no prefix of its changes, or less than was seen");
    hall.durable = std::max(hall.durable, from(durable));
    if (from(made) < hall.states.size()) co_return;
    if (!hall.writer) world_.fail("a visitor has missed changes that were synced since");
    hall.incomplete = true;
}

// The coordinator's steps may be admitted before a lease is granted, and applied afterwards.
Task<> Tenants::passThrough(ClientLife& life, Hall& hall) {
    const cdc::MakeDir make{hall.dir, fmt::format("guest-{}", ++names_), 0755, 1, 1};
    const auto made = co_await life.client.metadata.leases.mutate(kCoordinatorGroup, make);
    if (!made) co_return;
    const cdc::Rename leave{hall.dir, make.name, home_, make.name, made->made.inode, false};
    const auto left = co_await life.client.metadata.leases.mutate(kCoordinatorGroup, leave);
    if (left.code() == Code::NotFound) world_.fail("a lease has made the coordinator lose a name");
}

// Each goes below a child of the other, so that the two renames share no name and no directory.
Task<> Tenants::moveCrosswise(ClientLife& life) {
    std::vector<cdc::Rename> renames(2);
    for (std::size_t i = 0; i < 2; i++) {
        cdc::MakeDir make{home_, fmt::format("crossed-{}", ++names_), 0755, 1, 1};
        const auto top = co_await life.client.metadata.caller.mutate(kCoordinatorGroup, make);
        if (!top) co_return;
        renames[i].from_dir = home_;
        renames[i].from_name = renames[i].to_name = make.name;
        renames[i].moved = make.dir = top->made.inode;
        const auto child = co_await life.client.metadata.caller.mutate(kCoordinatorGroup, make);
        if (!child) co_return;
        renames[1 - i].to_dir = child->made.inode;
    }
    u32 moved = 0;
    TaskGroup both;
    for (const cdc::Rename& rename : renames) both.spawn(countIfMoved(life, rename, moved));
    co_await both.all();
    if (moved == 2) world_.fail("two directories were moved into each other");
}

Task<> Tenants::watch(ClientLife& life, Tenant& me) {
    client::Metadata& metadata = life.client.metadata;
    // The coordinator makes both directories, so the shard does not take the second one for this client's own change.
    cdc::MakeDir make{home_, fmt::format("watched-{}", ++names_), 0755, 1, 1};
    const auto made = co_await metadata.caller.mutate(kCoordinatorGroup, make);
    if (!made) co_return;
    make.dir = me.watched = made->made.inode;
    const client::Watches::Asking keeps_watching(metadata.watches, me.watched.shard());
    co_await doze(life, 2 * kSecond); // the watch begins with a gap
    const u64 notices = me.notices, begun = world_.now();
    const auto looked = co_await metadata.inodes.getAttr(me.watched);
    co_await doze(life, random_.below(15 * kSecond));
    const auto changed = co_await metadata.caller.mutate(kCoordinatorGroup, make);
    if (!looked || !changed || world_.now() > begun + 20 * kSecond) co_return;
    world_.count("a watched directory has changed");
    for (int polls = 0; me.notices == notices && !life.dead; polls += metadata.watches.alive(me.watched.shard())) {
        if (polls == 3) world_.fail("a watch is alive, and has missed a change");
        co_await doze(life, 10 * kSecond);
    }
}

} // namespace skua::sim
