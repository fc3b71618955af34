#include "blocks/work/heartbeat.h"

#include "core/base/version.h"

namespace skua::blocks {

namespace {

constexpr u64 kAnnounce = 5 * kSecond;
constexpr u64 kFormatWaitNs = 500 * kMillisecond; // for which a heartbeat waits for disks that write their FORMAT

} // namespace

Task<> HeartbeatWorker::beat() {
    static log::OncePerSecond often;
    u64 silent_since = 0;
    // A server without a disk stays out of the map, so that a mistyped --dir leaves no trace there.
    while (service_.disks().empty() && !stopping_.isSet()) co_await rest(kBeat / 10);
    while (!stopping_.isSet()) {
        Result<> done = Ok{};
        if (!registered_) done = co_await registerServer();
        if (done) co_await registerDisks();
        if (done) done = co_await heartbeat();
        if (done && ring_.now() >= announceAt_) co_await announce();
        if (!done && !stopping_.isSet() && !nameTaken_) {
            if (silent_since == 0) silent_since = ring_.now().value;
            if (ring_.now().value > silent_since + 5 * kSecond && often.allow())
                log::warn("registry error=\"{}\"{}", done.error().message(), often.skipped());
        } else {
            silent_since = 0;
        }
        co_await rest(kBeat);
    }
}

Task<Result<>> HeartbeatWorker::registerServer() {
    const auto free = co_await claim_.check(registry_);
    if (free || free.code() == Code::Exists) {
        if (!free && !nameTaken_) log::error("server refused why=\"{}\"", free.error().detail);
        nameTaken_ = !free;
        service_.setTrouble("name", free ? "" : fmt::format("This server is refused, because {}.", free.error().detail));
    }
    CO_TRY_OK(free);
    registry::Register request{
        .name = options_.name, .role = registry::ServerRole::kBlocks, .address = options_.address, .domain = options_.domain};
    CO_TRY(const auto reply, co_await registry_.mutate(kRegistryGroup, request));
    server_ = reply.id;
    incarnation_ = reply.incarnation;
    registered_ = true;
    for (const auto& disk : service_.disks()) {
        disk->registered = false;
        disk->register_at = Monotonic{};
    }
    log::info("registered name={} server={} disks={}", options_.name, server_.value, service_.disks().size());
    co_return Ok{};
}

Task<> HeartbeatWorker::registerDisks() {
    for (std::size_t i = 0; i < service_.disks().size(); i++) { // disks may be added meanwhile
        Served& disk = *service_.disks()[i];
        if (!disk.registered && !disk.changing && disk.register_at <= ring_.now()) co_await registerDisk(disk);
    }
    co_await awaitFormats();
}

// Lets the next message to the registry say what the disks are writing now, unless they are slow.
Task<> HeartbeatWorker::awaitFormats() {
    const auto writes = [](const auto& disk) { return disk->changing && !disk->store->health().stalls(Access::kWrite); };
    const u64 until = ring_.now().value + kFormatWaitNs;
    for (u64 now = ring_.now().value; now < until && std::ranges::any_of(service_.disks(), writes); now = ring_.now().value) {
        auto one = formatWritten_.wait(ring_, until - now);
        (void)co_await one;
    }
}

Task<> HeartbeatWorker::unsettle(Served& disk, Incarnation incarnation) {
    disk.unsettling = true;
    const auto done = co_await disk.store->unsettled().unsettleAll();
    disk.unsettling = false;
    if (done) disk.unsettled = incarnation;
    else log::warn("blocks not asked about again dir={} error=\"{}\"", disk.disk.dir(), done.error().message());
}

Task<> HeartbeatWorker::registerDisk(Served& disk) {
    const DiskFormat info = disk.disk.info();
    if (const auto named = options_.classes.find(disk.disk.dir()); named != options_.classes.end())
        disk.disk_class = named->second;
    registry::RegisterDisk ask{
        .id = info.service, .uuid = info.uuid, .server = server_, .disk_class = disk.disk_class, .capacity = info.capacity};
    const auto told = co_await registry_.mutate(kRegistryGroup, ask);
    // The disk has moved, or the registry has lost what it gave. Then the shards may have been restored from a backup, too: they
    // do not know files whose blocks they had confirmed, and name blocks that were erased since. Done again if it is interrupted.
    const bool anew = told && info.service.value != 0 && told->incarnation != info.incarnation;
    if (anew && !disk.store->index().lostRows() && disk.unsettled != told->incarnation) { // heartbeats go on meanwhile
        if (!disk.unsettling) ring_.spawn(unsettle(disk, told->incarnation));
        co_return;
    }
    if (!told) {
        if (!passing(told.code())) disk.register_at = Monotonic{ring_.now().value + kMinute};
        noteRegistration(disk, told.error());
        co_return;
    }
    disk.state = told->state;
    DiskFormat format = disk.disk.info();
    format.service = told->id;
    format.incarnation = told->incarnation;
    ring_.spawn(keepIdentity(disk, format));
}

// A number given once is durable before anything is written under it.
Task<> HeartbeatWorker::keepIdentity(Served& disk, DiskFormat format) {
    const DiskFormat before = disk.disk.info();
    const Incarnation registration = incarnation_;
    Result<> kept = Ok{};
    if (format.service != before.service || format.incarnation != before.incarnation) {
        kept = co_await service_.changeFormat(disk, format);
        formatWritten_.pulse();
    }
    if (kept) disk.fenced = false;
    if (kept && before.service.value != 0 && format.incarnation != before.incarnation)
        for (std::size_t i = 0; i < service_.disks().size(); i++)
            if (service_.disks()[i].get() == &disk) ring_.spawn(scrubs_[i].reportMissing());
    if (registration == incarnation_) noteRegistration(disk, kept); // else the server has registered again, and so will the disk
}

void HeartbeatWorker::noteRegistration(Served& disk, const Result<>& result) {
    if (result) {
        if (!disk.refused.empty()) log::info("disk registered after all dir={}", disk.disk.dir());
        disk.adopter.begin(*disk.store, ring_.now());
        disk.registered = true;
        disk.refused.clear();
    } else if (!passing(result.code())) {
        const std::string why = result.error().detail.empty() ? result.error().message() : result.error().detail;
        if (why != disk.refused) log::error("disk not registered dir={} error=\"{}\"", disk.disk.dir(), why);
        disk.refused = why;
    }
}

Task<Result<>> HeartbeatWorker::heartbeat() {
    registry::Heartbeat request;
    request.server = server_;
    request.incarnation = incarnation_;
    request.wall = ring_.wall();
    for (const auto& disk : service_.disks()) {
        if (!usable(*disk)) continue;
        const DiskInfo info = service_.infoOf(*disk);
        registry::DiskHint hint;
        hint.id = info.service;
        Store& store = *disk->store;
        hint.up = store.health().present() && !store.health().stalls(Access::kWrite);
        // Shards purge past versions for full disks, so a full disk must not look like one that refuses blocks.
        hint.free = disk->takesBlocks() ? std::max<u64>(info.free, 1) : 0;
        hint.used = info.used;
        hint.blocks = info.blocks;
        hint.errors = info.errors;
        request.disks.push_back(hint);
    }
    const auto reply = co_await registry_.query(kRegistryGroup, request);
    if (!reply) {
        // A registry that lost or replaced our row: tell it again who we are.
        if (reply.code() == Code::NotFound || reply.code() == Code::Stale) registered_ = false;
        if (reply.code() == Code::Stale) {
            log::warn("another process has registered under this server's name name={}", options_.name);
            claim_.displaced();
        }
        co_return reply.error();
    }
    service_.gate().hear(reply->keys);
    if (reply->version > map_.version) co_await fetchMap();
    const registry::Work* known = cluster_.work();
    const bool more = reply->work && (!known || !std::ranges::includes(known->repairs, reply->work->repairs));
    cluster_.setWork(reply->work);
    if (more) repair_.wake();
    co_return Ok{};
}

// The cluster's level (registry/levels.h): every disk gets the format before anything on it may depend on that.
Task<> HeartbeatWorker::announce() {
    registry::Announce self;
    self.server = server_;
    self.incarnation = incarnation_;
    self.release = kRelease;
    self.level = self.format = kLevel;
    for (const auto& disk : service_.disks()) self.format = std::min(self.format, disk->disk.info().version);
    // An error: the registry's leader runs release 2, which does not know this.
    const auto told = co_await registry_.query(kRegistryGroup, self);
    announceAt_ = Monotonic{ring_.now().value + kAnnounce};
    if (!told) co_return;
    if (told->ready < kLevel) announceAt_ = Monotonic{}; // with the next heartbeat: others may wait for us
    for (const auto& disk : service_.disks())
        if (disk->disk.info().version < told->level && !disk->changing) ring_.spawn(raiseFormat(*disk, told->level));
    co_await awaitFormats();
    const auto follows = [&](const auto& disk) { return disk->disk.info().version >= told->level; };
    const bool has_news = self.format < told->level && told->level <= kLevel && std::ranges::all_of(service_.disks(), follows);
    if (has_news) co_await announce();
}

Task<> HeartbeatWorker::raiseFormat(Served& disk, u32 level) {
    DiskFormat format = disk.disk.info();
    format.version = level;
    const auto raised = co_await service_.changeFormat(disk, format);
    formatWritten_.pulse();
    if (raised) log::info("disk dir={} format={}", disk.disk.dir(), level);
    else log::error("disk cannot follow the cluster's level dir={} error=\"{}\"", disk.disk.dir(), raised.error().message());
}

Task<> HeartbeatWorker::fetchMap() {
    auto map = co_await cluster_.newerMap();
    if (!map || map->shards == 0) co_return;
    if (map_.shards != 0 && (map->cluster != map_.cluster || map->shards < map_.shards)) {
        log::error("map refused: it is of another cluster, or has fewer shards number={}", map->version.number);
        co_return;
    }
    const auto leaves = [](const registry::DiskRow& disk) {
        return disk.state == registry::DiskState::kDead || disk.state == registry::DiskState::kDraining;
    };
    if (std::ranges::count_if(map->disks, leaves) > std::ranges::count_if(map_.disks, leaves)) repair_.wake();
    // A restored registry knows the disks that the empty one refused.
    if (map_.shards != 0 && map->version.epoch != map_.version.epoch)
        for (const auto& disk : service_.disks()) disk->register_at = Monotonic{};
    cluster_.setMap(std::move(*map));
    look(map_);
}

// What the map says of our own disks.
void HeartbeatWorker::look(const registry::ClusterMap& map) {
    for (const auto& disk : service_.disks()) {
        const DiskFormat info = disk->disk.info();
        const registry::DiskRow* row = registry::rowWithId(map.disks, info.service);
        if (!row) continue;
        if (row->state != disk->state)
            log::info("state service={} from={} to={}", info.service.value, static_cast<int>(disk->state),
                      static_cast<int>(row->state));
        disk->state = row->state;
        if (row->incarnation <= info.incarnation || disk->fenced) continue;
        disk->fenced = true;
        if (!disk->registered) continue; // it takes the new incarnation when it registers
        log::error("fenced service={} dir={}: this disk has appeared in another process", info.service.value, disk->disk.dir());
    }
}

} // namespace skua::blocks
