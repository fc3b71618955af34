// Precompiled for shard/ (tools/compile.mk).
#pragma once

#include <algorithm>
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
