// Precompiled for the simulator (tests/tests.mk).
#pragma once

#include "cdc/state.h"
#include "client/client.h"
#include "client/vfs/paths/files.h"
#include "raft/host/server.h"
#include "registry/state.h"
#include "shard/state.h"
#include "tools/precompiled/core.h"
