// How far the scrub of a disk is, so that it continues there after a restart.
//
//   DIR/scrub      read = CONTENT RESERVATION N      the last block that was compared with its checksums
//                  asked = SHARD CONTENT             the last content whose blocks were looked for
//
// If the file is missing or makes no sense, the scrub begins anew. All calls block.
#pragma once

#include <string>
#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua::blocks {

struct ScrubState {
    BlockId read;
    u32 shard = 0;
    ContentId asked;
    friend bool operator==(const ScrubState&, const ScrubState&) = default;
};

ScrubState loadScrubState(const std::string& dir);
Result<> saveScrubState(const std::string& dir, const ScrubState& state);

} // namespace skua::blocks
