// LogLoad: how much is in the log and not applied yet, of all groups of a process, and when others have to wait for it.
//
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include "core/base/types.h"
#include "raft/shared/admission.h"

namespace skua::raft {

inline constexpr std::size_t kMaxInLog = 16'384; // commands of all groups
inline constexpr std::size_t kMaxInLogBytes = 64u << 20;
// Of clients' writes, and of the background: then the next ones of their kind wait (admission.h). It keeps two writes large.
inline constexpr std::size_t kEnoughInLog = 128, kEnoughInLogBytes = 8u << 20;

class LogLoad {
public:
    using Lane = Admission::Lane;
    struct Proposed {
        Index index;
        std::size_t bytes = 0;
        Lane lane = Lane::kSteps;
    };
    using OfGroup = std::deque<Proposed>; // a group's part of it, in order

    // What is proposed from now on belongs to a request of this lane.
    void look(Lane lane) { looking_ = lane; }
    void proposed(OfGroup& group, Index index, std::size_t bytes) {
        group.push_back({index, bytes, looking_});
        count(group.back(), 1);
    }
    void applied(OfGroup& group, Index up_to) {
        for (; !group.empty() && group.front().index <= up_to; group.pop_front()) count(group.front(), -1);
    }
    bool full() const { return all_.count >= kMaxInLog || all_.bytes >= kMaxInLogBytes; }
    Admission::Hold hold() const { return {clients_.enough(), background_.enough()}; }

private:
    struct Part {
        std::size_t count = 0, bytes = 0;
        bool enough() const { return count >= kEnoughInLog || bytes >= kEnoughInLogBytes; }
    };
    void count(const Proposed& p, int sign) {
        for (Part* part : {&all_, p.lane == Lane::kWrites ? &clients_ : p.lane == Lane::kBackground ? &background_ : nullptr})
            if (part) part->count += static_cast<std::size_t>(sign), part->bytes += static_cast<std::size_t>(sign) * p.bytes;
    }
    Part all_, clients_, background_;
    Lane looking_ = Lane::kSteps;
};

} // namespace skua::raft
