#include "blocks/work/membership.h"

#include <algorithm>
#include "core/base/config.h"
#include "core/base/log.h"
#include "core/base/version.h"
#include "shard/messages.h"

namespace skua::blocks {
namespace {

constexpr u64 kBeat = kSecond, kAnnounce = 5 * kSecond;
constexpr u64 kFormatWaitNs = 500 * kMillisecond; // for which a heartbeat waits for disks that write their FORMAT
constexpr u64 kAskGapNs = 50 * kMillisecond;      // between two shards on average
constexpr u32 kGarbageTogether = 1000, kFatesTogether = 1000;

// The same request may succeed soon.
bool passing(Code code) { return code == Code::Unavailable || code == Code::OutcomeUnknown || code == Code::Busy; }

net::CallerLimits limitsOf(u64 total_ns) {
    net::CallerLimits l;
    l.total_ns = total_ns;
    l.attempt_ns = std::min(total_ns, 5 * kSecond);
    return l;
}

} // namespace

Membership::Membership(Ring& ring, net::Transport& transport, Service& service, MembershipOptions options)
    : ring_(ring),
      service_(service),
      options_(std::move(options)),
      registry_(ring, transport, *this, ClientId{}, Random(randomFromKernel()), limitsOf(3 * kSecond)),
      shards_(ring, transport, *this, ClientId{}, Random(randomFromKernel()), limitsOf(10 * kSecond)),
      claim_(ring, options_.name, options_.address) {
    for (const auto& a : options_.registry) addresses_.push_back(net::Address{a});
}

void Membership::start() {
    service_.onAdded([this] { tendNewDisks(); });
    tendNewDisks();
    ring_.spawn(beat());
    if (options_.repairs) ring_.spawn(repair());
}

void Membership::tendNewDisks() {
    for (std::size_t disk = scrubs_.size(); disk < service_.disks().size(); disk++) {
        scrubs_.emplace_back();
        repairing_.emplace_back();
        balancing_.emplace_back();
        ring_.spawn(collectGarbage(disk));
        ring_.spawn(sweep(disk));
        if (options_.scrub_ns) ring_.spawn(beginScrub(disk));
        if (!service_.disks()[disk]->store->damage().empty()) ring_.spawn(reportMissing(disk));
    }
    announceAt_ = Monotonic{}; // the disk may have an older format
}

Task<> Membership::rest(u64 ns) {
    auto pause = stopping_.wait(ring_, ns);
    (void)co_await pause;
    co_return Ok{};
}

bool Membership::usable(std::size_t disk) const {
    const Served& d = *service_.disks()[disk];
    return d.disk.info().service.value != 0 && !d.fenced && d.refused.empty();
}

bool Membership::mayErase(std::size_t disk) const { return usable(disk) && !service_.disks()[disk]->store->lostRows(); }

// --- who serves what ------------------------------------------------------------------------------------

std::vector<net::Address> Membership::membersOf(GroupId group) {
    std::vector<net::Address> out;
    for (const auto& row : map_.groups)
        if (row.id == group)
            for (const raft::Member& m : row.members)
                if (const auto it = servers_.find(m.server.value); it != servers_.end()) out.push_back(it->second);
    if (group == kRegistryGroup)
        for (const auto& a : addresses_)
            if (std::ranges::find(out, a) == out.end()) out.push_back(a);
    return out;
}

net::Address Membership::addressOf(ServerId server) {
    const auto it = servers_.find(server.value);
    return it == servers_.end() ? net::Address{} : it->second;
}

// After a restart the registry's ports may be others: the configuration knows.
void Membership::suspect(GroupId group) {
    if (group != kRegistryGroup || options_.config.empty()) return;
    const auto config = Config::load(options_.config);
    if (!config) return;
    const auto found = config->registry();
    if (!found) return;
    addresses_.clear();
    for (const auto& a : *found) addresses_.push_back(net::Address{a});
}

// --- registry -----------------------------------------------------------------------------------------

Task<> Membership::beat() {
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
    co_return Ok{};
}

Task<Result<>> Membership::registerServer() {
    const auto free = co_await claim_.check<registry::GetMap>(registry_);
    if (free || free.code() == Code::Exists) {
        if (!free && !nameTaken_) log::error("server refused why=\"{}\"", free.error().detail);
        nameTaken_ = !free;
        service_.setTrouble("name", free ? "" : fmt::format("This server is refused, because {}.", free.error().detail));
    }
    CO_TRY_OK(free);
    registry::Register request;
    request.name = options_.name;
    request.role = registry::ServerRole::kBlocks;
    request.address = options_.address;
    request.domain = options_.domain;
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

Task<> Membership::registerDisks() {
    for (std::size_t i = 0; i < service_.disks().size(); i++) { // disks may be added meanwhile
        Served& disk = *service_.disks()[i];
        if (!disk.registered && !disk.changing && disk.register_at <= ring_.now()) co_await registerDisk(disk);
    }
    co_return co_await awaitFormats();
}

// Lets the next message to the registry say what the disks are writing now, unless they are slow.
Task<> Membership::awaitFormats() {
    const auto writes = [](const auto& disk) { return disk->changing && !disk->store->stalls(Access::kWrite); };
    const u64 until = ring_.now().value + kFormatWaitNs;
    for (u64 now = ring_.now().value; now < until && std::ranges::any_of(service_.disks(), writes); now = ring_.now().value) {
        auto one = formatWritten_.wait(ring_, until - now);
        (void)co_await one;
    }
    co_return Ok{};
}

Task<> Membership::unsettle(Served& disk, Incarnation incarnation) {
    disk.unsettling = true;
    const auto done = co_await disk.store->unsettleAll();
    disk.unsettling = false;
    if (done) disk.unsettled = incarnation;
    else log::warn("blocks not asked about again dir={} error=\"{}\"", disk.disk.dir(), done.error().message());
    co_return Ok{};
}

Task<> Membership::registerDisk(Served& disk) {
    const DiskFormat info = disk.disk.info();
    registry::RegisterDisk ask;
    ask.id = info.service;
    ask.uuid = info.uuid;
    ask.server = server_;
    ask.disk_class = options_.disk_class;
    ask.capacity = info.capacity;
    const auto told = co_await registry_.mutate(kRegistryGroup, ask);
    // The disk has moved, or the registry has lost what it gave. Then the shards may have been restored from a backup, too: they
    // do not know files whose blocks they had confirmed, and name blocks that were erased since. Done again if it is interrupted.
    const bool anew = told && info.service.value != 0 && told->incarnation != info.incarnation;
    if (anew && !disk.store->lostRows() && disk.unsettled != told->incarnation) { // heartbeats go on meanwhile
        if (!disk.unsettling) ring_.spawn(unsettle(disk, told->incarnation));
        co_return Ok{};
    }
    if (!told) {
        if (!passing(told.code())) disk.register_at = Monotonic{ring_.now().value + kMinute};
        noteRegistration(disk, told.error());
        co_return Ok{};
    }
    disk.state = told->state;
    DiskFormat format = disk.disk.info();
    format.service = told->id;
    format.incarnation = told->incarnation;
    ring_.spawn(keepIdentity(disk, format));
    co_return Ok{};
}

// A number given once is durable before anything is written under it.
Task<> Membership::keepIdentity(Served& disk, DiskFormat format) {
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
            if (service_.disks()[i].get() == &disk) ring_.spawn(reportMissing(i));
    if (registration == incarnation_) noteRegistration(disk, kept); // else the server has registered again, and so will the disk
    co_return Ok{};
}

void Membership::noteRegistration(Served& disk, const Result<>& result) {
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

Task<Result<>> Membership::heartbeat() {
    registry::Heartbeat request;
    request.server = server_;
    request.incarnation = incarnation_;
    request.wall = ring_.wall();
    for (std::size_t i = 0; i < service_.disks().size(); i++) {
        if (!usable(i)) continue;
        const DiskInfo info = service_.infoOf(*service_.disks()[i]);
        registry::DiskHint hint;
        hint.id = info.service;
        const Store& store = *service_.disks()[i]->store;
        hint.up = store.present() && !store.stalls(Access::kWrite);
        // Shards purge past versions for full disks, so a full disk must not look like one that refuses blocks.
        hint.free = service_.disks()[i]->takesBlocks() ? std::max<u64>(info.free, 1) : 0;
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
    if (reply->version > map_.version) co_await fetchMap();
    co_return Ok{};
}

// The cluster's level (registry/levels.h): every disk gets the format before anything on it may depend on that.
Task<> Membership::announce() {
    registry::Announce self;
    self.server = server_;
    self.incarnation = incarnation_;
    self.release = kRelease;
    self.level = self.format = kLevel;
    for (const auto& disk : service_.disks()) self.format = std::min(self.format, disk->disk.info().version);
    // An error: the registry's leader runs release 2, which does not know this.
    const auto told = co_await registry_.query(kRegistryGroup, self);
    announceAt_ = Monotonic{ring_.now().value + kAnnounce};
    if (!told) co_return Ok{};
    if (told->ready < kLevel) announceAt_ = Monotonic{}; // with the next heartbeat: others may wait for us
    for (const auto& disk : service_.disks())
        if (disk->disk.info().version < told->level && !disk->changing) ring_.spawn(raiseFormat(*disk, told->level));
    co_await awaitFormats();
    const auto follows = [&](const auto& disk) { return disk->disk.info().version >= told->level; };
    const bool has_news = self.format < told->level && told->level <= kLevel && std::ranges::all_of(service_.disks(), follows);
    if (has_news) co_await announce();
    co_return Ok{};
}

Task<> Membership::raiseFormat(Served& disk, u32 level) {
    DiskFormat format = disk.disk.info();
    format.version = level;
    const auto raised = co_await service_.changeFormat(disk, format);
    formatWritten_.pulse();
    if (raised) log::info("disk dir={} format={}", disk.disk.dir(), level);
    else log::error("disk cannot follow the cluster's level dir={} error=\"{}\"", disk.disk.dir(), raised.error().message());
    co_return Ok{};
}

Task<> Membership::fetchMap() {
    registry::GetMap request;
    request.since = map_.version;
    auto reply = co_await registry_.query(kRegistryGroup, request);
    if (!reply || !reply->map || !(reply->map->version > map_.version)) co_return Ok{};
    if (reply->map->shards == 0) co_return Ok{};
    if (map_.shards != 0 && (reply->map->cluster != map_.cluster || reply->map->shards != map_.shards)) {
        log::error("map refused: it is of another cluster, or has other shards number={}", reply->map->version.number);
        co_return Ok{};
    }
    const auto leaves = [](const registry::DiskRow& disk) {
        return disk.state == registry::DiskState::kDead || disk.state == registry::DiskState::kDraining;
    };
    if (std::ranges::count_if(reply->map->disks, leaves) > std::ranges::count_if(map_.disks, leaves)) workIsLikely_.set();
    // A restored registry knows the disks that the empty one refused.
    if (map_.shards != 0 && reply->map->version.epoch != map_.version.epoch)
        for (const auto& disk : service_.disks()) disk->register_at = Monotonic{};
    map_ = std::move(*reply->map);
    servers_.clear();
    for (const auto& row : map_.servers) servers_[row.id.value] = row.address;
    look(map_);
    co_return Ok{};
}

// What the map says of our own disks.
void Membership::look(const registry::ClusterMap& map) {
    for (const auto& disk : service_.disks()) {
        const DiskFormat info = disk->disk.info();
        for (const auto& row : map.disks) {
            if (row.id != info.service) continue;
            if (row.state != disk->state)
                log::info("state service={} from={} to={}", info.service.value, static_cast<int>(disk->state),
                          static_cast<int>(row.state));
            disk->state = row.state;
            if (row.incarnation > info.incarnation && !disk->fenced) {
                disk->fenced = true;
                if (!disk->registered) continue; // it takes the new incarnation when it registers
                log::error("fenced service={} dir={}: this disk has appeared in another process", info.service.value,
                           disk->disk.dir());
            }
        }
    }
}

// --- garbage: what shards say is not needed any more ------------------------------------------------------

Task<> Membership::collectGarbage(std::size_t disk) {
    while (!stopping_.isSet()) {
        const u64 started = ring_.now().value;
        for (u32 shard = 0; shard < map_.shards && !stopping_.isSet(); shard++) {
            if (!mayErase(disk)) break;
            const ShardId id{static_cast<u16>(shard)};
            bool more = true;
            while (more && !stopping_.isSet()) more = co_await garbageOf(id, disk);
        }
        // Hundreds of idle shards are asked less often each: what a shard has for us is not urgent.
        const u64 usual = std::max(map_.local ? 2 * kSecond : 10 * kSecond, map_.shards * kAskGapNs);
        const u64 round = options_.garbage_ns ? options_.garbage_ns : usual;
        const u64 took = ring_.now().value - started;
        const u64 left = took < round ? round - took : kMillisecond;
        co_await rest(left);
    }
    co_return Ok{};
}

Task<bool> Membership::garbageOf(ShardId shard, std::size_t disk) {
    Served& d = *service_.disks()[disk];
    shard::TakeGarbage take;
    take.service = d.disk.info().service;
    take.limit = kGarbageTogether;
    const auto taken = co_await shards_.query(groupOf(shard), take);
    if (!taken || taken->blocks.empty()) co_return false;
    // Only the shard that owns a content knows whether its blocks are needed. Other blocks stay, but they are reported as done,
    // so that the shard drops their rows.
    std::vector<BlockId> own;
    for (const BlockId& id : taken->blocks) {
        if (id.content.shard() == shard) own.push_back(id);
        else
            log::error("block kept, because a shard that does not own it lists it as garbage service={} shard={} block={}.{}.{}",
                       take.service.value, shard.value, id.content.value, id.reservation.value, id.n);
    }
    // At least once, and the same again does no harm: erase, durably, then say so.
    const auto erased = co_await d.store->erase(std::move(own));
    if (!erased) {
        log::warn("garbage not erased service={} error=\"{}\"", take.service.value, erased.error().message());
        co_return false;
    }
    shard::DoneGarbage done;
    done.service = take.service;
    done.blocks = taken->blocks;
    const auto told = co_await shards_.mutate(groupOf(shard), done);
    co_return told && taken->blocks.size() >= kGarbageTogether;
}

// --- the sweep: blocks whose writer may have died before the commit ------------------------------------------

Task<> Membership::sweep(std::size_t disk) {
    Served& d = *service_.disks()[disk];
    for (bool more = false; !stopping_.isSet();) {
        const u64 usual = map_.local ? 5 * kSecond : 10 * kSecond, wanted = options_.sweep_ns ? options_.sweep_ns : usual;
        const bool serves = d.registered && usable(disk) && map_.shards != 0;
        const u64 until_offer = serves ? d.adopter.untilDue(ring_.now()) : kBeat;
        const u64 pause = more ? kMillisecond : std::min(wanted, std::max(until_offer, kAskGapNs));
        co_await rest(pause);
        more = false;
        if (map_.shards == 0) continue;
        const u64 first = options_.first_ask_ns.value_or(map_.local ? 15 * kSecond : kMinute);
        const u64 again = options_.ask_again_ns ? options_.ask_again_ns : map_.local ? kMinute : 10 * kMinute;
        // A registry that has not taken the disk may be a new one, whose shards are empty and wait for a restore.
        if (!d.registered || !usable(disk) || stopping_.isSet()) continue;
        if (d.adopter.untilDue(ring_.now()) == 0) {
            const BlockServiceId service = d.disk.info().service;
            co_await d.adopter.offer(ring_, shards_, *d.store, service, stopping_);
        }
        if (!mayErase(disk)) continue;
        std::map<u16, std::vector<BlockId>> by_shard;
        const std::vector<BlockId> due = d.store->toAsk(first, again, 16 * kFatesTogether);
        more = due.size() == 16 * kFatesTogether;
        for (const BlockId& id : due) by_shard[id.content.shard().value].push_back(id);
        for (auto& [shard, blocks] : by_shard) {
            if (shard >= map_.shards) continue; // without a shard's word nothing is erased
            for (std::size_t from = 0; from < blocks.size(); from += kFatesTogether) {
                const auto begin = blocks.begin() + static_cast<std::ptrdiff_t>(from);
                const auto end =
                    blocks.begin() + static_cast<std::ptrdiff_t>(std::min<std::size_t>(blocks.size(), from + kFatesTogether));
                std::vector<BlockId> some(begin, end);
                const ShardId id{shard};
                co_await ask(id, disk, std::move(some));
            }
        }
    }
    co_return Ok{};
}

Task<> Membership::ask(ShardId shard, std::size_t disk, std::vector<BlockId> blocks) {
    Served& d = *service_.disks()[disk];
    shard::Fate request;
    request.service = d.disk.info().service;
    request.blocks = blocks;
    const auto reply = co_await shards_.query(groupOf(shard), std::move(request));
    if (!reply || reply->fates.size() != blocks.size()) co_return Ok{};
    std::vector<BlockId> referenced, dead;
    for (std::size_t i = 0; i < blocks.size(); i++) {
        if (reply->fates[i] == shard::FateOf::kReferenced) referenced.push_back(blocks[i]);
        if (reply->fates[i] == shard::FateOf::kDead) dead.push_back(blocks[i]);
    }
    (void)co_await d.store->settle(std::move(referenced));
    std::erase_if(dead, [&](const BlockId& id) { return d.adopter.holds(id, ring_.now()); });
    auto over = co_await d.store->unclaimed(std::move(dead), options_.unclaimed_ns);
    if (!over || over->empty()) co_return Ok{};
    log::info("swept service={} shard={} blocks={}", d.disk.info().service.value, shard.value, over->size());
    (void)co_await d.store->erase(std::move(*over));
    co_return Ok{};
}

} // namespace skua::blocks
