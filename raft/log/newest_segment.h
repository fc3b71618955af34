// NewestSegment: names the last segment of a log that anything was written to, durably before the first write is. Without that
// segment the log would look as if it ended one earlier, torn. The file stands beside the log's folder, which may be what is
// missing: `LOG SEGMENT SUM`, three numbers of 16 hex digits, overwritten in place (a full disk refuses nothing then).
//
// Blocks. Thread-safety: a value.
#pragma once

#include <string>
#include "core/base/result.h"

namespace skua::raft {

class NewestSegment {
public:
    NewestSegment(std::string path, u64 log);
    // 0: it was not named (by an older build, in another log's time), or the name cannot be read; that says nothing.
    u64 number() const { return number_; }
    Result<> name(u64 segment);

private:
    std::string path_;
    u64 log_, number_ = 0;
};

} // namespace skua::raft
