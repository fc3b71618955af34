// Files that miss blocks, or have several in one failure domain: they are whole today, and may be lost with the next failure.
// For status, fsck and find.
//
// Blocks are missing that were left out when a file was written, that are bad, or that were on a disk which is dead or removed.
// A disk that only is silent may just be restarting: `skua status` names it by itself.
#pragma once

#include <functional>
#include <set>
#include <string>
#include "client/admin/calls.h"

namespace skua::admin {

struct Endangered {
    u64 contents = 0;   // files, and their past versions
    u64 spans = 0;      // of them, that are endangered
    u64 unreadable = 0; // contents of which a part cannot be read: more is missing than parity replaces
    bool complete = true;
    std::set<std::string> unjudged; // shards that were not asked to the end, and why

    // "12 files or past versions miss blocks ..."; empty: none.
    std::string text() const;
    // Only of the unreadable ones, if they were counted with Silent::kIsLost.
    std::string textForNow() const;
};
using EndangeredPart = shard::EndangeredContent; // consecutive spans of one content
enum class Silent { kWillReturn, kIsLost };      // how a disk counts that does not answer
// Whether that makes a difference now.
bool anyDiskIsSilent(client::Cluster& cluster);
// Asks all shards, several at once, for at most `limit_ns` (0: to the end). `each` may be null; it hears of a long content
// several times.
Task<Endangered> findEndangered(Client& client, u64 limit_ns, std::function<void(const EndangeredPart&)> each = {},
                                Silent silent = Silent::kWillReturn);

} // namespace skua::admin
