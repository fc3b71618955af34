// What RocksDB does not tell about the log of an index: whether rows in it were lost, and those that are whole behind the damage.
//
// Every batch of the index is synced before the next one begins, and batches are numbered without gaps. So a crash can only cut
// off the last one, which nobody was promised; a gap in the numbers, or a wrong record of full length, is damage.
#pragma once

#include <map>
#include <optional>
#include <string>
#include "core/base/result.h"

namespace skua::blocks {

// By table (0: default, 1: small), then key; none: erased.
using LoggedRows = std::map<std::string, std::optional<std::string>>[2];

bool hasLog(const std::string& dir);

// Looks at DIR's logs numbered `first` and above. Empty: nothing is lost. Else where the damage is, for a sentence.
// With `rows`: the newest version of each row that is whole in them.
Result<std::string> findLostRows(const std::string& dir, u64 first, LoggedRows* rows = nullptr);

} // namespace skua::blocks
