// Listings whose memory does not grow with the directory. Entries come in the order of their names' hashes, which is the same in
// every cluster.
#pragma once

#include <deque>
#include "client/meta/metadata.h"

namespace skua::client {

inline constexpr u32 kEntriesAtOnce = 2048;

// The entries have attributes and short extended attributes. `dir` may be an alias.
class DirectoryPages {
public:
    DirectoryPages(Metadata& metadata, InodeId dir, u32 at_once = kEntriesAtOnce)
        : metadata_(metadata), dir_(dir), atOnce_(at_once), ended_(dir.none()) {}

    bool ended() const { return ended_; }
    Task<Result<std::vector<shard::DirEntry>>> next();

private:
    Metadata& metadata_;
    const InodeId dir_; // none: it has no entries
    const u32 atOnce_;
    u64 cookie_ = 0;
    bool ended_;
};

// Two directories side by side. The caller may change the names that it has got; they do not come again.
class PairedPages {
public:
    // If both directories have a name, it is in the same page.
    struct Page {
        std::vector<shard::DirEntry> left, right;
    };
    PairedPages(DirectoryPages left, DirectoryPages right) : left_{left, {}}, right_{right, {}} {}

    bool ended() const { return left_.ended() && right_.ended(); }
    Task<Result<Page>> next();

private:
    struct Side {
        DirectoryPages pages;
        std::deque<shard::DirEntry> ahead;

        bool ended() const { return pages.ended() && ahead.empty(); }
        Task<Result<u64>> readAhead(); // returns the cookie up to which it has read all entries
        std::vector<shard::DirEntry> takeUpTo(u64 cookie);
    };
    Side left_, right_;
};

} // namespace skua::client
