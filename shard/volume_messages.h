// Volumes, and what keys with limits need (shard/access/guard.h). Parts of shard::Request (messages.h).
#pragma once

#include <sys/stat.h>
#include "core/base/message.h"
#include "core/net/security/rights.h"
#include "shard/message_parts.h"

namespace skua::shard {

// For the owner of a reservation. Expired: it is not the sender's, or it has ended.
struct GetWriteKey {
    MESSAGE(50, GetWriteKey)
    SINCE(9)
    ReservationId reservation;
    FIELDS(reservation)
    struct Reply {
        Mac write_key{}; // block servers demand it
        OwnRange range;  // for Spans
        FIELDS(write_key, range)
    };
};

struct VolumeTotals {
    InodeId volume; // none: the root volume
    TotalsRow totals;
    FIELDS(volume, totals)
};
inline constexpr u32 kVolumesAtOnce = 4096;
// What this shard has of each volume but the root volume, in the order of their ids.
struct GetVolumes {
    MESSAGE(51, GetVolumes)
    SINCE(9)
    InodeId after;
    u32 limit = kVolumesAtOnce;
    FIELDS(after, limit)
    struct Reply {
        std::vector<VolumeTotals> volumes;
        bool end = false;
        FIELDS(volumes, end)
    };
};

struct VolumePast {
    InodeId volume; // none: the root volume
    u64 bytes = 0;
    FIELDS(volume, bytes)
};
// From a shard's leader to that of the root's shard, while the disks are nearly full (shard/space/volume_ranks.h).
struct RankVolumes {
    MESSAGE(52, RankVolumes)
    SINCE(9)
    ShardId from;
    std::vector<VolumePast> pasts; // its largest ones
    bool took = false;             // it has ended the retention of some versions in its last round
    FIELDS(from, pasts, took)
    struct Reply {
        std::vector<VolumePast> pasts; // of all shards, the largest first
        bool took = false;             // any shard did
        bool complete = false;         // all shards have reported
        FIELDS(pasts, took, complete)
    };
};

// Of a rename or a link.
inline Result<> checkSameVolume(InodeId from, InodeId to) {
    if (from == to) return Ok{};
    return Error(Code::CrossDevice, "the two directories are in different volumes; copy the files instead");
}

// --- squashing: servers enforce this, and clients do the same to what they keep or decide themselves ----------------

inline constexpr u32 kSetId = S_ISUID | S_ISGID;
inline constexpr std::string_view kCapabilities = "security.capability";

// `mode` has the type. On a directory, the set-id bits give no privileges.
inline Result<> checkUnprivileged(const net::Limits& limits, u32 mode) {
    if (!limits.squash || S_ISDIR(mode)) return Ok{};
    if (S_ISCHR(mode) || S_ISBLK(mode)) return limits.refusal("is squashed, so it cannot make devices");
    if (mode & kSetId) return limits.refusal("is squashed, so it cannot set the set-user-id or set-group-id bit of a file");
    return Ok{};
}
inline Result<> checkUnprivileged(const net::Limits& limits, const Xattr& xattr) {
    if (!limits.squash || xattr.name != kCapabilities) return Ok{};
    return limits.refusal("is squashed, so it cannot give a file capabilities");
}

// Replaces the owner in a request to a shard or to the coordinator, and refuses one that would give privileges.
template <class Op>
Result<> squash(const net::Limits& limits, Op& op) {
    if (!limits.squash) return Ok{};
    if constexpr (requires { op.uid.has_value(); }) { // it changes an inode
        if (op.uid) op.uid = limits.squash->uid;
        if (op.gid) op.gid = limits.squash->gid;
        if (op.mode && !op.inode.isDirectory()) TRY_OK(checkUnprivileged(limits, *op.mode & kSetId));
    } else if constexpr (requires { op.uid; }) { // it makes one
        op.uid = limits.squash->uid;
        op.gid = limits.squash->gid;
    }
    if constexpr (requires { op.device; }) TRY_OK(checkUnprivileged(limits, op.mode));
    if constexpr (requires { op.xattr; }) TRY_OK(checkUnprivileged(limits, op.xattr));
    if constexpr (requires { op.commit_mode; }) {
        TRY_OK(checkUnprivileged(limits, op.mode & kSetId));
        for (const Xattr& xattr : op.xattrs) TRY_OK(checkUnprivileged(limits, xattr));
    }
    return Ok{};
}

} // namespace skua::shard
