#include "client/cli/status/waiting_space.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/command.h"
#include "client/admin/upgrade.h"

namespace skua::cli {

void addWaitingSpace(nlohmann::json& out, const client::FsSpace& space, const client::WaitingSpace& waiting) {
    out["reserved"] = space.claimed;
    out["replaced"] = waiting.replaced_bytes;
    out["replaced_free_in_s"] = waiting.replaced_for_ns / kSecond;
    out["next_past_free_in_s"] = waiting.past_in_ns ? nlohmann::json(*waiting.past_in_ns / kSecond) : nlohmann::json();
}

std::string waitingSpaceText(const nlohmann::json& space) {
    const auto bytes = [&](const char* key) { return space.value(key, u64{0}); };
    const auto time = [&](const char* key) { return spanText(std::max<u64>(space[key].get<u64>(), 1) * 1000); };
    std::string text;
    if (bytes("reserved") > 0) text += fmt::format("reserved with fallocate: {}\n", humanBytes(bytes("reserved")));
    if (bytes("replaced") > 0)
        text += fmt::format("waiting to be freed: {} raw that edits and repairs have replaced, within {}\n",
                            humanBytes(bytes("replaced")), time("replaced_free_in_s"));
    if (bytes("past_bytes") > 0 && space.value("next_past_free_in_s", nlohmann::json()).is_number())
        text += fmt::format(
            "waiting to be freed: {} of past versions, the first in {}; "
            "`skua purge -r DIR` hurries those that are not purged yet\n",
            humanBytes(bytes("past_bytes")), time("next_past_free_in_s"));
    return text;
}

} // namespace skua::cli
