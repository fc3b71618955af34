// `skua status` where the registry does not answer: on the machines of a cluster that is being set up, for example.
#pragma once

#include "client/cli/command.h"

namespace skua::cli {

// As withProcess(), for a cluster on several machines: gives up after some seconds, and says which metadata machines do not
// answer, and what to do there.
int withProcessOrAdvice(const Settings& settings, const std::function<int(client::Process&)>& work, net::CallerLimits limits);

} // namespace skua::cli
