#include "blocks/work/scrub_state.h"

#include <fmt/format.h>
#include <xxhash.h>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include "core/base/durable.h"

namespace skua::blocks {

namespace {
std::string scrubSumLine(std::string_view lines) {
    return fmt::format("sum = {:016x}\n", XXH3_64bits(lines.data(), lines.size()));
}
} // namespace

ScrubState loadScrubState(const std::string& dir) {
    std::ifstream file(dir + "/scrub");
    std::string text(256, '\0'); // three short lines
    file.read(text.data(), static_cast<std::streamsize>(text.size() - 1));
    text.resize(static_cast<std::size_t>(file.gcount()));
    // A wrong position would skip blocks, so the round begins again. Earlier releases wrote no sum.
    if (const std::size_t end = text.find("sum = "); end != text.npos && text.substr(end) != scrubSumLine(text.substr(0, end)))
        return {};
    u64 content = 0, reservation = 0, asked = 0;
    u32 n = 0, shard = 0;
    if (std::sscanf(text.c_str(), "read = %" SCNu64 " %" SCNu64 " %" SCNu32 "\nasked = %" SCNu32 " %" SCNu64, &content,
                    &reservation, &n, &shard, &asked) != 5)
        return {};
    return {{{content}, {reservation}, n}, shard, {asked}};
}

Result<> saveScrubState(const std::string& dir, const ScrubState& s) {
    const std::string lines = fmt::format("read = {} {} {}\nasked = {} {}\n", s.read.content.value, s.read.reservation.value,
                                          s.read.n, s.shard, s.asked.value);
    return durable::writeFile(dir + "/scrub", lines + scrubSumLine(lines));
}

} // namespace skua::blocks
