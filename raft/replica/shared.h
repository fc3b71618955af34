// Shared: what the replicas of one process have in common. Each part keeps its own state; this only holds them together.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>
#include "core/base/random.h"
#include "raft/consensus/backlog.h"
#include "raft/log/log_writes.h"
#include "raft/rows/rows_receiver.h"
#include "raft/rows/rows_sender.h"
#include "raft/shared/frames.h"
#include "raft/shared/group_loops.h"
#include "raft/shared/log_load.h"
#include "raft/shared/other_hosts.h"
#include "raft/shared/replies.h"

namespace skua::raft {

inline constexpr std::size_t kKeepTotalBytes = 128u << 20; // of applied entries in memory, of all groups
inline constexpr const char* kFolderTrouble = "folder";    // in Shared::troubles: what the process writes is lost when it ends

struct ServerOptions {
    u64 seed = 0;
    u64 store = 1;         // of this process's data folder, drawn when it was made
    u64 process = 1;       // drawn at every start
    std::string name = {}; // told with HostStatus
    u64 heartbeat_ns = 100 * kMillisecond, election_ns = 500 * kMillisecond;
    std::size_t keep_bytes = 16u << 20; // GroupOptions
    MakeBacklogFile backlog_file = {};  // GroupOptions
    std::size_t keep_total_bytes = kKeepTotalBytes;
    std::size_t part_bytes = kPartBytes; // of a snapshot
    AdmissionLimits admission = {};
    bool fetches = false; // the owner carries out Effects::fetches; otherwise a read waits for the disk
    // A lease is checked after a read was evaluated; none: at the turn's own time.
    std::function<Monotonic()> clock;
    GroupLoops::Others loops = {};
};

class Leadership;
class Replica;
class Requests;

struct Shared {
    Shared(store::Kv& rows, ServerOptions o)
        : options(std::move(o)),
          loops(rows, options.loops),
          random(options.seed),
          replies(options.admission),
          sender(loops, options.part_bytes),
          receiver(loops) {}

    Monotonic clockNow(Moment now) const { return options.clock ? std::max(now.monotonic, options.clock()) : now.monotonic; }

    const ServerOptions options;
    GroupLoops loops;
    Random random;
    Replies replies;
    LogLoad load;
    LogWrites log;
    Frames frames;
    OtherHosts hosts;
    RowsSender sender;
    RowsReceiver receiver;

    Member self;      // that we are in any of our groups, once it is known
    bool low = false; // our disk has little room
    // The folder of every server of the cluster has this level: groups that we lead rise to it.
    u32 readyLevel = kOldestLevel;
    std::map<std::string, std::string> troubles; // of the process, for `skua status`; by what they are about
    std::size_t reading = 0;                     // requests whose reads wait, in all groups (Requests)
    std::size_t kept = 0;                        // memory of applied entries, of all groups
    // What the host has to look at. Each group is listed at most once.
    std::vector<Replica*> active, behind; // Their turn ends; they have entries to apply.
    std::vector<Leadership*> touched;     // Their rows have changed.
    // With several loops, these have committed entries, or reads, that wait to be spread over them.
    std::vector<Replica*> applying;
    std::vector<Requests*> querying;
};

} // namespace skua::raft
