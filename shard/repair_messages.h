// What block services and `skua status` ask a shard's leader about blocks that are to be written on another disk. Parts of
// shard::Request (messages.h); reads, which change the leader's memory only.
#pragma once

#include <vector>
#include "core/base/message.h"
#include "core/data/rows.h"
#include "core/wire/codec.h"

namespace skua::shard {

// A block that a span misses, and the disk that is to write it again from the other blocks of the span.
struct Repair {
    ContentId content;
    SpanRecord span;
    u8 index = 0; // in span.blocks
    BlockServiceId to;
    FIELDS(content, span, index, to)
};
struct RepairTaker {
    BlockServiceId service;
    u32 most = 0; // blocks that it takes now
    FIELDS(service, most)
};
// Disks that have room take blocks to write again, the most endangered spans first. Each is theirs for half a minute, then
// somebody else gets it. Changes the leader's memory only; ReplaceBlock follows.
struct TakeRepairs {
    MESSAGE(22, TakeRepairs)
    std::vector<RepairTaker> takers; // of one process
    FIELDS(takers)
    struct Reply {
        std::vector<Repair> repairs;
        FIELDS(repairs)
    };
};
// How far repair is, by what the leader has seen; and which disks the rows refer to.
struct GetRepairs {
    MESSAGE(23, GetRepairs)
    std::vector<BlockServiceId> disks; // at most 4096
    FIELDS(disks)
    struct Reply {
        std::vector<u8> referred;                // 0 or 1, in the order asked: a span has a block there
        u64 spans = 0;                           // that are to be repaired, or emptied of a disk that is drained
        u64 blocked = 0;                         // besides these: no failure domain is left for their blocks
        u64 unreadable = 0;                      // besides these: too few of their blocks are left
        u64 under_way = 0;                       // of `spans`
        u64 spans_per_hour = 0, bytes_per_s = 0; // as of late
        bool complete = false;                   // everything was looked at since disks died or came back
        FIELDS(referred, spans, blocked, unreadable, under_way, spans_per_hour, bytes_per_s, complete)
    };
};

// A server has computed the parity of a span from its data blocks (blocks/work/parity.h). The span is `checked` afterwards, and
// parity blocks with other sums are owed to repair. NotFound: no span with these data blocks is there.
struct RecordParity {
    MESSAGE(118, RecordParity)
    SINCE(12)
    ContentId content;
    u64 offset = 0;
    Geometry geometry;
    std::vector<u64> sums; // that all its blocks should have
    FIELDS(content, offset, geometry, sums)
    struct Reply {
        u32 wrong = 0; // blocks
        FIELDS(wrong)
    };
};

// --- rebalancing: blocks move from full disks to emptier ones --------------------------------------------

struct MoveSource {
    BlockServiceId service;
    u32 percent = 0; // of its capacity in use
    u64 longest = 0; // bytes; a longer block would only turn the difference round
    FIELDS(service, percent, longest)
};
struct MoveTaker {
    BlockServiceId service;
    u32 percent = 0;              // of its capacity in use
    u32 most = 0;                 // blocks that it takes now
    std::vector<MoveSource> from; // clearly fuller disks, the fullest first; at most 16
    FIELDS(service, percent, most, from)
};
// Disks that are clearly emptier than others take blocks of these, as in TakeRepairs. Nothing is given while spans need repair.
struct TakeMoves {
    MESSAGE(24, TakeMoves)
    std::vector<MoveTaker> takers; // of one process
    FIELDS(takers)
    struct Reply {
        std::vector<Repair> moves;
        bool more = false; // the leader has not looked at all blocks of these disks yet: ask again
        FIELDS(moves, more)
    };
};
// Bytes of blocks that have moved away from a disk, and that it still keeps for readers who know only the old place.
struct MoveRest {
    BlockServiceId service;
    u64 bytes = 0;
    FIELDS(service, bytes)
};
// How fast blocks move to emptier disks, and what will be free on the full ones soon.
struct GetMoves {
    MESSAGE(25, GetMoves)
    FIELDS()
    struct Reply {
        u64 under_way = 0;                        // blocks
        u64 blocks_per_hour = 0, bytes_per_s = 0; // as of late
        std::vector<MoveRest> rest;
        FIELDS(under_way, blocks_per_hour, bytes_per_s, rest)
    };
};

// --- adoption: a shard that has lost its recent past takes back blocks that have moved since (shard/ops/adopt_blocks.cc) ---

inline constexpr u32 kMostOffered = 1'024; // blocks in one request
struct OfferedBlock {
    BlockId id;
    u32 length = 0;
    u64 sum = 0;
    FIELDS(id, length, sum)
};
// The block takes the place `index` of the span at `offset` of its content, if `old_id` is still there.
struct Adoption {
    OfferedBlock block;
    u64 offset = 0;
    u8 index = 0;
    BlockId old_id;
    FIELDS(block, offset, index, old_id)
};
// Asks which of these blocks of a disk have the bytes of a block that a span has lost. An earlier release answers Invalid.
struct OfferBlocks {
    MESSAGE(32, OfferBlocks)
    BlockServiceId service;
    std::vector<OfferedBlock> blocks;
    std::vector<BlockServiceId> silent; // disks that the registry does not hear from
    FIELDS(service, blocks, silent)
    struct Reply {
        std::vector<Adoption> wanted;
        std::vector<BlockId> later; // a span has the same bytes, and may yet turn out to have lost them
        FIELDS(wanted, later)
    };
};
// Carries out what OfferBlocks has answered, and passes over places that have changed since. Only servers may send it.
struct AdoptBlocks {
    MESSAGE(115, AdoptBlocks)
    SINCE(6)
    BlockServiceId service;
    std::vector<Adoption> adoptions;
    FIELDS(service, adoptions)
    struct Reply {
        std::vector<BlockId> adopted;
        FIELDS(adopted)
    };
};

} // namespace skua::shard
