// Makes this machine part of a cluster on several machines (docs/operating/deploy.md), in three steps:
//
//   planMachine ─► prepare ─► startUnits or runInForeground (services.h)
//
// Each step can be repeated. Blocking calls. The detail of an error says what to do.
#pragma once

#include "client/setup/plan.h"

namespace skua::setup {

inline constexpr const char *kFolder = "/etc/skua", *kClusterKey = "/etc/skua/cluster.key", *kClientKey = "/etc/skua/client.key";

// Looks at the machine, and decides what to do. It changes nothing. As root, it also asks the other metadata machines whether one
// of them has the same name.
Result<SetupPlan> planMachine(const SetupWish& wish);
// Writes the keys and the configuration, and formats the disks. It needs root.
Result<> prepare(const SetupPlan& plan);

} // namespace skua::setup
