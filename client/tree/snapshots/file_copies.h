// FileCopies: gives one inode of a target the bytes and attributes of one inode in a snapshot. Holes stay holes.
//
// Many calls may run at once; large files wait for each other, so that memory is bounded. The object outlives its tasks.
#pragma once

#include "client/data/ranges.h"
#include "client/tree/snapshots/snapshots.h"
#include "client/tree/walk.h"

namespace skua::client {

// Spreads bytes over time.
class RateLimit {
public:
    RateLimit(Clock& clock, u64 bytes_per_s) : clock_(clock), bytesPerSecond_(bytes_per_s) {}
    Task<> take(u64 bytes);

private:
    Clock& clock_;
    const u64 bytesPerSecond_; // 0: there is no limit
    Monotonic paidUntil_;
};

// In all calls, `from` is an entry of the snapshot and `to` one of the target. Both have attributes.
class FileCopies {
public:
    FileCopies(Client& source, Client& target, u64 bytes_per_s, Tally& tally)
        : source_(source), target_(target), limit_(source.clock, bytes_per_s), tally_(tally) {}

    // Under the name of `from`. A directory is empty and private until copyTraits().
    Task<Result<Attributes>> create(InodeId dir, shard::DirEntry from);
    // These two use the policy of `dir`.
    Task<Result<Attributes>> replaceBytes(InodeId dir, Attributes from, InodeId to);
    Task<Result<Attributes>> copyRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges);
    // Mode, owner, times and extended attributes, as far as they differ.
    Task<Result<>> copyTraits(shard::DirEntry from, shard::DirEntry to);
    Task<Result<bool>> sameTraits(shard::DirEntry from, shard::DirEntry to);
    Task<Result<bool>> sameBytes(Attributes from, InodeId to);

private:
    class Turn;
    class LimitedSource;
    Task<Turn> turnFor(u64 size);
    Task<Result<Attributes>> createFile(InodeId dir, shard::DirEntry from);

    FileSystem source_, target_;
    RateLimit limit_;
    Tally& tally_;
    Semaphore large_{4}, medium_{32};
};

} // namespace skua::client
