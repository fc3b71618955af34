#include "raft/process/presence.h"

#include <algorithm>
#include "core/base/log.h"
#include "core/base/version.h"
#include "core/cluster/key_client.h"
#include "core/cluster/name_claim.h"
#include "raft/process/fatal.h"

namespace skua::raft {

namespace {
constexpr u64 kHeartbeatNs = kSecond;
constexpr std::size_t kMostTold = 64; // groups in a heartbeat; the next ones go with the next
constexpr u64 kAnnounceNs = 5 * kSecond;
constexpr u64 kSoonNs = 200 * kMillisecond;  // while the level rises, and until the registry knows this process
constexpr u64 kJustStartedNs = 10 * kSecond; // a new cluster should have its level before the first programs use it
} // namespace

Presence::Presence(Ring& ring, Offload& offload, Peers& peers, DataDir& dir, net::Gate& gate)
    : ring_(ring),
      offload_(offload),
      directory_(peers.directory()),
      dir_(dir),
      gate_(gate),
      registrar_(peers.makeCaller(ClientId{randomFromKernel() | 1}, {.total_ns = 0})) {}

void Presence::start(registry::Register self, Server& server, std::function<void()> anew) {
    static constexpr bool kStopping = false;
    ring_.spawn(followMap(ring_, registrar_, directory_, kStopping));
    ring_.spawn(keep(std::move(self), server, std::move(anew)));
    ring_.spawn(followLevel(server));
    ring_.spawn(registry::followKeys(registrar_, gate_, [this] { directory_.changed().pulse(); }, [] { return kStopping; }));
}

Task<> Presence::keep(registry::Register self, const Server& server, std::function<void()> anew) {
    registry::NameClaim claim(ring_, self.name, self.address);
    while (true) {
        if (id_.value == 0) {
            const auto free = co_await claim.check(registrar_);
            if (free.code() == Code::Exists) fatal("server refused, ending why=\"{}\"", free.error().detail);
            if (!free) {
                log::info("registration waits why=\"{}\"", free.error().detail);
                co_await sleepFor(ring_, kSecond);
                continue;
            }
            auto reply = co_await registrar_.mutate(kRegistryGroup, self);
            if (!reply) {
                log::warn("registration failed why=\"{}\"", reply.error().message());
                if (reply.error().code == Code::Stale) // of a past that the cluster has left
                    fatal("this server was locked out by recover-group, ending dir={}", dir_.path());
                co_await sleepFor(ring_, kSecond);
                continue;
            }
            if (reply->anew) anew();
            id_ = reply->id;
            incarnation_ = reply->incarnation;
            log::info("registered id={} incarnation={}", id_.value, incarnation_.value);
        }
        registry::Heartbeat beat;
        beat.server = id_;
        beat.incarnation = incarnation_;
        beat.wall = ring_.wall();
        beat.low = server.low();
        for (const auto& [group, replica] : server.replicas())
            if (replica->leading()) beat.leads.push_back(group);
        beat.groups = otherThanMapped(server);
        beat.summaries = server.summaries();
        auto heard = co_await registrar_.query(kRegistryGroup, beat);
        if (heard) {
            gate_.hear(heard->keys);
        } else {
            const Code code = heard.error().code;
            log::warn("heartbeat refused why=\"{}\"", heard.error().message());
            if (code == Code::NotFound) id_ = {}; // a registry that was made anew
            if (code == Code::Stale)
                fatal("another process uses the name {}, or this server was locked out by recover-group, ending", self.name);
        }
        auto due = changed_.wait(ring_, toNextMultiple(ring_.now(), kHeartbeatNs));
        (void)co_await due;
    }
}

// Groups that we lead whose members the map does not have.
std::vector<registry::GroupRow> Presence::otherThanMapped(const Server& server) const {
    std::vector<registry::GroupRow> others;
    for (const GroupMembers& led : server.ledMembers()) {
        for (const registry::GroupRow& row : directory_.map().groups) {
            if (row.id != led.group || row.configuration >= led.configuration.value) continue;
            if (row.members == led.members.voters && row.learners == led.members.learners) continue;
            others.push_back({led.group, led.members.voters, led.members.learners, true, led.configuration.value, {}});
        }
        if (others.size() == kMostTold) break;
    }
    return others;
}

void Presence::note(const Server& server) {
    const std::size_t leads = server.ledGroups();
    if (std::exchange(leads_, leads) == leads) return;
    changed_.pulse();
    tellLed(server);
}

// A group is led, and its requests looked at, once all that was committed before is applied; it was won when the first entry
// of the term was made.
void Presence::tellLed(const Server& server) {
    std::map<GroupId, Term> led;
    for (const GroupMembers& members : server.ledMembers()) {
        const Group& group = *server.group(members.group);
        led.emplace(members.group, group.term());
        if (auto before = told_.find(members.group); before != told_.end() && before->second == group.term()) continue;
        const Index first = group.firstOfTerm();
        const bool timed = first.value > 1 && group.log().has(first); // A group's very first entry has an agreed time instead.
        const u64 won = timed ? group.log().at(first).wall.value : ring_.wall().value;
        log::info("leads group={} term={} won_ms_ago={}", numberOf(members.group), group.term().value,
                  ring_.wall().value > won ? (ring_.wall().value - won) / kMillisecond : 0);
    }
    for (const auto& [group, term] : told_)
        if (!led.contains(group)) log::info("leads no more group={} term={}", numberOf(group), term.value);
    told_ = std::move(led);
}

Task<> Presence::followLevel(Server& server) {
    const Monotonic settled{ring_.now().value + kJustStartedNs};
    while (true) {
        bool soon = id_.value == 0;
        if (!soon) {
            registry::Announce self;
            self.server = id_;
            self.incarnation = incarnation_;
            self.release = kRelease;
            self.level = kLevel;
            self.format = dir_.format();
            self.groups = server.leastLevel();
            self.hold = dir_.hold();
            // An error: the registry's leader runs release 2, which does not know this, or another process has our name.
            const auto told = co_await registrar_.query(kRegistryGroup, self);
            if (told) {
                server.setReadyLevel(told->ready);
                const bool rises =
                    told->ready < std::max(told->level, self.format) || (self.groups != 0 && self.groups < told->ready);
                soon = co_await storeLevel(*told);
                soon = soon || rises || (told->ready < kLevel && ring_.now() < settled);
            }
        }
        Sleep nap(ring_, toNextMultiple(ring_.now(), soon ? kSoonNs : kAnnounceNs));
        co_await nap;
    }
}

Task<bool> Presence::storeLevel(registry::Announce::Reply told) {
    if (told.level <= dir_.format() && told.hold.said <= dir_.hold().said) co_return false;
    Result<> done = Ok{};
    auto job = offload_.run([&] {
        if (told.level > dir_.format()) done = dir_.raiseFormat(told.level);
        if (done && told.hold.said > dir_.hold().said) done = dir_.setHold(told.hold);
    });
    co_await job;
    static log::OncePerSecond often;
    if (done) log::info("follows the cluster's level format={} hold={}", dir_.format(), dir_.hold().held);
    else if (often.allow())
        log::error("cannot follow the cluster's level level={} why=\"{}\"", told.level, done.error().message());
    co_return done.has_value();
}

} // namespace skua::raft
