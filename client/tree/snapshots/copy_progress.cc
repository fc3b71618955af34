#include "client/tree/snapshots/copy_progress.h"

#include <xxhash.h>

namespace skua::client {

namespace {

// A time in 1970, and never 0.
Wall markOf(const PartialCopy& row, Generation generation) {
    const std::string versions = wire::encode(row.source) + wire::encode(row.begun);
    return {1 + (XXH3_64bits_withSeed(versions.data(), versions.size(), generation.value) >> 10)};
}

} // namespace

bool CopyProgress::resume(const Attributes& copy) {
    const std::optional<PartialCopy> row = images_.partialCopyOf(source_);
    if (!row || row->source != row_.source || row->begun.content != copy.content) return false;
    if (copy.mtime != markOf(*row, copy.generation)) return false;
    if (copy.generation < row->since) return false; // The target was restored from a backup, or has lost log entries.
    row_ = *row;
    now_ = {copy.content, copy.generation};
    return true;
}

Result<> CopyProgress::begin(const Attributes& copy) {
    row_.begun = now_ = {copy.content, copy.generation};
    images_.putPartialCopy(source_, row_);
    return images_.flush();
}

void CopyProgress::prepare(Edit& edit) const {
    edit.over = {now_.content, now_.generation};
    edit.mtime = markOf(row_, Generation{now_.generation.value + 1});
}

void CopyProgress::reached(u64 offset, const Attributes& copy) {
    now_ = {copy.content, copy.generation};
    row_.done = offset;
    row_.since = copy.generation;
    images_.putPartialCopy(source_, row_);
}

} // namespace skua::client
