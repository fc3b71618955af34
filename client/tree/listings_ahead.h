// ListingsAhead: lists the directories of a tree in parallel, for a walk that takes them in the order of their names.
//
// It keeps the directories that the walk will reach in a list, in that order, and reads the first page of the next kWindow of
// them. When a directory is read completely, its subdirectories enter the list behind it. So memory grows with the depth of the
// tree and with the directories that the walk is in, but not with the tree.
//
// The walk calls take() or skip() for each directory that it meets. It awaits stopped() before it destroys this object.
#pragma once

#include <list>
#include "client/meta/directory_pages.h"

namespace skua::client {

class ListingsAhead {
public:
    // The top has depth 0. Directories of `depth_most` are not listed, and the walk calls nothing for them.
    ListingsAhead(InodeRequests& inodes, InodeId top, u32 depth_most);

    // The entries of the next directory, sorted by name. All have attributes.
    Task<Result<std::vector<shard::DirEntry>>> take();
    // Leaves out the next directory, with all below it.
    void skip();
    Task<> stopped();

private:
    static constexpr std::size_t kWindow = 64, kAtOnce = 32;
    static constexpr u32 kFirstPage = 512;

    struct Listing {
        Listing(const DirectoryPages& of, u32 at_depth) : pages(of), depth(at_depth) {}
        DirectoryPages pages;
        const u32 depth;
        bool begun = false, skipped = false;
        Event read; // is set when the first page has arrived
        Result<> outcome = Ok{};
        std::vector<shard::DirEntry> entries;
    };
    using Order = std::list<Listing>;

    void add(Order::iterator before, InodeId dir, u32 depth);
    void readAhead();
    Task<> readFirstPage(Order::iterator at);
    void completed(Order::iterator at);

    InodeRequests& inodes_;
    const u32 depthMost_;
    Order order_, skipped_; // A skipped listing stays until its reply has arrived.
    std::size_t reading_ = 0;
    TaskGroup tasks_;
};

} // namespace skua::client
