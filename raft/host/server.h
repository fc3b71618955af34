// Server: all groups of one process, purely. Requests, durable writes, replies of other processes and time come in; log writes,
// answers and calls come out as Effects, and the shell (shell.h) or the simulator carries them out.
//
//   arrive() ─► admission.h: refused, or it waits for the turn's end ─► flush(): each request goes to its group (replica.h)
//   ─► one write to the log for all of them ─ durable() ─► committed ─► applied ─► answered
//
// So an answer is given only for what a majority has, and after a crash what the log has behind the rows' applied index is
// applied again once it is known to be committed.
//
//   replica.h   one group: its log (group.h), rows (replica_rows.h), requests (requests.h) and time (group_clock.h)
//   group_loops.h   the event loops on which groups apply entries and answer reads
//   shared.h    what the groups share: log writes, frames to other hosts, snapshots, clocks, admission
//
// Thread-safety: none; no clock, socket or disk but the Kv's memory.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>
#include "raft/host/beats.h"
#include "raft/replica/replica.h"

namespace skua::registry {
struct ClusterMap;
}

namespace skua::raft {

inline constexpr u64 kTickNs = 50 * kMillisecond;      // how often tick() is wanted while something happens
inline constexpr u64 kLeastTickNs = 20 * kMillisecond; // between two ticks, when followers are to stand
inline constexpr u64 kFreeLeftNs = 10 * kMinute, kFreeLeftLocalNs = 5 * kSecond;
inline constexpr std::size_t kMaxGroups = 8'192;

struct GroupMembers {
    GroupId group;
    Members members;
    Index configuration; // of the entry that made them so
};

class Server {
public:
    using Factory = std::function<std::unique_ptr<StateMachine>(GroupId)>; // null: not a group of this host

    Server(store::Kv& kv, Factory factory, ServerOptions options)
        : factory_(std::move(factory)), shared_(kv, std::move(options)) {}
    Server(store::Kv& kv, Factory factory, u64 seed) : Server(kv, std::move(factory), ServerOptions{.seed = seed, .clock = {}}) {}
    Server(const Server&) = delete;

    std::size_t loopOf(GroupId group) { return shared_.loops.loopOf(group); }
    store::Kv& rowsOf(GroupId group) { return shared_.loops.rowsOf(group); }

    // --- start: every record that the log has, in order, then begin() ------------------------------------
    void recover(RecordKind kind, GroupId group, std::string_view payload);
    // A group that is not open yet, and whose log lost what it promised: it stays down and says why.
    void setTrouble(GroupId group, std::string why);
    // The same for every group that is in the log or has rows: nothing can be appended to a damaged log.
    void setTroubleOfAll(const std::string& why);
    void discover(); // groups that have rows only
    // Setting the log aside loses nothing: every group has other members, or too little is left to tell and there are no rows.
    bool othersHaveAll() const;
    bool anyTrouble() const { return !firstTrouble().empty(); }
    std::string firstTrouble() const; // of a group that is down
    // `mended`: the log may lack its last entries (recover-group --damaged), and groups of one member go on without them.
    void begin(Moment now, Effects& out, bool mended = false);
    bool membersDurable() const; // the newest membership of each group that is here

    // --- a turn: any of these, then flush() ---------------------------------------------------------------
    // The bytes of a GroupRequest: refused at once if too much waits (nothing is decoded then), else looked at by flush().
    void arrive(u64 token, const From& from, std::string_view body, Effects& out);
    void gone(u64 connection, Effects& out); // what it asked and nobody has looked at is dropped
    // Looked at now; `also`: tokens of others who ask the very same.
    void request(Moment now, u64 token, const From& from, net::GroupRequest&& request, Effects& out, std::vector<u64> also = {});
    void hostRequest(Moment now, u64 token, std::string_view body, Effects& out);
    void durable(Moment now, u64 write, Effects& out);
    void heard(Moment now, GroupId group, u64 token, const Result<std::string>& reply, Effects& out);
    void fetched(Moment now, GroupId group, u64 number, Effects& out);
    // A PeerFrame of another host.
    void frame(Moment now, std::string_view body, Effects& out);
    void rowsFlushed(Moment now, u64 number, Effects& out);
    void tick(Moment now, Effects& out);
    // This process's disk has little room, or has room again. With little it hands its groups to members that have more
    // (successor.h); where most of a group's voters have little, only what frees space is taken.
    void setLow(bool low) { shared_.low = low; }
    bool low() const { return shared_.low; }
    // Something that `skua status` shows of this process until it is set to an empty text. `what` tells them apart.
    void setTrouble(const std::string& what, std::string text);
    std::vector<std::string> troubles() const; // those, and what the machines of groups that we lead have to say
    // The folder of every server of the cluster has this level: groups that we lead rise to it (Leadership::raiseLevel).
    void setReadyLevel(u32 level) { shared_.readyLevel = std::max(shared_.readyLevel, level); }
    u32 leastLevel() const; // of the groups that we lead; 0: none
    // Of the groups that we lead, for the registry. Empty below the level at which every server knows them.
    std::vector<GroupSummary> summaries() const;
    // Drops the rows of groups that have gone on without this server for a while. The owner calls it every few seconds.
    void freeLeftGroups(Moment now, const registry::ClusterMap& map, Effects& out);
    // When tick() is wanted next: often while something happens.
    u64 nextTickNs(Monotonic now) const;

    // Followers apply what is committed when their writes are on their way: catchUp() is wanted once what flush() gave is
    // carried out. (tick() does it too, late.)
    bool behind() const { return !shared_.behind.empty(); }
    void catchUp(Moment now, Effects& out);
    // Requests wait that the next turn may look at: it should come soon.
    bool wantsTurn() const { return admission().wantsTurn(shared_.load.hold()) || !shared_.applying.empty(); }
    const Admission& admission() const { return shared_.replies.admission(); }
    // Looks at what has arrived. Gives what was gathered to the log as one write, unless `most_writes` are under way, and what
    // there is for other hosts, a frame each.
    void flush(Moment now, Effects& out, u64 most_writes = 2);

    std::vector<GroupStatus> status(Moment now) const;
    std::map<GroupId, Index> appliedIndexes() const;
    std::size_t groupsWithRows() const; // that have applied something

    std::string voteRow(GroupId group) const; // what the log keeps whatever was applied, for the head of a segment
    const Replicas& replicas() const { return groups_; }
    const LogWrites& writes() const { return shared_.log; }
    // Memory of applied entries, of all groups; after flush() at most keep_total_bytes.
    std::size_t kept() const { return shared_.kept; }
    bool leads(GroupId group) const;
    std::size_t ledGroups() const;
    bool clocksAgree() const { return shared_.hosts.clocksAgree(); } // ours and most other hosts', within a minute
    bool clockIsWrong() const { return shared_.hosts.clockIsWrong(); }
    std::vector<GroupMembers> ledMembers() const; // of the groups that we lead, as committed
    const Group* group(GroupId id) const;         // null: not here, or down

private:
    // Nothing was written for a while: beats and ticks are half as many. An election then begins a fifth of a second later at
    // most.
    bool quiet(Monotonic now) const { return now.value >= busyAt_.value + kQuietNs; }
    u64 beatNs(Monotonic now) const { return (quiet(now) ? 2 : 1) * shared_.options.heartbeat_ns; }

    Replica* replicaOf(GroupId id); // made if need be; null: not a group of this host
    Replica* find(GroupId id) const { return replicaIn(groups_, id); }
    void lookAtArrived(Moment now, Effects& out);
    void applyOnLoops(Moment now, Effects& out);
    void lookAtTouched(Moment now, Effects& out);
    void keepWithinTotal(Moment now, Effects& out);
    void snapshotMessage(Moment now, SnapshotMessage& m, Effects& out);
    Error mendLog(bool check, Effects& out) const;

    Factory factory_;
    Shared shared_;
    Replicas groups_; // never erased
    Beats beats_{groups_, shared_};
    bool damaged_ = false; // the log of all groups
    Monotonic busyAt_;     // something was written
    Monotonic standAt_;    // the first group that follows wants a tick then
};

} // namespace skua::raft
