#include "raft/host/log_cut.h"

#include <algorithm>

namespace skua::raft {

bool LogCut::worthIt(const Server& server) const {
    u64 bytes = 0;
    for (const GroupId group : due_) bytes += server.replicas().at(group)->log().carrySize();
    return closed_.size() * segmentBytes_ >= kCutWorth * bytes;
}

LogCut::Do LogCut::next(Server& server, const std::vector<u64>& closed, Monotonic now) {
    // Nothing may go while a group is down whose past is not known whole.
    const bool keeps = std::ranges::any_of(server.replicas(), [](const auto& g) { return g.second->log().pastUnknown(); });
    if (keeps) giveUp();
    if (step_ == Step::kIdle) {
        if (closed.empty() || keeps) return Do::kNothing;
        closed_ = closed;
        // All of closed segments is durable when a write behind them is. Then what they hold must be applied.
        upTo_ = server.writes().lastWrite();
        since_ = now;
        step_ = Step::kDurable;
    }
    const bool patient = now.value < since_.value + kCutPatienceNs;
    if (step_ == Step::kDurable) {
        if (server.writes().durableWrite() < upTo_) {
            if (!patient) giveUp(); // no room, say
            return idle() ? Do::kNothing : Do::kWait;
        }
        held_.clear();
        for (const auto& [id, g] : server.replicas()) held_[id] = g->log().durableIndex();
        step_ = Step::kApplied;
    }
    if (step_ == Step::kApplied) {
        due_.clear();
        for (const auto& [id, index] : held_)
            if (server.replicas().at(id)->log().lags(index)) due_.push_back(id);
        if (!due_.empty() && patient) return Do::kWait;
        if (!due_.empty() && !worthIt(server)) {
            giveUp();
            return Do::kNothing;
        }
        // Before the flush: what is applied while it goes on may not be in it.
        applied_ = server.appliedIndexes();
        step_ = Step::kFlush;
    }
    if (step_ == Step::kCarry) {
        // One after the other: each is in memory twice until it is written.
        if (server.writes().carrying()) return Do::kWait;
        if (!due_.empty()) {
            const GroupId group = due_.back();
            due_.pop_back();
            if (server.replicas().at(group)->log().carry(applied_[group])) return Do::kWait;
            giveUp();
            return Do::kNothing;
        }
        step_ = Step::kBegin;
    }
    if (step_ == Step::kFlush) return Do::kFlush;
    return step_ == Step::kBegin ? Do::kBegin : Do::kDrop;
}

} // namespace skua::raft
