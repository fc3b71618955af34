// Adoption: a shard that was restored from a backup takes back blocks that have moved since. So does one that was recovered from
// an old copy, but only from disks that notice that they miss blocks.
//
// Repair, drains and rebalancing write a block again under a new id, but with the same content, length and checksum. So a block
// that no span refers to can stand for any block of its content that has this length and checksum, and disks need to remember
// nothing. Block servers offer such blocks (blocks/work/adopter.h), and the shard puts them where spans have lost theirs.
//
// A shard adopts no block that it is about to have erased. Until a restore is confirmed it erases nothing, so then it also
// replaces blocks of disks that are merely silent. If such a disk comes back, it offers its block in turn.
#pragma once

#include "shard/context.h"

namespace skua::shard::adoption {

// On the leader, which knows the disks. Spans that have lost most are served first.
Result<OfferBlocks::Reply> match(const Reading&, const OfferBlocks&);
Result<AdoptBlocks::Reply> adopt(Context&, const AdoptBlocks&);

} // namespace skua::shard::adoption
