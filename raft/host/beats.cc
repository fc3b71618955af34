#include "raft/host/beats.h"

#include <xxhash.h>
#include <algorithm>
#include "core/wire/codec.h"

namespace skua::raft {

namespace {
constexpr std::size_t kRememberBeats = 16; // that one host has not answered yet

u64 hashOf(const std::vector<Led>& pairs) {
    const std::string bytes = wire::encode(pairs);
    return XXH3_64bits(bytes.data(), bytes.size());
}
} // namespace

void Beats::tick(Monotonic now, u64 period_ns) {
    if (now < nextAt_) return;
    nextAt_ = Monotonic{now.value + toNextMultiple(now, period_ns)};
    std::map<ServerId, std::vector<Led>> by_host;
    for (const auto& [id, g] : groups_) {
        const Group* group = g->group();
        if (!group || !group->leads()) continue;
        for (const auto* list : {&group->members().voters, &group->members().learners})
            for (const Member& m : *list)
                if (m != group->self()) by_host[m.server].push_back({id, group->term()});
    }
    for (auto& [to, led] : by_host) {
        Pair& pair = pairs_[to];
        shared_.frames.say(to, Beat{shared_.options.process, now, hashOf(led), pair.list, pair.list ? led : std::vector<Led>()});
        pair.sent.emplace_back(now, std::move(led));
        if (pair.sent.size() > kRememberBeats) pair.sent.pop_front();
    }
}

void Beats::answer(Moment now, const Member& from, const Beat& b, Effects& out) {
    if (from.server == shared_.self.server) return;
    Heard answer{b.process, b.sent, false, {}};
    auto follows = [&](const Group* g, Term term) {
        return g && g->leader().server == from.server && g->follows(g->leader(), term);
    };
    if (b.listed) {
        answer.same = true;
        for (const Led& l : b.led) {
            Replica* g = replicaIn(groups_, l.group);
            if (g && follows(g->group(), l.term)) g->step(now, LeaderHeard{l.term}, out);
            else answer.differ.push_back(l.group);
        }
    } else {
        std::vector<Led> ours;
        for (const auto& [id, g] : groups_)
            if (g->group() && follows(g->group(), g->group()->term())) ours.push_back({id, g->group()->term()});
        answer.same = hashOf(ours) == b.hash;
        if (answer.same)
            for (const Led& l : ours) groups_.at(l.group)->step(now, LeaderHeard{l.term}, out);
    }
    shared_.frames.say(from.server, std::move(answer));
}

void Beats::heard(Moment now, const Member& from, const Heard& answer, Effects& out) {
    auto at = pairs_.find(from.server);
    if (answer.process != shared_.options.process || at == pairs_.end()) return; // It answers an earlier process.
    Pair& pair = at->second;
    auto sent = std::find_if(pair.sent.begin(), pair.sent.end(), [&](const auto& s) { return s.first == answer.sent; });
    if (sent == pair.sent.end()) return;
    const std::vector<Led> led = std::move(sent->second);
    pair.sent.erase(pair.sent.begin(), sent + 1);
    pair.list = !answer.same || !answer.differ.empty();
    if (!answer.same) {
        nextAt_ = now.monotonic; // The next beat lists the groups, at once.
        return;
    }
    for (const Led& l : led) {
        Replica& g = *groups_.at(l.group);
        if (std::ranges::count(answer.differ, l.group) == 0) g.step(now, Renewed{from, l.term, answer.sent}, out);
        else g.step(now, Speak{from}, out);
    }
}

} // namespace skua::raft
