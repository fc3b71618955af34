// SortedRecords: sorts more records than fit into memory.
//
//   SortedRecords records;  records.add(...);  ...  while (const Record* record = records.next()) ...; TRY_OK(records.outcome());
//
// It keeps `in_memory` records. Beyond that, it writes sorted runs into a nameless file in $TMPDIR or /var/tmp, and merges them
// through buffers of the same total size. Its calls block on that file. After an error it drops records, and outcome() says why.
#pragma once

#include <cstdio>
#include <memory>
#include <vector>
#include "core/base/result.h"

namespace skua::admin {

struct Record {
    u64 id = 0, kind = 0, other = 0;
    i32 first = 0, second = 0;
    friend auto operator<=>(const Record&, const Record&) = default;
};

class SortedRecords {
public:
    static constexpr std::size_t kInMemory = 512u << 10; // 16 MiB

    explicit SortedRecords(std::size_t in_memory = kInMemory) : most_(in_memory) {}
    void add(const Record& record); // not after next()
    // In ascending order; null at the end. The record holds until the next call.
    const Record* next();
    const Result<>& outcome() const { return outcome_; }
    std::size_t inMemory() const;

private:
    struct Run {
        u64 at = 0, end = 0;         // in the file, counted in records
        std::vector<Record> records; // that were read, the next one last
    };
    void spill();
    void beginMerge();
    bool refill(Run& run);
    void fail(const char* what);

    std::size_t most_;
    std::vector<Record> records_;
    std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
    std::vector<Run> runs_;  // while merging: a heap of those that have records
    std::size_t perRun_ = 0; // 0: the merge has not begun
    Record current_;
    Result<> outcome_ = Ok{};
};

} // namespace skua::admin
