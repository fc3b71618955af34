// RoomWatch: looks at the room on a metadata process's disk, and tells its Server (Server::setLow) when there is little.
//
//   free room     ├── below `least`: low. It leads only what nobody else can, and takes only what frees space
//                 └── none: log and rows wait; the reserve, a file a little larger than a segment, is given up so that rows can
//                 be
//                     flushed, and segments dropped and used again. It is laid aside again when there is room.
//
// It looks at the folder too. Where that was removed or replaced while the process runs, everything it writes is gone when it
// ends. So it says so (Server::setTrouble) and counts as low: the others lead, and no change is taken that most members would
// lose. It does not end by itself: of a group without other members its open files are the last copy, which can still be read.
//
// `least` is a twentieth of the file system, at least two segments and at most 1 GiB. Low ends a quarter above it.
// Belongs to the ring's thread.
#pragma once

#include <string>
#include "core/async/offload.h"
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/store/kv_rocksdb.h"
#include "raft/host/server.h"
#include "raft/log/segment_log.h"
#include "raft/process/data_dir.h"

namespace skua::raft {

inline constexpr u64 kIdleSegmentBytes = 4u << 20;

// Before rows and log are opened: the reserve goes if they would not fit. Without room even for the rows it waits, and
// says so. Blocking; before signals are caught.
void waitForRoomToStart(const DataDir& folder);

class RoomWatch {
public:
    // `folder` outlives this. `frugal`: the server is one of several on its disk, as in a local cluster.
    RoomWatch(Ring& ring, Offload& offload, const DataDir& folder, std::string name, bool frugal)
        : ring_(ring), offload_(offload), folder_(folder), name_(std::move(name)), frugal_(frugal) {}

    // Less than four times `least` is free: a fifth of the file system, or 4 GiB.
    bool tight() const;
    // They give way when the disk is tight. `rows` and this object outlive them.
    MakeBacklogFile backlogFiles(const store::KvRocksdb& rows) const;
    // While this holds, the server makes no reserve, and its log begins with small segments.
    bool sparesDisk() const;
    bool folderLost() const { return !lost_.empty(); }
    // For ever; `changed` is pulsed when it has become low or has not been so any more.
    Task<> watch(Server& server, const SegmentLog& log, store::KvRocksdb& rows, Event& changed);

private:
    bool lookAtFolder(Server& server); // false: it is lost

    Ring& ring_;
    Offload& offload_;
    const DataDir& folder_;
    const std::string name_;
    std::string lost_; // why, as it was said last
    const bool frugal_;
    Monotonic said_;
};

} // namespace skua::raft
