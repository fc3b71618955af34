// DirectoryPages: lists a directory page by page, so that memory does not grow with it.
//
//   for (DirectoryPages pages(metadata.inodes, dir); !pages.ended();) {
//       CO_TRY(const auto entries, co_await pages.next());
//
// Entries come in the order of their names' hashes, which is the same in every cluster. The caller may change the names that it
// has got; they do not come again. A name that exists all the time comes exactly once. `dir` may be an alias.
#pragma once

#include "client/meta/inode_requests.h"

namespace skua::client {

inline constexpr u32 kEntriesAtOnce = 2048;

class DirectoryPages {
public:
    DirectoryPages(InodeRequests& inodes, InodeId dir, Detail detail = Detail::kNames, u32 at_once = kEntriesAtOnce)
        : inodes_(inodes), dir_(dir), detail_(detail), atOnce_(at_once), ended_(dir.none()) {}

    bool ended() const { return ended_; }
    // `most` makes this page shorter than the others.
    Task<Result<std::vector<shard::DirEntry>>> next(u32 most = ~0u);
    // Appends all entries that have not come yet.
    Task<Result<>> rest(std::vector<shard::DirEntry>& entries);

private:
    InodeRequests& inodes_;
    const InodeId dir_; // none: it has no entries
    const Detail detail_;
    const u32 atOnce_;
    u64 cookie_ = 0;
    bool ended_;
};

} // namespace skua::client
