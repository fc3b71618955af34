#include "raft/replica/group_clock.h"

#include <algorithm>
#include "core/base/probe.h"

namespace skua::raft {

// It was off since then, or the clock is wrong and may be set right soon.
void GroupClock::begin(Moment now, Wall latest) {
    if (latest.value != 0 && now.wall.value > latest.value + kDoubtfulJump)
        doubtUntil_ = Monotonic{now.monotonic.value + kDoubtNs};
}

Moment GroupClock::clock(Moment now, const Group* group) const {
    return hosts_.clockFor(group ? group->log().lastWall() : rows_.applied().wall, now);
}

Wall GroupClock::wallFor(Moment now, const Group& group, std::string_view body) {
    const Moment right = clock(now, &group);
    if (!rows_.has(Feature::kEarlierWall) || !hosts_.isBack(group.log().lastWall(), right)) return {};
    const Wall wall = std::max(right.wall, Wall{back_.value + 1});
    if (!rows_.machine().fits(rows_.reader(), wall, body)) return {};
    PROBE("a group's time was ahead, and a command has the real time");
    return back_ = wall;
}

Time GroupClock::time(Moment now, const Group* group) const {
    const Moment right = clock(now, group);
    Time time = group ? group->timeNow(right) : Time{right.wall, rows_.applied().age};
    const bool back = group && rows_.has(Feature::kEarlierWall) && hosts_.isBack(group->log().lastWall(), right);
    if (back && rows_.machine().fits(rows_.reader(), right.wall, {})) time.wall = right.wall;
    time.level = rows_.level();
    time.sure = hosts_.sure(now.monotonic) && now.monotonic >= doubtUntil_ && time.wall.value <= right.wall.value + kMinute;
    return time;
}

} // namespace skua::raft
