// Crowding: which spans have several blocks in one failure domain. Writers and repair never place blocks so, but disks move
// between servers, and servers between domains. No row records that, so the leader keeps a set of suspects: disks that may have
// a block of such a span. Repair surveys them like lost disks (repairs.h).
//
//   a disk joins others in a domain   follow() ─┐
//   an entry writes such a span       wrote()  ─┼─► suspect ──a whole survey finds no such span there──► cleared
//   fsck or the patrol finds one      see()    ─┘
//
// A process that has started since a server changed its domain cannot tell that from the map. So each leader patrols: it reads
// all spans once, slowly, unless every disk has a domain to itself.
#pragma once

#include <optional>
#include <set>
#include <vector>
#include "core/store/kv.h"
#include "shard/repair/disks.h"
#include "shard/schema.h"

namespace skua::shard {

// The failure domains of a span's blocks. Blocks that are lost, or on disks that the map lacks, are in none.
class SpanDomains {
public:
    SpanDomains(const SpanRecord& span, const Disks& disks);
    u32 of(std::size_t index) const { return domains_[index]; } // 0: none
    u32 blocksIn(u32 domain) const;
    // The blocks beyond the first of each domain.
    u32 surplus() const;
    // A block of the domain that has the most. None: no domain has two.
    std::optional<u8> mostCrowded() const;
    // Whether the span is spread more evenly if this block moves to that domain.
    bool spreads(std::size_t index, u32 to) const { return blocksIn(of(index)) >= blocksIn(to) + 2; }

private:
    std::vector<u32> domains_;
};

class Crowding {
public:
    void follow(const Disks& disks);
    void wrote(const store::Transaction& rows, const Disks& disks);
    void see(const SpanRecord& span, const Disks& disks);
    // A bounded part of the patrol; called often.
    void patrol(const store::Reader& rows, const Disks& disks, Age now);
    const std::set<BlockServiceId>& suspects() const { return suspects_; }

    // Between these two calls, see() must get all spans of these disks.
    void surveyBegins(const std::set<BlockServiceId>& disks) { unconfirmed_ = disks; }
    void surveyEnds();

private:
    void suspect(BlockServiceId disk);

    std::set<BlockServiceId> suspects_, unconfirmed_;
    u64 followed_ = 0;                          // Disks::changes()
    std::optional<SpanKey> patrol_ = SpanKey{}; // where it continues; none: it has ended
    Age nextPatrol_;
};

} // namespace skua::shard
