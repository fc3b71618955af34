// Reads a log of RocksDB (a write-ahead log, or a MANIFEST) without RocksDB, which in every recovery mode takes some kinds of
// damage for the end of the log and drops the rest without a word.
//
//   a log is blocks of 32 KiB; a record does not cross them, and a long one is cut into several:
//   u32 CRC-32C of type and data, masked | u16 length | u8 type: 1 whole, 2 first, 3 middle, 4 last part | data
//
// A crash leaves a record that ends early or has zeros where pages were not written, and nothing behind it if every record was
// synced before the next one began. Anything else is damage.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include "core/base/result.h"

namespace skua::store {

struct RocksdbLog {
    std::optional<u64> wrong_at; // the first byte of the first record that is not as it was written
    bool cut_off = false;        // that record looks like a write that a crash interrupted
    bool more = false;           // whole records follow it
};

// Visits every record that is whole, also those behind the wrong one. Io: the file cannot be read.
Result<RocksdbLog> readRocksdbLog(const std::string& path, const std::function<void(std::string_view record)>& visit);

// For max_manifest_file_size. RocksDB cannot open a MANIFEST whose last record a power cut has torn. With this limit it never
// appends to the one in use: it writes and syncs a new one for each change, switches CURRENT to it, and removes the old one.
inline constexpr u64 kManifestBytes = 1;

// Whether the files in `dir` may be given to RocksDB. It would make a new database in place of one that lost its CURRENT file,
// and take an older state for the newest where the end of the MANIFEST is damaged; then it removes the files that seem unused.
// `must_exist`: there was a database before. Corrupt: what is missing or damaged, as a sentence.
Result<> checkRocksdbFiles(const std::string& dir, bool must_exist = false);

} // namespace skua::store
