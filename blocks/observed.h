// What a block server tells those who watch it (core/net/monitoring/monitor.h).
#pragma once

#include "blocks/service.h"
#include "core/net/monitoring/monitor.h"

namespace skua::blocks {

net::Observed observed(const Service& service);

} // namespace skua::blocks
