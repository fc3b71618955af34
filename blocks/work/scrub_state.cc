#include "blocks/work/scrub_state.h"

#include <fmt/format.h>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include "blocks/store/disk.h"
#include "core/base/durable.h"

namespace skua::blocks {

ScrubState loadScrubState(const std::string& dir) {
    std::ifstream file(dir + "/scrub");
    std::string text(256, '\0'); // three short lines
    file.read(text.data(), static_cast<std::streamsize>(text.size() - 1));
    text.resize(static_cast<std::size_t>(file.gcount()));
    if (contradictsItsSum(text)) return {}; // A wrong position would skip blocks, so the round begins again.
    ScrubState s;
    const int numbers = std::sscanf(text.c_str(), "read = %" SCNu64 " %" SCNu64 " %" SCNu32 "\nasked = %" SCNu32 " %" SCNu64,
                                    &s.read.content.value, &s.read.reservation.value, &s.read.n, &s.shard, &s.asked.value);
    return numbers == 5 ? s : ScrubState{};
}

Result<> saveScrubState(const std::string& dir, const ScrubState& s) {
    const std::string lines = fmt::format("read = {} {} {}\nasked = {} {}\n", s.read.content.value, s.read.reservation.value,
                                          s.read.n, s.shard, s.asked.value);
    return durable::writeFile(dir + "/scrub", lines + sumLine(lines));
}

} // namespace skua::blocks
