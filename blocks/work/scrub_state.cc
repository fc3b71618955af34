#include "blocks/work/scrub_state.h"

#include <fmt/format.h>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include "core/base/durable.h"

namespace skua::blocks {

ScrubState loadScrubState(const std::string& dir) {
    std::ifstream file(dir + "/scrub");
    std::string text(256, '\0'); // two short lines
    file.read(text.data(), static_cast<std::streamsize>(text.size() - 1));
    u64 content = 0, reservation = 0, asked = 0;
    u32 n = 0, shard = 0;
    if (std::sscanf(text.c_str(), "read = %" SCNu64 " %" SCNu64 " %" SCNu32 "\nasked = %" SCNu32 " %" SCNu64, &content,
                    &reservation, &n, &shard, &asked) != 5)
        return {};
    return {{{content}, {reservation}, n}, shard, {asked}};
}

Result<> saveScrubState(const std::string& dir, const ScrubState& s) {
    return durable::writeFile(dir + "/scrub", fmt::format("read = {} {} {}\nasked = {} {}\n", s.read.content.value,
                                                          s.read.reservation.value, s.read.n, s.shard, s.asked.value));
}

} // namespace skua::blocks
