// SIM_CHECK: what a step of a replica or of a state machine expects or leaves. Only the simulator evaluates it, and stops at the
// cause instead of at a later symptom. A server does not, because the same log entry would stop all its replicas.
//
// The condition must not read rows: the simulator has to tell the same story as a server would.
#pragma once

#include "core/base/check.h"
#include "core/base/probe.h"

#define SIM_CHECK(condition) CHECK(!::skua::probe::counting || (condition))
