// Reads a whole disk at once, and looks for blocks that files have on it but that are not there. Servers do the same slowly all
// the time (blocks/work/scrub.cc). Bad blocks are reported to their shards, which have them written again.
#pragma once

#include <set>
#include "client/admin/calls.h"

namespace skua::admin {

struct Scrubbed { // of one disk
    NamedDisk disk;
    net::Address address;
    u64 expected_bytes = 0; // what the disk has last reported as used
    u64 blocks = 0, bytes = 0, missing = 0;
    u64 wrong_parity = 0; // blocks of the spans that have a block on this disk
    u64 unchecked = 0;    // spans whose parity cannot be checked now
    std::set<BlockId> damaged{};
};
// Returns the named disks with nothing counted yet, without dead ones that were replaced. Unavailable: one does not answer.
Task<Result<std::vector<Scrubbed>>> disksToScrub(Client& client, std::string text);
// Fills in the counts, and calls `progress` with what each step has read. The pool must show the cluster's key.
Task<Result<>> scrub(Client& client, net::Pool& pool, Scrubbed& s, const std::function<void(u64 blocks, u64 bytes)>& progress);

} // namespace skua::admin
