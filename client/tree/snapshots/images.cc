#include "client/tree/snapshots/images.h"

#include "client/tree/snapshots/scratch_rows.h"

namespace skua::client {

namespace {

constexpr u64 kFlushEvery = 30 * kSecond;

struct OfInode {
    InodeId inode;
    FIELDS(inode)
};
using BySource = store::Table<'s', OfInode, Image>;
using ByTarget = store::Table<'t', OfInode, OfInode>;
using PartialCopies = store::Table<'p', OfInode, PartialCopy>; // by source

} // namespace

std::optional<Image> Images::find(InodeId source) const {
    std::optional<Image> image = BySource::get(kv_, {source});
    if (!image && sameVolume_) return Image{source, {}, {}, {}};
    return image && !image->target.none() ? image : std::nullopt;
}

InodeId Images::sourceOf(InodeId target) const {
    return ByTarget::get(kv_, {target}).value_or(OfInode{sameVolume_ ? target : InodeId{}}).inode;
}

void Images::put(InodeId source, const Image& image) {
    store::Transaction changes(kv_);
    if (const auto old = BySource::get(kv_, {source})) ByTarget::erase(changes, {old->target});
    if (image.target.none() && !sameVolume_) BySource::erase(changes, {source});
    else BySource::put(changes, {source}, image);
    if (!image.target.none()) ByTarget::put(changes, {image.target}, {source});
    if (PartialCopies::has(kv_, {source})) PartialCopies::erase(changes, {source});
    write(changes);
}

void Images::write(const store::Transaction& changes) {
    failed_ = !kv_.write(changes.writes()) || failed_;
    if (clock_.now().value > flushed_.value + kFlushEvery) (void)flush();
}

void Images::forget(InodeId source) { put(source, {}); }

std::optional<PartialCopy> Images::partialCopyOf(InodeId source) const { return PartialCopies::get(kv_, {source}); }

void Images::putPartialCopy(InodeId source, const PartialCopy& copy) {
    store::Transaction changes(kv_);
    PartialCopies::put(changes, {source}, copy);
    write(changes);
}

Result<> Images::flush() {
    flushed_ = clock_.now();
    failed_ = !kv_.flush() || kv_.failed() || failed_;
    if (failed_) return stateFolderFailed();
    return Ok{};
}

} // namespace skua::client
