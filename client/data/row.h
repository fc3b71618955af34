// A row: the same range of bytes of several blocks of one span. The unit of reading, hedging and decoding.
//
//   Row row{span record, read key, from, to, want};       CO_TRY(RowCells got, co_await fetchRow(client, row));
//
// Because the code works position by position, any `data` of the row's cells give all of them. The blocks that
// will arrive first are asked (block_choice.h); others stand in for those that are missing, wrong or late. Readers use
// verified_row.h.
#pragma once

#include <functional>
#include <vector>
#include "client/client.h"

namespace skua::client {

struct Row {
    SpanRecord span; // not a hole
    ReadKey key{};
    u32 from = 0, to = 0;             // of every block: whole pages, at most kMaxPiece apart, within the blocks
    u64 want = 0;                     // bit i: data block i
    u64 first = 0;                    // the blocks to begin with, from blocksFor(); 0: fetchRow() chooses
    Monotonic until{~0ull};           // from then on, servers that have failed are not waited for
    std::function<bool()> unwanted{}; // may be empty; once it is true, no further request is sent
};
struct RowCells {
    std::vector<Buffer> cells;     // by block; those wanted are there, every page checked or decoded from checked ones
    u64 missing = 0;               // blocks that their services say they do not have: perhaps they moved
    u64 computed = 0, sources = 0; // the wanted blocks that were not read, and those from which they were computed
};

// The blocks from which this row, and the next ones up to `bytes` of each block, are best read now; 0: there are too few.
u64 blocksFor(Client& client, const Row& row, u64 bytes);

// Errors: Unavailable (services are away; worth repeating), NotFound (too few are where the span says; fetch
// it again), Corrupt (too few good ones are left, or this machine miscomputes), Expired (the row is unwanted).
Task<Result<RowCells>> fetchRow(Client& client, Row row);

// The span cannot be read without services that are `gone`: Services::away or Services::lost.
bool tooFewLeft(Client& client, const SpanRecord& span, bool (Services::*gone)(BlockServiceId));

} // namespace skua::client
