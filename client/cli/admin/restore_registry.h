// The first step of `skua admin restore`: empty registry servers become a registry with the settings of the backup. So a restore
// does not depend on the options with which the lost cluster was made.
#pragma once

#include <string>
#include "client/cli/command.h"

namespace skua::cli {

// Does nothing if most servers that the configuration names belong to a registry already, or if none of them answers. Otherwise
// all of them must answer. The detail of an error is a whole message.
Result<> makeRegistryIfMissing(const Settings& settings, const std::string& backup_path);

} // namespace skua::cli
