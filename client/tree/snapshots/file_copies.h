// FileCopies: gives one inode of a target the bytes and attributes of one inode in a snapshot. Holes stay holes.
//
// Many calls may run at once; large files wait for each other, so that memory is bounded. The object outlives its tasks.
#pragma once

#include "client/data/ranges.h"
#include "client/tree/snapshots/copy_progress.h"
#include "client/tree/snapshots/paired_pages.h"
#include "client/tree/snapshots/snapshots.h"
#include "client/tree/walk.h"

namespace skua::client {

// Tests make these smaller.
struct SyncSizes {
    u32 names = kEntriesAtOnce; // of a directory, at once
    std::optional<u64> edit{};  // bytes of one edit of the target; none: whole spans
    u64 large_file = 1u << 30;  // With more bytes to copy, a file goes on after an interruption.
};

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
    FileCopies(Client& source, Client& target, u64 bytes_per_s, std::optional<u64> edit_bytes, Tally& tally)
        : source_(source), target_(target), limit_(source.clock, bytes_per_s), editBytes_(edit_bytes), tally_(tally) {}

    // Under the name of `from`. A directory is empty and private until copyTraits().
    Task<Result<Attributes>> create(InodeId dir, shard::DirEntry from);
    Task<Result<Attributes>> createEmpty(InodeId dir, shard::DirEntry from);
    // These three use the policy of `dir`.
    Task<Result<Attributes>> replaceBytes(InodeId dir, Attributes from, InodeId to);
    Task<Result<Attributes>> copyRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges);
    // Copies what `progress` lacks of these ranges, or of all bytes. The copy does not get the modification time.
    Task<Result<Attributes>> copyLarge(InodeId dir, Attributes from, Attributes to, std::optional<Ranges> ranges,
                                       CopyProgress& progress);
    // Mode, owner, times and extended attributes, as far as they differ.
    Task<Result<>> copyTraits(shard::DirEntry from, shard::DirEntry to);
    Task<Result<bool>> sameTraits(shard::DirEntry from, shard::DirEntry to);
    Task<Result<bool>> sameBytes(Attributes from, InodeId to);

private:
    class Turn;
    class Commits;
    class LimitedSource;
    Task<Turn> turnFor(u64 size);
    Task<Result<Attributes>> put(InodeId dir, shard::DirEntry from, Source& bytes);
    Task<Result<Attributes>> createFile(InodeId dir, shard::DirEntry from);
    Task<Result<Attributes>> replace(InodeId dir, InodeId to, Source& bytes, std::optional<Wall> mtime);
    Task<Result<Attributes>> editRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges, CopyProgress* progress);
    Task<Result<>> readRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges, Commits& commits);

    FileSystem source_, target_;
    RateLimit limit_;
    const std::optional<u64> editBytes_;
    Tally& tally_;
    Semaphore large_{4}, medium_{32};
};

} // namespace skua::client
