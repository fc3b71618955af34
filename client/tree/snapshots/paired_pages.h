// PairedPages: lists two directories side by side, page by page.
#pragma once

#include <deque>
#include "client/meta/directory_pages.h"

namespace skua::client {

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
