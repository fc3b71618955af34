// Space that is reserved or waits to be freed, as `skua df` and `skua status` show it.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include "client/space/space.h"

namespace skua::cli {

// Adds its fields to a JSON object that has "past_bytes".
void addWaitingSpace(nlohmann::json& out, const client::FsSpace& space, const client::WaitingSpace& waiting);
// One line for each kind that such an object has.
std::string waitingSpaceText(const nlohmann::json& space);

} // namespace skua::cli
