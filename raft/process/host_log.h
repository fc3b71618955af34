// HostLog: the log of a metadata server while it runs. It replays the segments into the Server, repairs them when an
// administrator has asked for that, appends, and drops the segments whose entries are in flushed rows.
//
// It belongs to the ring's thread. Everything that the constructor gets outlives it.
#pragma once

#include <functional>
#include <memory>
#include "raft/host/log_cut.h"
#include "raft/log/log_rest.h"
#include "raft/log/segment_log.h"
#include "raft/process/data_dir.h"
#include "raft/process/host_rows.h"

namespace skua::raft {

class HostLog {
public:
    HostLog(Ring& ring, Offload& offload, DataDir& dir, HostRows& rows, Server& server)
        : ring_(ring), offload_(offload), dir_(dir), rows_(rows), server_(server) {}

    // Visits every record, and blocks meanwhile. `idle_segment_bytes` is as in SegmentLogOptions.
    Result<> open(u64 idle_segment_bytes, const std::function<void(const Record&)>& visit);
    const SegmentLog& segments() const { return *log_; }
    bool wasWritten() const { return wasWritten_; } // The rows had entries when it was opened.
    // The log may lack its last entries, and no entry that says so is durable yet.
    bool mended() const { return mended_; }
    // Ends a repair once those entries are durable. Only then are the numbers of what was lost given to nobody else.
    void finishMending();

    // Calls `durable` when the records are. If they cannot be written, the process ends.
    Task<> append(std::vector<RecordToWrite> records, std::function<void()> durable);
    Task<> tick();
    // Takes the next step towards dropping old segments (log_cut.h). The next call is due after cutPauseNs().
    Task<> cut();
    u64 cutPauseNs() const { return cut_.idle() ? toNextMultiple(ring_.now(), kSecond) : kCutAskNs; }

private:
    SegmentLogOptions optionsWith(std::function<std::string(GroupId)> state) const;
    Result<> mend();
    Task<Result<>> writeRest(SegmentLog& log, LogRest& rest);

    Ring& ring_;
    Offload& offload_;
    DataDir& dir_;
    HostRows& rows_;
    Server& server_;
    std::unique_ptr<SegmentLog> log_;
    bool wasWritten_ = false, mended_ = false;
    Monotonic lastAppend_;
    LogCut cut_{kSegmentBytes};
    std::size_t flushedGroups_ = 0; // So many groups have flushed rows.
};

} // namespace skua::raft
