// Small contents: files whose bytes the shard keeps itself, without blocks. Up to kMostInRow bytes are in the row that names the
// content (Inode, PastContentRow); more have a row of their own, so that a chmod does not write them anew.
#pragma once

#include "shard/context.h"

namespace skua::shard::small {

inline constexpr std::size_t kMostInRow = 4'096;

template <class Row>
bool is(const Row& row) {
    return row.inline_bytes || row.apart;
}
// None: it has spans instead. Corrupt: the row is not there.
template <class Row>
Result<std::optional<Bytes>> bytesOf(const store::Reader& rows, const Row& row) {
    if (!row.apart) return row.inline_bytes;
    auto found = SmallContents::get(rows, {row.content});
    if (!found) return Error(Code::Corrupt, "the bytes of content " + std::to_string(row.content.value) + " are missing");
    return std::optional<Bytes>(std::move(found->bytes));
}
// What `row` has from now on, as its content `row.content`; none: spans. `row` says what that content had before.
void set(Context&, Inode& row, const std::optional<Bytes>& bytes);
} // namespace skua::shard::small
