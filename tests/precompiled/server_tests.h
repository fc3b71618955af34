// Precompiled for the unit tests of the servers (tests/tests.mk).
#pragma once

#include <gtest/gtest.h>
#include "core/store/kv_memory.h"
#include "core/wire/print.h"
#include "raft/host/server.h"
#include "registry/state.h"
#include "shard/state.h"
#include "tests/common/pure_cluster.h"
#include "tools/precompiled/server.h"
