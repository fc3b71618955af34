// Precompiled for raft/, registry/, cdc/ and blocks/ (tools/compile.mk).
#pragma once

#include "blocks/messages.h"
#include "core/cluster/map_client.h"
#include "core/net/group_caller.h"
#include "core/store/table.h"
#include "raft/state_machine.h"
#include "shard/messages.h"
#include "tools/precompiled/core.h"
