// readRow: a row (row.h) whose computed bytes are those that were written.
//
// If the parity of the span is known to be right, row.h has verified enough. Otherwise each computed block is computed once as a
// whole, and compared with its sum. The row's pages must then have the sums of that block's pages. If they do not, other parity
// blocks are tried.
#pragma once

#include "client/data/row.h"

namespace skua::client {

// The errors are those of fetchRow(). If the parity is wrong, the error is Unavailable while the data blocks may come back, and
// else Corrupt.
Task<Result<RowCells>> readRow(Client& client, Row row);

} // namespace skua::client
