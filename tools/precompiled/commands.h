// Precompiled for commands and administration (tools/compile.mk).
#pragma once

#include <nlohmann/json.hpp>
#include "client/admin/calls.h"
#include "tools/precompiled/client.h"
