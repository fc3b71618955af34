// What a scan of all segments of a log tells, purely: which writes count, and whether what is missing was torn or damaged.
//
//   look through each segment, in pieces ─► where whole writes stand ─► which of them count ─► their records, in order
//
// Torn and corrupt are told apart (docs/internals/formats.md): let S be the highest `synced` that any whole write has. A bad
// write with a number up to S was durable: corruption. From the first bad write after S on, everything was never
// acknowledged: it is cut. A tear leaves bytes that can be read: where the next write would stand and the disk refuses to
// say, that is corruption too.
#pragma once

#include <map>
#include <set>
#include <utility>
#include "raft/log/segment_format.h"

namespace skua::raft {

// A segment's bytes, wherever they are.
struct SegmentBytes {
    u64 number = 0, size = 0;
    // So many from `at` on, valid until anything else is read. Fewer: there they end, or cannot be read.
    std::function<std::string_view(u64 at, std::size_t bytes)> read;

    SegmentBytes(u64 number, u64 size, decltype(read) read) : number(number), size(size), read(std::move(read)) {}
    SegmentBytes(u64 number, std::string_view in_memory)
        : SegmentBytes(number, in_memory.size(), [=](u64 at, std::size_t bytes) { return in_memory.substr(at, bytes); }) {}
};
struct Scan {
    u64 last_write = 0; // number of the last good write; the next one is one more
    u64 synced = 0;     // S
    bool corrupt = false;
    std::string trouble;            // in words, where corrupt
    std::map<GroupId, u64> running; // last running number of each group
    std::map<u64, u64> ends;        // segment -> behind its last whole write
    std::set<u64> used;             // segments with a write that counts
    std::set<u64> unwritten;        // the last ones, if they were laid out and never written to
};
// `segments` in order of their numbers. Visits the records of all good writes, in order; they do not outlive the visit.
// An empty log is a scan with nothing.
Scan scanLog(u64 log, const std::vector<SegmentBytes>& segments, const std::function<void(const Record&)>& visit);

} // namespace skua::raft
