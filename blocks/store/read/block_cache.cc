#include "blocks/store/read/block_cache.h"

namespace skua::blocks {

namespace {

constexpr u64 kBookkeepingBytes = 448; // of one extent

bool takesPiece(u32 size) { return size > kMaxPiece / 2; }

u64 costOf(const Extent& extent) {
    const u32 size = extent.to - extent.from;
    return kBookkeepingBytes + (takesPiece(size) ? kMaxPiece : size);
}

u64 smallCostOf(const Extent& extent) { return takesPiece(extent.to - extent.from) ? 0 : costOf(extent); }

} // namespace

std::vector<ExtentPtr> BlockCache::find(const BlockId& id, u32 from, u32 to) const {
    std::vector<ExtentPtr> found;
    for (auto it = entries_.upper_bound({id, from}); it != entries_.end() && it->first.first == id; ++it) {
        const ExtentPtr& extent = *it->second.place;
        if (extent->from >= to) break;
        found.push_back(extent);
        if (extent->to >= to) break; // Looking at the next one would cost three misses of the processor's cache.
    }
    return found;
}

void BlockCache::add(const ExtentPtr& extent) {
    CHECK(extent->from < extent->to && extent->to - extent->from <= kMaxPiece);
    for (const ExtentPtr& old : find(extent->id, extent->from, extent->to)) remove(*old);
    const auto place = probation_.extents.insert(probation_.extents.end(), extent);
    entries_.emplace(Key{extent->id, extent->to}, Entry{&probation_, place});
    probation_.bytes += costOf(*extent);
    smallBytes_ += smallCostOf(*extent);
    while (bytes() > limit_) remove(*probation_.extents.front());
}

Buffer BlockCache::allocate(u32 size) {
    if (takesPiece(size)) return pieces_.take().slice(0, size);
    pieces_.shrinkTo(limit_ - smallBytes_);
    return Buffer::allocate(size);
}

void BlockCache::touch(const Extent& extent, bool again) {
    const auto it = entryOf(extent);
    if (it == entries_.end()) return;
    moveToEnd(it->second, again ? popular_ : *it->second.queue);
    while (popular_.bytes > limit_ / 3 * 2) moveToEnd(entryOf(*popular_.extents.front())->second, probation_);
}

void BlockCache::remove(const Extent& extent) {
    const auto it = entryOf(extent);
    if (it == entries_.end()) return;
    const auto [queue, place] = it->second;
    queue->bytes -= costOf(extent);
    smallBytes_ -= smallCostOf(extent);
    entries_.erase(it);
    queue->extents.erase(place); // this may destroy the extent
}

void BlockCache::forget(const BlockId& id) {
    for (const ExtentPtr& extent : find(id, 0, ~u32{0})) remove(*extent);
}

// The end, if the extent has left the cache. Another one may have taken its key.
BlockCache::Entries::iterator BlockCache::entryOf(const Extent& extent) {
    const auto it = entries_.find({extent.id, extent.to});
    return it != entries_.end() && it->second.place->get() == &extent ? it : entries_.end();
}

void BlockCache::moveToEnd(Entry& entry, Queue& queue) {
    const u64 cost = costOf(**entry.place);
    entry.queue->bytes -= cost;
    queue.bytes += cost;
    queue.extents.splice(queue.extents.end(), entry.queue->extents, entry.place);
    entry.queue = &queue;
}

} // namespace skua::blocks
