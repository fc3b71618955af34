// What the log of a group has only from a level on (Time::level): release 7b0b4ae, which knows level 2, would apply it otherwise.
#pragma once

#include "core/base/types.h"

namespace skua::raft {

inline constexpr u32 kEarlierWallLevel = 3; // entries with an earlier wall time than the one before them (group_clock.h)
inline constexpr u32 kRaiseLevel = 3;       // recoveries that raise numbers (StateMachine::raiseNumbers)

} // namespace skua::raft
