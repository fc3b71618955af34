// Quotas, space that clients have claimed, and space that waits to be freed. Parts of shard::Request (messages.h).
#pragma once

#include "core/base/message.h"
#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua::shard {

// --- quotas (shard/space/quotas.h) ---------------------------------------------------------------------------

struct Amount {
    u64 bytes = 0, inodes = 0;
    FIELDS(bytes, inodes)
};
struct Quota {
    Amount limit; // 0: unlimited
    Amount used;
    FIELDS(limit, used)
};
// OverQuota: the quota has no room for `more`. What does not grow is always allowed.
inline Result<> checkQuota(const Quota& quota, const Amount& more) {
    const auto over = [](u64 limit, u64 used, u64 added) { return limit != 0 && added > limit - std::min(limit, used); };
    if (over(quota.limit.bytes, quota.used.bytes, more.bytes))
        return Error(Code::OverQuota, "remove files, or raise the limit with `skua policy set DIR quota=SIZE`");
    if (over(quota.limit.inodes, quota.used.inodes, more.inodes))
        return Error(Code::OverQuota, "remove files, or raise the limit with `skua policy set DIR quota_entries=NUMBER`");
    return Ok{};
}
// Of a rename or a link, by the roots of the two quotas.
inline Result<> checkSameQuota(InodeId from, InodeId to) {
    if (from == to) return Ok{};
    return Error(Code::CrossDevice, "the two directories have different quotas; copy the files instead");
}

// Asked of the root's shard. Other shards report their usage within a second.
struct GetQuota {
    MESSAGE(28, GetQuota)
    SINCE(5)
    InodeId root;
    FIELDS(root)
    using Reply = Quota;
};
// From a shard's leader to the root's shard. `used` in the reply is that of all other shards.
struct ReportQuota {
    MESSAGE(98, ReportQuota)
    SINCE(5)
    InodeId root;
    ShardId from;
    Amount used;
    u64 version = 0; // an older report changes nothing
    FIELDS(root, from, used, version)
    using Reply = Quota;
};
// Existing files count towards this quota from now on (0: towards none).
struct JoinQuota {
    MESSAGE(99, JoinQuota)
    SINCE(5)
    InodeId root;
    std::vector<InodeId> inodes; // at most 4096; directories and inodes that are gone are skipped
    FIELDS(root, inodes)
    using Reply = Done;
};

// --- claims: the space that fallocate() has promised; the shard of the root directory keeps all of them ---

inline constexpr u64 kClaimLives = 30 * kSecond;
// Sets and renews the client's claim. NoSpace: it grows, and all claims together would exceed `free`.
struct ClaimSpace {
    MESSAGE(100, ClaimSpace)
    SINCE(5)
    u64 bytes = 0, free = 0; // both without redundancy
    FIELDS(bytes, free)
    using Reply = Done;
};
struct GetClaims {
    MESSAGE(29, GetClaims)
    SINCE(5)
    ClientId but;
    FIELDS(but)
    struct Reply {
        u64 bytes = 0; // of all other clients
        FIELDS(bytes)
    };
};

// --- space that waits to be freed (shard/space/reclaim.h) ----------------------------------------------------

struct GetWaiting {
    MESSAGE(30, GetWaiting)
    SINCE(5)
    FIELDS()
    struct Reply {
        u64 replaced_bytes = 0;        // of blocks that edits and repairs have replaced, with redundancy
        u64 replaced_for_ns = 0;       // until the last of them is freed
        std::optional<u64> past_in_ns; // until the next past version is freed
        FIELDS(replaced_bytes, replaced_for_ns, past_in_ns)
    };
};
// The leader's own: space is short, so these expiry rows are due now.
struct FreeSooner {
    MESSAGE(114, FreeSooner)
    SINCE(5)
    std::vector<Bytes> keys; // encoded ExpiryKey
    FIELDS(keys)
    using Reply = Done;
};

} // namespace skua::shard
