#include "client/tree/listings_ahead.h"

#include <algorithm>
#include "client/tree/walker.h"

namespace skua::client {

ListingsAhead::ListingsAhead(InodeRequests& inodes, InodeId top, u32 depth_most) : inodes_(inodes), depthMost_(depth_most) {
    add(order_.end(), top, 0);
}

void ListingsAhead::add(Order::iterator before, InodeId dir, u32 depth) {
    if (dir.isDirectory() && depth < depthMost_) order_.emplace(before, DirectoryPages(inodes_, dir, Detail::kAttributes), depth);
}

// The walk waits for the first one, so that begins even if all turns are taken.
void ListingsAhead::readAhead() {
    auto at = order_.begin();
    for (std::size_t n = 0; n < kWindow && at != order_.end() && (n == 0 || reading_ < kAtOnce); n++, ++at)
        if (!std::exchange(at->begun, true)) tasks_.spawn(readFirstPage(at));
}

Task<> ListingsAhead::readFirstPage(Order::iterator at) {
    reading_++;
    auto page = co_await at->pages.next(kFirstPage);
    reading_--;
    if (at->skipped) {
        skipped_.erase(at);
    } else {
        at->outcome = page ? checkDepth(at->depth) : page.error();
        if (at->outcome) at->entries = std::move(*page);
        if (at->outcome && at->pages.ended()) completed(at);
        at->read.set();
    }
    readAhead();
}

void ListingsAhead::completed(Order::iterator at) {
    std::erase_if(at->entries, [](const shard::DirEntry& entry) { return !entry.attributes; }); // They have vanished.
    std::ranges::sort(at->entries, {}, &shard::DirEntry::name);
    const auto behind = std::next(at);
    for (const shard::DirEntry& entry : at->entries) add(behind, entry.inode, at->depth + 1);
}

Task<Result<std::vector<shard::DirEntry>>> ListingsAhead::take() {
    CHECK(!order_.empty());
    readAhead();
    const auto at = order_.begin();
    auto arrived = at->read.wait();
    (void)co_await arrived;
    if (at->outcome && !at->pages.ended()) {
        at->outcome = co_await at->pages.rest(at->entries);
        if (at->outcome) completed(at);
    }
    Result<std::vector<shard::DirEntry>> entries = std::move(at->entries);
    if (!at->outcome) entries = at->outcome.error();
    order_.pop_front();
    co_return entries;
}

void ListingsAhead::skip() {
    CHECK(!order_.empty());
    const u32 depth = order_.front().depth;
    do {
        Listing& next = order_.front();
        next.skipped = true;
        if (next.begun && !next.read.isSet()) skipped_.splice(skipped_.end(), order_, order_.begin());
        else order_.pop_front();
    } while (!order_.empty() && order_.front().depth > depth);
}

Task<> ListingsAhead::stopped() {
    while (!order_.empty()) skip();
    return tasks_.all();
}

} // namespace skua::client
