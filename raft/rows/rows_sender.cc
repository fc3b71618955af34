#include "raft/rows/rows_sender.h"

#include "core/wire/key.h"
#include "raft/rows/replica_rows.h"

namespace skua::raft {

namespace {
constexpr std::size_t kMaxRowBytes = net::kMaxBody - 32'768; // fits a frame
} // namespace

void RowsSender::want(GroupId group, const Member& to) {
    std::erase(wanted_, std::pair(group, to)); // of an earlier term
    wanted_.emplace_back(group, to);
}

void RowsSender::offer(Moment now, Random& random, const MakeOffer& make, Frames& frames) {
    while (sending_.size() < kMaxSending && !wanted_.empty()) {
        const auto [group, to] = wanted_.front();
        wanted_.pop_front();
        auto offer = make(group, to);
        if (!offer) continue;
        const u64 number = random.next() | 1;
        Sending& s = sending_[number];
        s.group = group;
        s.to = to;
        s.cursor = prefixOf(group);
        s.begun = now.monotonic;
        s.rows = loops_.rowsOf(group).snapshot();
        frames.say(SnapshotMessage{group, offer->self, to, number, std::move(offer->rows)});
    }
}

RowsPart RowsSender::nextPart(Sending& s) const {
    RowsPart part;
    part.part = s.part;
    part.last = true;
    const std::string prefix = prefixOf(s.group);
    std::size_t bytes = 0;
    s.rows->walk(s.cursor, wire::afterPrefix(prefix), [&](std::string_view key, std::string_view value) {
        const std::string_view own = key.substr(prefix.size());
        if (own == kAppliedKey || own == kInstallingKey) return true;
        const std::size_t size = key.size() + value.size() + 16;
        if (size > kMaxRowBytes) {
            s.rows->fail(); // nobody makes such rows: they would not fit a log entry either
            return false;
        }
        if (bytes != 0 && bytes + size > partBytes_) {
            part.last = false;
            s.cursor = key;
            return false;
        }
        bytes += size;
        part.rows.push_back({{std::string(own)}, {std::string(value)}});
        return true;
    });
    return part;
}

RowsSender::Stream RowsSender::asked(Moment now, const SnapshotMessage& m, const AskRows& ask, Frames& frames) {
    auto at = sending_.find(m.number);
    if (at == sending_.end() || at->second.group != m.group || at->second.to != m.from) return Stream::kGoesOn;
    Sending& s = at->second;
    s.heard = now.monotonic;
    if (!ask.wanted) {
        sending_.erase(at);
        return Stream::kEnded;
    }
    if (s.last && ask.part == s.part + 1 && !s.last->last) {
        s.part++;
        s.last.reset();
    }
    if (ask.part != s.part) return Stream::kGoesOn;
    if (!s.last) s.last = nextPart(s);
    if (s.rows->failed()) return Stream::kUnreadable;
    frames.say(SnapshotMessage{m.group, m.to, s.to, m.number, *s.last});
    return Stream::kGoesOn;
}

std::vector<RowsSender::Target> RowsSender::giveUp(Monotonic now) {
    std::vector<Target> ended;
    std::erase_if(sending_, [&](const auto& one) {
        const Sending& s = one.second;
        const bool dead = now.value >= (s.heard.value != 0 ? s.heard.value + kSnapshotDeadNs : s.begun.value + kOfferDeadNs);
        if (dead) ended.push_back({s.group, s.to});
        return dead;
    });
    return ended;
}

std::vector<Member> RowsSender::drop(GroupId group) {
    std::vector<Member> to;
    std::erase_if(wanted_, [&](const auto& want) {
        if (want.first == group) to.push_back(want.second);
        return want.first == group;
    });
    std::erase_if(sending_, [&](const auto& one) {
        if (one.second.group == group) to.push_back(one.second.to);
        return one.second.group == group;
    });
    return to;
}

} // namespace skua::raft
