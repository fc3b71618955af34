#include "client/map/services.h"

#include <algorithm>
#include <functional>
#include <set>
#include "core/base/backoff.h"
#include "core/base/log.h"

namespace skua::client {

namespace {

constexpr u64 kHedgeCost = 20, kHedgeTokensMost = 64 * kHedgeCost;
constexpr u64 kProbeFirst = 1 * kSecond, kProbeMost = 30 * kSecond, kTrustAnswer = 5 * kSecond;
constexpr u64 kProbeAway = 1 * kSecond;            // The client probes a disk this often while it is away.
constexpr u64 kAtOnce = 1 * kSecond;               // a connection that fails within it was refused; later, nobody answered
constexpr u64 kFailureCountsAtLeast = 4 * kSecond; // Probes of a silent disk fail every 3 s.
constexpr u64 kRefusedFor = 5 * kSecond;
constexpr u64 kTriedAnyway = 1u << 20; // disks of releases up to level 4 may take such blocks although they report no room
constexpr u64 kTriedUnsaid = 8u << 10; // of those, what roomIn() promises: they need no slot
constexpr u64 kNearlyFull = 64u << 20;
constexpr u64 kShortAnew = 10 * kSecond;
constexpr u64 kWaitSaidAfter = 1 * kSecond; // a service that is started anew is nothing to speak of
constexpr std::size_t kNamedMost = 8;       // disks in one message
constexpr u64 kRoomFresh = 1 * kSecond, kRoomOld = 10 * kSecond, kFreshenFor = 200 * kMillisecond;
constexpr u64 kRoomSoonGone = 4ull << 30; // of a disk: what others can write until hints are asked for again, and more
constexpr u64 kReportAgain = 10 * kMinute;
constexpr std::size_t kReportedMost = 4096;

} // namespace

Services::Services(Clock& clock, net::Transport& transport, Cluster& cluster, Random random, Patience patience)
    : clock_(clock), transport_(transport), cluster_(cluster), random_(random), patience_(patience) {}

Task<Result<net::Message>> Services::call(BlockServiceId id, std::string body, u32 level, Buffer payload, u64 limit_ns,
                                          const Transfer* transfer) {
    const bool read = !body.empty() && static_cast<u8>(body[0]) == blocks::ReadBlock::kTag;
    u64 end = clock_.now().value + limit_ns;
    bool busy = false;
    Backoff pauses(4 * kMillisecond, 200 * kMillisecond);
    for (;;) {
        const Service* service = cluster_.service(id);
        if (!service || service->address.text.empty())
            co_return Error(Code::Unavailable, "block service " + std::to_string(id.value) + " is not in the map");
        const net::Address to = service->address;
        net::Message message{net::Kind::kBlocks, body, payload, level};
        const Monotonic sent = clock_.now();
        if (sent.value >= end) co_return Error(Code::Busy, "block service " + std::to_string(id.value) + " stayed too busy");
        Task<Result<net::Message>> asking = transfer ? transfers_.call(*transfer, to, std::move(message), limit_ns)
                                                     : transport_.call(to, std::move(message), end - sent.value);
        auto answer = co_await std::move(asking);
        const Code code = answer.code();
        if (transfer && code == Code::Expired) co_return answer;
        if (code == Code::Unavailable || code == Code::OutcomeUnknown) {
            // A question that is stuck behind blocks on a slow link says nothing about the disk.
            const bool stuck = !transfer && code == Code::OutcomeUnknown && transfers_.heardSince(id, sent);
            const u64 waited = std::min(clock_.now().value - sent.value, limit_ns);
            if (!stuck)
                failed(id, Monotonic{clock_.now().value - (transfer ? waited : 0)},
                       code == Code::Unavailable && waited < kAtOnce);
            co_return answer.error();
        }
        if (code == Code::Busy) {
            if (transfer && !std::exchange(busy, true))
                end = clock_.now().value + limit_ns; // it may have waited long for its turn
            const u64 pause = pauses.next();
            Sleep nap(clock_, pause / 2 + random_.below(pause));
            co_await nap;
            continue;
        }
        answered(id);
        if (read && code == Code::Ok) hedgeTokens_ = std::min(hedgeTokens_ + 1, kHedgeTokensMost);
        if (code == Code::Stale) cluster_.suspectMap();
        co_return answer;
    }
}

Task<Result<Services::Answer<blocks::Info>>> Services::askInfo(BlockServiceId service, u64 limit_ns) {
    return ask(service, blocks::Info{service}, Buffer(), limit_ns);
}

Task<bool> Services::renewKey(BlockId block, bool for_reading) {
    Task<Result<>> renewing = for_reading ? keys_->renewReadKey(block.content) : keys_->renewWriteKey(block);
    const auto renewed = co_await std::move(renewing);
    co_return renewed.has_value();
}

void Services::answered(BlockServiceId service) {
    Health& h = health_[service.value];
    // It may have been doubtful, by its failures or by the registry's word. Stale candidates would then make it look full.
    const bool trusted = h.failures == 0 && h.answered.value != 0 && clock_.now().value - h.answered.value < kTrustAnswer;
    if (const Service* s = cluster_.service(service); !trusted && (h.failures != 0 || (s && !s->up))) candidatesEdition_ = ~0ull;
    h.answered = clock_.now();
    h.failures = 0;
    h.refuses = h.givenUp = false;
}

void Services::failed(BlockServiceId service, Monotonic since, bool refused_connection) {
    Health& h = health_[service.value];
    stats.failures++;
    if (h.failures == 0 || since.value > h.failed.value + std::max(patience_.silent_ns, kFailureCountsAtLeast)) {
        h.failing_since = since;
        h.givenUp = false;
    }
    h.failed = clock_.now();
    h.refuses = refused_connection;
    const u64 pause = Backoff(kProbeFirst, kProbeMost).after(h.failures++);
    h.probe_at = Monotonic{clock_.now().value + pause};
    candidatesEdition_ = ~0ull;
    if (h.failures == 1) {
        static log::OncePerSecond often;
        if (often.allow()) log::warn("block service does not answer service={}{}", service.value, often.skipped());
        cluster_.suspectMap();
    }
}

void Services::refused(BlockServiceId service, u64 bytes) {
    Health& h = health_[service.value];
    const bool before = h.refused_until.value > clock_.now().value;
    h.refused_bytes = before ? std::min(h.refused_bytes, bytes) : bytes;
    h.refused_until = Monotonic{clock_.now().value + kRefusedFor};
    candidatesEdition_ = ~0ull;
    if (bytes == 0) return; // that says nothing about its room
    if (!before) h.room = 0;
    h.room_until = h.refused_until;
}

Task<> Services::askForRoom(BlockServiceId service, u64 bytes) {
    Health& h = health_[service.value];
    const Service* known = cluster_.service(service);
    const bool refused = h.refused_until > clock_.now() && h.refused_bytes != 0;
    h.written += bytes;
    if (!known || h.failures != 0 || transfers_.quiet(service)) co_return;
    // A fast writer can fill a disk between two reports, so what it has written counts, too.
    const u64 last_heard = h.room_until.value == 0 ? known->free : std::min(known->free, h.room);
    if (!refused && last_heard >= kNearlyFull + h.written) co_return;
    h.written = 0;
    const auto answer = co_await askInfo(service, 2 * kSecond);
    if (!answer || answer->reply.disks.empty()) co_return;
    // This holds until the registry has given hints that are surely newer.
    h.room = answer->reply.disks[0].free;
    h.room_until = Monotonic{clock_.now().value + kRefusedFor};
    candidatesEdition_ = ~0ull;
}

// Whether one that failed is back, asked at nobody's expense.
Task<> Services::probe(BlockServiceId service) {
    (void)co_await askInfo(service, 2 * kSecond);
    Health& h = health_[service.value];
    h.probing = false;
    h.probed = clock_.now();
}

void Services::startProbe(BlockServiceId service, Health& h) {
    if (!std::exchange(h.probing, true)) background_.spawn(probe(service));
}

bool Services::away(BlockServiceId service) {
    if (!doubtful(service)) return false;
    const Service* s = cluster_.service(service);
    if (!s || s->address.text.empty()) return true;
    Health& h = health_[service.value];
    const u64 now = clock_.now().value;
    if (h.failures == 0) return false; // the registry did not hear of it: that is worth asking
    const bool dead = s->lost();
    if (now > h.failed.value + std::max(patience_.silent_ns, kFailureCountsAtLeast)) return false;
    const u64 patience = dead || h.givenUp ? 0 : h.refuses ? patience_.refused_ns : patience_.silent_ns;
    if (now - h.failing_since.value < patience) return false;
    if (now - std::max(h.probed.value, h.failing_since.value) < kProbeAway) return true;
    startProbe(service, h);
    return dead || !h.refuses; // A server that refused the connection may be back by now, and asking it costs no wait.
}

void Services::giveUp(BlockServiceId service) {
    Health& h = health_[service.value];
    if (h.failures != 0) h.givenUp = true;
}

bool Services::lost(BlockServiceId service) {
    const Service* s = cluster_.service(service);
    return s ? s->lost() : cluster_.wasRemoved(service);
}

void DiskWait::waits(const std::string& missing) {
    const Monotonic now = services_.clock_.now();
    if (since_.value == 0) since_ = now;
    if (told_ || now.value - since_.value < kWaitSaidAfter) return;
    told_ = true;
    if (services_.waits_++ > 0) return;
    services_.waitsSince_ = services_.clock_.now();
    log::warn("waiting for disks missing=\"{}\"; who waits can be interrupted", missing);
    if (services_.waitingTold_) services_.waitingTold_(missing);
}

DiskWait::~DiskWait() {
    if (!told_ || --services_.waits_ > 0) return;
    log::info("nobody waits for disks any more seconds={}",
              (services_.clock_.now().value - services_.waitsSince_.value) / kSecond);
    if (services_.waitingTold_) services_.waitingTold_("");
}

std::string Services::describe(BlockServiceId service) {
    std::string text = "disk " + std::to_string(service.value);
    if (const auto* disk = registry::rowWithId(cluster_.map().disks, service))
        if (const auto* server = registry::rowWithId(cluster_.map().servers, disk->server)) text += " (" + server->name + ")";
    return text;
}

bool Services::doubtful(BlockServiceId service) {
    const Service* s = cluster_.service(service);
    if (!s || s->address.text.empty()) return true;
    const bool down = !s->up || s->lost();
    const auto found = health_.find(service.value);
    if (found == health_.end()) return down;
    Health& h = found->second;
    if (h.failures == 0) return down && (h.answered.value == 0 || clock_.now().value - h.answered.value >= kTrustAnswer);
    if (clock_.now() >= h.probe_at) startProbe(service, h);
    return true;
}

const std::vector<Candidate>& Services::candidates() {
    const u64 now = clock_.now().value;
    const auto& all = cluster_.services();
    if (candidatesEdition_ == cluster_.edition() && now < candidatesUntil_.value) return candidates_;
    candidatesEdition_ = cluster_.edition();
    // Refusals end and failed disks are probed as time passes. Without those, only news can change the candidates.
    const auto troubled = [&](const auto& one) {
        const auto disk = all.find(one.first);
        const Health& h = one.second;
        const bool trusted = now - h.answered.value < kTrustAnswer;
        return h.refused_until.value > now || (disk != all.end() && (h.failures != 0 || (trusted && !disk->second.up)));
    };
    candidatesUntil_ = {now + (std::ranges::any_of(health_, troubled) ? kSecond : kMinute)};
    candidates_.clear();
    std::map<std::string_view, u64> room; // by failure domain
    for (const auto& [id, s] : all) {
        Candidate c{.service = s.id, .domain = s.domain, .free = std::max(s.free, kTriedAnyway), .disk_class = s.disk_class};
        c.writable = s.state == registry::DiskState::kUp && !doubtful(s.id);
        u64 said = s.free;
        if (auto h = health_.find(id); h != health_.end()) {
            if (h->second.takesNothing(now)) c.writable = false;
            else if (h->second.refused_until.value > now) c.free = std::min(c.free, h->second.refused_bytes - 1);
            if (h->second.room_until > cluster_.hintsHeard()) said = std::min(said, h->second.room);
        }
        if (c.writable) room[s.domain] = std::max(room[s.domain], std::min(c.free, std::max(said, kTriedUnsaid)));
        candidates_.push_back(std::move(c));
    }
    placer_ = Placer(candidates_);
    roomByDomain_.clear();
    for (const auto& [domain, bytes] : room) roomByDomain_.push_back(bytes);
    std::sort(roomByDomain_.begin(), roomByDomain_.end(), std::greater<>());
    return candidates_;
}

std::vector<BlockServiceId> Services::place(const PlacementWish& wish, bool quiet_too) {
    (void)candidates();
    const Load& load = transfers_.load(Way::kWrite);
    const Monotonic now = clock_.now();
    const auto pace = [&](const Candidate& c) {
        return Placer::Pace{load.timeFor(c.service, wish.bytes, now), load.wait(c.service, now),
                            !quiet_too && transfers_.quiet(c.service)};
    };
    std::vector<BlockServiceId> placed;
    for (const std::size_t i : placer_.place(wish, random_, pace)) placed.push_back(candidates_[i].service);
    return placed;
}

u64 Services::roomIn(u32 domains) {
    (void)candidates();
    return domains == 0 || roomByDomain_.size() < domains ? ~0ull : roomByDomain_[domains - 1];
}

Task<> Services::refreshMap(Cluster& cluster, std::shared_ptr<Event> done) {
    auto heard = co_await cluster.refresh();
    if (heard) done->set();
}

Task<> Services::freshenRoom(u64 room) {
    const u64 now = clock_.now().value, age = now - cluster_.hintsHeard().value;
    const bool doubtful = age >= kRoomOld || (age >= kRoomFresh && room < kRoomSoonGone);
    if (!doubtful || now < freshenAgain_.value) co_return;
    freshenAgain_ = Monotonic{now + kRoomFresh};
    auto done = std::make_shared<Event>();
    background_.spawn(refreshMap(cluster_, done));
    auto waiting = done->wait(clock_, kFreshenFor);
    const bool heard = co_await waiting;
    // Without a registry writers go on with what they know, and need not be slow.
    if (!heard) freshenAgain_ = Monotonic{clock_.now().value + kRoomOld};
}

std::vector<Candidate> Services::lastCandidates() {
    std::vector<Candidate> all = candidates();
    const u64 now = clock_.now().value;
    for (Candidate& c : all) {
        const Service* s = cluster_.service(c.service);
        const auto h = health_.find(c.service.value);
        const bool refused = h != health_.end() && h->second.takesNothing(now);
        if (s && s->up && s->state == registry::DiskState::kUp && !s->address.text.empty() && !refused) c.writable = true;
    }
    return all;
}

Services::Shortage Services::shortage(u64 bytes) {
    Shortage s;
    std::set<std::string> domains, live, hoped, with_room;
    std::vector<BlockServiceId> full, silent, closed;
    const u64 now = clock_.now().value;
    for (const Candidate& c : std::vector<Candidate>(candidates())) {
        const Service* service = cluster_.service(c.service);
        if (!service || service->state == registry::DiskState::kRemoved) continue;
        domains.insert(c.domain);
        const auto h = health_.find(c.service.value);
        const bool dead = service->state == registry::DiskState::kDead;
        const bool silent_now = dead || doubtful(c.service);
        if (silent_now && !dead && service->state == registry::DiskState::kUp) hoped.insert(c.domain);
        if (silent_now) silent.push_back(c.service);
        else if (service->state != registry::DiskState::kUp || (h != health_.end() && h->second.takesNothing(now)))
            closed.push_back(c.service);
        else live.insert(c.domain);
        if (!c.writable) continue;
        if (c.free >= bytes) with_room.insert(c.domain);
        else full.push_back(c.service);
    }
    s.domains = static_cast<u32>(domains.size());
    s.live = static_cast<u32>(live.size());
    hoped.insert(live.begin(), live.end());
    s.hoped = static_cast<u32>(hoped.size());
    s.closed = static_cast<u32>(closed.size());
    s.with_room = static_cast<u32>(with_room.size());
    const auto name = [&](const char* what, const std::vector<BlockServiceId>& disks) {
        if (disks.empty()) return;
        s.why += std::string("; ") + what + ":";
        for (std::size_t i = 0; i < std::min(disks.size(), kNamedMost); i++) s.why += " " + std::to_string(disks[i].value);
        if (disks.size() > kNamedMost) s.why += " and " + std::to_string(disks.size() - kNamedMost) + " more";
    };
    name("no response from", silent);
    name("full", full);
    name("out of use", closed);
    return s;
}

Result<> Services::takes(const Geometry& geometry, u64 bytes) {
    const u32 least = leastDomains(geometry);
    const Shortage s = shortage(bytes);
    const std::string wanted = std::to_string(least), there = " of " + std::to_string(s.domains);
    if (s.live < least) {
        const std::string have = s.domains < least
                                     ? "the cluster has only " + std::to_string(s.domains) +
                                           "; add disks, or choose a narrower scheme with `skua policy set`"
                                     : "only " + std::to_string(s.live) + there + (s.closed > 0 ? " take blocks" : " respond");
        return Error(Code::Io,
                     "too few disks can be written: " + wanted + " are needed in different failure domains, but " + have + s.why);
    }
    if (s.with_room < least)
        return Error(Code::NoSpace, wanted + " disks in different failure domains must have room, but only " +
                                        std::to_string(s.with_room) + there + " have" + s.why +
                                        "; if `skua df` shows past versions, `skua purge -r` frees them");
    return Ok{};
}

bool Services::waitForMore() {
    const Monotonic now = clock_.now(); // once: a later one would be ahead of it
    if (now.value - shortAt_.value > kShortAnew) shortSince_ = now;
    shortAt_ = now;
    return now.value - shortSince_.value < patience_.place_ns;
}

bool Services::mayRefresh() {
    if (clock_.now().value - refreshedAt_.value < kSecond) return false;
    refreshedAt_ = clock_.now();
    return true;
}

bool Services::mayHedge() {
    if (hedgeTokens_ < kHedgeCost) return false;
    hedgeTokens_ -= kHedgeCost;
    return true;
}

void Services::reportBad(BlockServiceId service, const BlockId& block) {
    if (!report_) return;
    const u64 now = clock_.now().value;
    if (auto before = reported_.find(block); before != reported_.end() && now - before->second.value < kReportAgain) return;
    if (reported_.size() >= kReportedMost) reported_.clear();
    reported_[block] = clock_.now();
    background_.spawn(report_(service, block));
}

} // namespace skua::client
