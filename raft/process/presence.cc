#include "raft/process/presence.h"

#include <unistd.h>
#include "core/base/log.h"
#include "core/cluster/name_claim.h"

namespace skua::raft {

namespace {
constexpr u64 kHeartbeatNs = kSecond;
constexpr std::size_t kMostTold = 64; // groups in a heartbeat; the next ones go with the next
} // namespace

Task<> Presence::keep(registry::Register self, std::string dir, const Server& server, std::function<void()> anew) {
    registry::NameClaim claim(ring_, self.name, self.address);
    while (true) {
        if (id_.value == 0) {
            const auto free = co_await claim.check(registrar_);
            if (free.code() == Code::Exists) {
                log::error("server refused, ending why=\"{}\"", free.error().detail);
                ::_exit(1);
            }
            if (!free) {
                log::info("registration waits why=\"{}\"", free.error().detail);
                co_await sleepFor(ring_, kSecond);
                continue;
            }
            auto reply = co_await registrar_.mutate(kRegistryGroup, self);
            if (!reply) {
                log::warn("registration failed why=\"{}\"", reply.error().message());
                if (reply.error().code == Code::Stale) { // of a past that the cluster has left
                    log::error("this server was locked out by recover-group, ending dir={}", dir);
                    ::_exit(1);
                }
                Sleep nap(ring_, kSecond);
                co_await nap;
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
        for (const auto& [group, _] : server.appliedIndexes())
            if (server.leads(group)) beat.leads.push_back(group);
        beat.groups = otherThanMapped(server);
        beat.summaries = server.summaries();
        auto heard = co_await registrar_.query(kRegistryGroup, beat);
        if (heard) {
            gate_.hear(heard->keys);
        } else {
            const Code code = heard.error().code;
            log::warn("heartbeat refused why=\"{}\"", heard.error().message());
            if (code == Code::NotFound) id_ = {}; // a registry that was made anew
            if (code == Code::Stale) {
                log::error("another process uses the name {}, or this server was locked out by recover-group, ending", self.name);
                ::_exit(1);
            }
        }
        auto due = changed_.wait(ring_, toNextMultiple(ring_.now(), kHeartbeatNs));
        (void)co_await due;
    }
    co_return Ok{};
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

} // namespace skua::raft
