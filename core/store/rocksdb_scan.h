// RocksdbScan: scans rows, and tells every read error.
//
// RocksDB 7.8 (Debian 12) forgets an error that it meets where a scan goes on from one file of a level to the next: the rest of
// that level is missing then, and the status is fine (mended in 8.7, facebook/rocksdb#11786). A seek tells it. So no scan
// goes on into a file: it seeks its first key.
//
// It also forgets an error that it meets on rows under a range tombstone. A scan of cached rows would often meet one, so such a
// scan counts the misses of the cache itself.
//
// It also jumps over long runs of erased rows that an earlier scan has found (erased_ranges.h). For that, it must hear of every
// row that is written.
//
// Thread-safety: one thread at a time; RocksDB may flush and compact meanwhile.
#pragma once

#include <rocksdb/db.h>
#include <memory>
#include <mutex>
#include <string>
#include <vector>
#include "core/store/erased_ranges.h"
#include "core/store/kv.h"

namespace skua::store {

class RocksdbScan {
public:
    explicit RocksdbScan(rocksdb::DB& db) : db_(db) {}
    // Returns one for another thread. They share the list of files, which is costly to make for a large database.
    RocksdbScan forAnotherThread() const;
    // For Options::statistics of a database that is scanned with kBlockCacheTier.
    static std::shared_ptr<rocksdb::Statistics> missCounter();
    // As Reader::scan(). Incomplete: `options` allow no disk reads, and the rows are not in the cache.
    rocksdb::Status scan(rocksdb::ReadOptions options, std::string_view from, std::string_view to, const Visit& visit);
    void wrote(std::string_view key) {
        writes_++;
        erased_.wrote(key);
    }

private:
    rocksdb::Status walk(rocksdb::ReadOptions options, std::string_view from, std::string_view to, const Visit& visit);
    void lookAtFiles();

    // First keys of files that a scan could go on into from the one before, ascending; and of which state of the files.
    struct Files {
        std::shared_ptr<const std::vector<std::string>> starts; // a scan within a scan may find others
        u64 state = 0;
    };
    struct Newest {
        std::mutex lock;
        Files files;
    };

    rocksdb::DB& db_;
    Files files_;
    std::shared_ptr<Newest> newest_ = std::make_shared<Newest>(); // of all threads
    ErasedRanges erased_;                                         // of the rows as they are now, so not for snapshots
    u64 writes_ = 0;
};

} // namespace skua::store
