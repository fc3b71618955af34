// `skua setup`: a cluster on several machines, one command on each (docs/operating/deploy.md).
//
//   setup.cc      looks at the machine, and carries out       plan.h       decides what is to be done, purely
//   services.h    starts servers                              server_env.h /etc/skua/server.env
#pragma once

#include "client/cli/command.h"

namespace skua::cli {

void addSetup(Commands& all);

} // namespace skua::cli
