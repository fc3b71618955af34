// ErasedRanges: ranges of keys that are known to have no rows. Pure.
//
// RocksDB keeps a tombstone for each erased row until a compaction removes it, and a scan steps over them one by one. A queue
// that is read from its start would therefore get slower with every row that it has ever had. Scans note the long gaps that they
// find here, and later scans jump over them.
//
// It keeps at most kMost ranges. Forgetting one costs only time.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace skua::store {

class ErasedRanges {
public:
    static constexpr std::size_t kMost = 16'384;

    // No row has a key in [from, to).
    void add(std::string_view from, std::string_view to);
    // A row gets this key.
    void wrote(std::string_view key);
    // The first key from `key` on that may have a row. The view holds until the next change.
    std::string_view skip(std::string_view key);
    std::size_t size() const { return ranges_.size(); }

private:
    struct Range {
        std::string to;
        bool used = false; // by a scan, since room was last made
    };
    using Ranges = std::map<std::string, Range, std::less<>>; // by their first key; they do not overlap
    Ranges::iterator find(std::string_view key);
    void makeRoom();

    Ranges ranges_;
};

} // namespace skua::store
