// Registry: the topology, agreed. Asked rarely, never on the path of a read or write.
//
//   servers and disks register ──► rows, version + 1 ──► everybody's GetChanges is answered (feeds.h)
//   heartbeats, every second ──► the leader's memory ──► up or not (hints), and after long silence Decide
//   servers of a role are there ──► SetGroup ──► Format told to the members ──► SetGroup formatted
//
// Rows: schema.h. Threads: the host's one.
#pragma once

#include <map>
#include <set>
#include "raft/state_machine.h"
#include "registry/feeds.h"
#include "registry/growth.h"
#include "registry/keys.h"
#include "registry/levels.h"
#include "registry/moves.h"
#include "registry/schema.h"

namespace skua::registry {

inline constexpr u64 kRetryFormatNs = 500 * kMillisecond;
inline constexpr u64 kAwaitServersNs = 10 * kSecond; // for as many as a group shall have members
inline constexpr u64 kRetryMendNs = 200 * kMillisecond;
inline constexpr u64 kSpreadLeadersNs = 5 * kSecond;
inline constexpr u32 kSpreadTogether = 16;   // groups that are told to change their leader, every two seconds at most
inline constexpr u64 kMostWallOff = kMinute; // a clock that is further off is named in `skua status`

// When disks count as dead. 0: as befits the cluster.
struct DeadSettings {
    u64 after_ns = 0;  // of silence
    u32 most_dead = 0; // failure domains that the registry may declare dead by itself within an hour
};

class Registry final : public raft::StateMachine {
public:
    explicit Registry(DeadSettings dead = {}) : dead_(dead) {}

    void sawOlderClient(u32 protocol) override { memory_.levels.sawClient(protocol); }
    Class classify(std::string_view body) const override;
    bool clientsMayAsk(std::string_view body) const override;
    bool routine(std::string_view body) const override;
    bool anyMemberAnswers(std::string_view body) const override;
    Result<> admit(const store::Reader& r, raft::Time now, const raft::Command& c) override;
    void apply(store::Transaction& t, raft::Time now, const raft::Command& c, raft::Outcome& out) override;
    std::optional<raft::Answer> query(const store::Reader& r, raft::Time now, const raft::Command& c, bool last) override;
    raft::Answer tell(const store::Reader& r, raft::Time now, const raft::Command& c, raft::Leader& leader) override;
    void started(const store::Reader& r, raft::Time now, raft::Leader& leader) override;
    void stopped() override { memory_ = Memory(); }
    void lead(const store::Reader& r, raft::Time now, raft::Leader& leader) override;
    void heard(const store::Reader& r, raft::Time now, u64 token, const Result<std::string>& reply,
               raft::Leader& leader) override;
    void format(store::Transaction& t, raft::Time now, std::string_view config) override;
    void recovered(store::Transaction&) override;
    void raiseNumbers(store::Transaction&) override;
    bool fits(const store::Reader&, Wall now, std::string_view body) override;

private:
    struct Beat {
        DiskHint told;
        Age up_at; // when it was last said to be up; 0: never
    };
    struct Heard {     // of one server, by its heartbeats
        Age at, since; // the latest heartbeat, and the first one after a break
        Incarnation incarnation;
        std::map<BlockServiceId, Beat> disks; // its own, as the map has it
        std::vector<GroupId> leads;
        bool low = false;
        Wall clock, clock_here; // what its clock showed, and what the time was here
    };
    struct Telling {   // a member that is being told of its group
        u64 token = 0; // 0: not under way
        bool done = false;
        Age not_before;
    };
    std::optional<raft::Answer> changes(const store::Reader& r, Age now, const GetChanges& get, bool last);
    Result<GetShards::Reply> shards(const store::Reader& r, raft::Time now) const;
    std::vector<ServerRow> serversForShards(const Moves& all) const;
    Result<> admitShards(const store::Reader& r, Age now) const;
    void assignGroups(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader);
    bool formatGroups(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader);
    void raiseLevel(const store::Reader& r, raft::Time now, raft::Leader& leader);
    void nameClocks(const store::Reader& r, raft::Time now, raft::Leader& leader); // clocks.cc
    // members.cc
    void noteMembers(const store::Reader& r, const GroupRow& told, raft::Leader& leader);
    void mendGroups(const store::Reader& r, raft::Time now, raft::Leader& leader);
    bool mayHave(const store::Reader& r, ServerId server, ServerRole role) const;
    Moves lookAtMoves(const store::Reader& r, Age now) const;
    void planMoves(const store::Reader& r, raft::Time now, raft::Leader& leader);
    void watchMove(const Moves& all, Age now);
    Result<> admitReplacement(const store::Reader& r, Age now, const ReplaceServer& op);
    void spreadLeaders(const store::Reader& r, raft::Time now, raft::Leader& leader);
    raft::Answer heartbeat(const store::Reader& r, raft::Time now, const Heartbeat& beat, raft::Leader& leader);
    std::optional<ServerRow> leaderOf(const store::Reader& r, GroupId group, Age now) const;
    void judgeDisks(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader);
    std::vector<DiskHint> diskHints(const store::Reader& r, Age now) const;
    std::vector<ServerHint> serverHints(const store::Reader& r, Age now) const;

    const DeadSettings dead_;
    MapFeed maps_;

    // What the leader forgets when its leadership begins or ends.
    struct Memory {
        std::map<ServerId, Heard> heard;
        std::map<std::pair<GroupId, ServerId>, Telling> telling;
        std::map<GroupId, MapVersion> assigned; // proposed at this version, not applied yet
        std::map<GroupId, Telling> mending;     // the leader of a group was told to change its members, or to hand over
        std::optional<Move> move;
        Age planned_at, moved_at;              // moved_at: when the latest move began or ended
        std::map<ServerId, Age> leaving;       // when an administrator last asked to replace it
        std::map<std::string, Age> registered; // lately, by name: these servers may not have sent a heartbeat yet
        Age decided_at, leads_at, mended_at, levels_at;
        MapVersion mended_for; // every group of this version has the members that it shall have
        Levels levels;
        HintFeed hints;
        Summaries summaries;
        Growth growth;
        keys::Watch key_watch;
        std::set<ServerId> clocks_off;    // named as such
        bool unknown_groups = false;      // servers have them, of another registry
        BlockServiceId unknown_disk;      // the highest number that a disk has come with
        std::set<BlockServiceId> waiting; // silent, and too many domains are: said once
        MapVersion settled;               // every group of this version has members, all formatted
    } memory_;
    bool moveIsSafe_ = false; // of Memory::move
    Age startedAt_, clocksAt_;
    keys::OwnKeys ownKeys_;
    u64 lastToken_ = 0;
};

// What is always true of the rows; problems in words (tests, fsck).
std::vector<std::string> problems(const store::Reader& r);

} // namespace skua::registry
