// ExtentFile: keeps a LogExtent beside the log's folder, which may be what is missing. It has two lines of numbers with 16 hex
// digits each, and is overwritten in place, so that a full disk does not refuse it:
//
//   LOG NEWEST SUM
//   LOG NEWEST OLDEST DURABLE SUM
//
// Releases up to 70bac67 read and write only the first line. They change NEWEST before they change the log, so the second line
// counts only if both lines name the same segment.
//
// Blocks. Thread-safety: one call at a time.
#pragma once

#include <string>
#include <utility>
#include "core/base/result.h"
#include "raft/log/segment_recovery.h"

namespace skua::raft {

class ExtentFile {
public:
    ExtentFile(std::string path, u64 log) : path_(std::move(path)), log_(log) {}
    ExtentFile(const ExtentFile&) = delete;
    ExtentFile& operator=(const ExtentFile&) = delete;
    ~ExtentFile();
    // A line that is missing, damaged or of another log says nothing: its numbers are 0.
    LogExtent read() const;
    Result<> write(const LogExtent& extent); // Makes the file if necessary; durable when it returns.
    // Writes to the file that write() has opened, so never into another folder that has taken this one's place. Without `sync`, a
    // power cut can bring an earlier extent back.
    Result<> update(const LogExtent& extent, bool sync) const;

private:
    std::string path_;
    u64 log_;
    int fd_ = -1;
};

} // namespace skua::raft
