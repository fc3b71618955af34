// Source: a block that another block server has, read piece by piece for a repair or for the check of parity.
#pragma once

#include "blocks/messages.h"

namespace skua::blocks {

struct Source {
    RebuildSource from;
    bool failed = false;
    bool right = false; // The piece that was read last is in `bytes`, and has its page sums.
    Buffer bytes;
};

Task<> readSource(net::Transport& transport, Source& source, ReadKey key, u32 offset, u32 length);

} // namespace skua::blocks
