// What the registry is told and asked (docs/reference/protocol.md). Heartbeats change only the leader's memory.
#pragma once

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <variant>
#include "core/base/message.h"
#include "core/base/version.h"
#include "core/cluster/host_messages.h"
#include "core/cluster/key_messages.h"
#include "core/data/rows.h"
#include "core/net/transport.h"
#include "core/wire/codec.h"

namespace skua::registry {

enum class ServerRole : u8 { kRegistry = 0, kCoordinator = 1, kShard = 2, kBlocks = 3, kMount = 4 };
enum class DiskState : u8 { kUp = 0, kReadOnly = 1, kDraining = 2, kDead = 3, kRemoved = 4 };

// Nobody installs an older map over a newer one.
struct MapVersion {
    u64 epoch = 0, number = 0;
    FIELDS(epoch, number)
    friend auto operator<=>(const MapVersion&, const MapVersion&) = default;
};

struct ServerRow {
    ServerId id;
    std::string name; // "shard-0"
    ServerRole role{};
    net::Address address;
    std::string domain;      // failure domain
    Incarnation incarnation; // of the process: raised by each registration
    u64 store = 0;           // drawn when its data folder was made; another one: it has come back empty
    ServerId replaced_by;    // by a human's word: its groups move there
    FIELDS(id, name, role, address, domain, incarnation, store, replaced_by)
};
struct DiskRow {
    BlockServiceId id;
    ServerId server;
    std::string disk_class;
    u64 capacity = 0; // bytes
    DiskState state{};
    Incarnation incarnation; // raised when the disk appears from another server
    FIELDS(id, server, disk_class, capacity, state, incarnation)
};
struct GroupRow {
    GroupId id;
    std::vector<raft::Member> members, learners;
    bool formatted = false; // its members have said so
    u64 configuration = 0;  // index of the membership this is a copy of
    Wall made;              // when its members were chosen: the time of the group's first entry, the same for each
    FIELDS(id, members, learners, formatted, configuration, made)
};
// Not logged, without a version: travels with heartbeats and map answers.
struct DiskHint {
    BlockServiceId id;
    bool up = false;        // heard of within 5 s
    u64 free = 0, used = 0; // bytes; from level 5 on, free is 0 only if the disk refuses blocks however much room it has
    u64 blocks = 0;
    u32 errors = 0;
    FIELDS(id, up, free, used, blocks, errors)
};
struct ServerHint {
    ServerId id;
    bool up = false;
    u64 silent_ms = 0;
    std::vector<GroupId> leads; // of the groups it says it leads
    bool low = false;           // its metadata disk has little room
    FIELDS(id, up, silent_ms, leads, low)
};

struct ClusterMap {
    ClusterId cluster;
    MapVersion version;
    u16 shards = 0;
    bool local = false; // a local cluster: shorter times
    Policy policy;      // cluster-wide defaults, complete
    std::vector<ServerRow> servers;
    std::vector<DiskRow> disks;
    std::vector<GroupRow> groups;
    u8 replicas = 0; // members that each group shall have
    FIELDS(cluster, version, shards, local, policy, servers, disks, groups, replicas)

    // Every group is formatted. Only a registry that was made anew by mistake can lose this.
    bool complete() const {
        return shards != 0 && groups.size() == shards + 2u && std::ranges::all_of(groups, &GroupRow::formatted);
    }
};

// --- requests ----------------------------------------------------------------------------------------

// A process says where it is. The name is its identity; the address and domain may change.
struct Register {
    MESSAGE(1, Register)
    std::string name;
    ServerRole role{};
    net::Address address;
    std::string domain;
    u64 store = 0;
    FIELDS(name, role, address, domain, store)
    struct Reply {
        ServerId id;
        Incarnation incarnation;
        MapVersion version;
        bool anew = false; // not registered: another server has all that this store had; come again with an empty one
        FIELDS(id, incarnation, version, anew)
    };
};
// A disk says where it is. `id` 0: a new one, gets an id (then `uuid` tells a repeat). Another server than
// before: a new incarnation, which fences the old process.
struct RegisterDisk {
    MESSAGE(2, RegisterDisk)
    BlockServiceId id;
    u64 uuid = 0; // drawn when the disk was formatted
    ServerId server;
    std::string disk_class;
    u64 capacity = 0;
    FIELDS(id, uuid, server, disk_class, capacity)
    struct Reply {
        BlockServiceId id;
        Incarnation incarnation;
        DiskState state{};
        FIELDS(id, incarnation, state)
    };
};
// The shards that a block server should ask for work.
struct Work {
    std::vector<ShardId> garbage, repairs;
    FIELDS(garbage, repairs)
};
struct Heartbeat {
    MESSAGE(3, Heartbeat)
    ServerId server;
    Incarnation incarnation;
    std::vector<DiskHint> disks;
    std::vector<GroupId> leads;
    Wall wall;                                   // the sender's: over 10 minutes off is refused
    std::vector<GroupRow> groups;                // of those it leads: whose members the map does not have
    bool low = false;                            // its metadata disk has little room: it shall lead nothing that another can
    std::vector<raft::GroupSummary> summaries{}; // of the groups that it leads
    FIELDS(server, incarnation, disks, leads, wall, groups, low, summaries)
    GROWN(8, 7)
    struct Reply {
        MapVersion version;
        std::optional<Work> work{}; // for block servers; none: any shard may have work
        net::KeyVersion keys{};
        FIELDS(version, work, keys)
        GROWN(8, 1, 9, 2)
    };
};
// Answers when the version is newer than `since` (or at once with wait false).
struct GetMap {
    MESSAGE(4, GetMap)
    MapVersion since;
    bool wait = false;
    FIELDS(since, wait)
    struct Reply {
        std::optional<ClusterMap> map; // none: `since` is current
        std::vector<DiskHint> disks;
        std::vector<ServerHint> servers;
        FIELDS(map, disks, servers)
    };
};
// One step from a map to a later one.
struct MapChange {
    ClusterMap rows; // the later map, with only the servers, disks and groups that are new or different
    std::vector<ServerId> gone_servers;
    std::vector<BlockServiceId> gone_disks;
    FIELDS(rows, gone_servers, gone_disks)
};
// Which hints a caller has.
struct HintMark {
    u64 leader = 0; // drawn by each leader of the registry
    u64 number = 0;
    FIELDS(leader, number)
};
// As GetMap, but the answer has only what has changed (map_client.h). Any member answers one that waits and wants no hints.
// An earlier release answers Invalid or NotPermitted.
struct GetChanges {
    MESSAGE(14, GetChanges)
    MapVersion since;
    bool wait = false;
    std::optional<HintMark> hints{}; // none: the caller wants no hints
    bool servers = false;            // it wants the hints of servers, even if only their times have changed
    FIELDS(since, wait, hints, servers)
    struct Reply {
        std::optional<ClusterMap> map;  // if the changes since that version are not known
        std::vector<MapChange> changes; // the oldest first
        u64 sum = 0;                    // of the map after them
        HintMark mark;
        bool all_disks = false;
        std::vector<DiskHint> disks;
        std::vector<ServerHint> servers; // all, or none
        FIELDS(map, changes, sum, mark, all_disks, disks, servers)
    };
};
// How full the shards are, by reports that are a second old. NotSupported below level 8.
struct GetShards {
    MESSAGE(15, GetShards)
    FIELDS()
    struct Reply {
        std::vector<u64> inodes; // by shard; empty: a new leader has not heard of all shards yet
        u16 wanted = 0;          // including those that are being added
        u16 used = 0;            // by the coordinator, for new directories; 0: not known
        FIELDS(inodes, wanted, used)
    };
};
// The shards that have clearly more inodes than the others. New directories should go elsewhere.
inline std::vector<ShardId> crowdedShards(const std::vector<u64>& inodes) {
    constexpr u64 kHarmless = 10'000; // inodes more than the others
    const u64 mean = std::accumulate(inodes.begin(), inodes.end(), u64{0}) / std::max<std::size_t>(inodes.size(), 1);
    std::vector<ShardId> crowded;
    for (std::size_t i = 0; i < inodes.size(); i++)
        if (inodes[i] > mean + mean / 4 + kHarmless) crowded.push_back({static_cast<u16>(i)});
    return crowded;
}
// Raises the number of shards to `to` (growth.h). Conflict: the cluster does not have `from`, or it is adding others.
struct AddShards {
    MESSAGE(16, AddShards)
    SINCE(8)
    u16 from = 0, to = 0;
    FIELDS(from, to)
    using Reply = Done;
};
struct SetDisk {
    MESSAGE(5, SetDisk)
    BlockServiceId id;
    DiskState state{};
    MapVersion expected; // {0,0}: any
    FIELDS(id, state, expected)
    using Reply = Done;
};
struct SetDefaultPolicy {
    MESSAGE(6, SetDefaultPolicy)
    Policy policy;
    FIELDS(policy)
    using Reply = Done;
};
// A copy of a group's membership, by its configuration index; a lower one is refused.
struct SetGroup {
    MESSAGE(7, SetGroup)
    GroupRow group;
    FIELDS(group)
    using Reply = Done;
};
// A human's word: the groups of a metadata server move to another one of its role; one that holds some of them takes the
// rest. `with` 0: they stay after all. It is dropped from the map once it is in no group.
struct ReplaceServer {
    MESSAGE(8, ReplaceServer)
    ServerId id, with;
    FIELDS(id, with)
    using Reply = Done;
};

// A human's word that a group goes on with the copy of one member, `keep`, alone (raft::RecoverGroup): the other members'
// stores are never let in again, so that no two copies of different histories meet.
struct AbandonCopies {
    MESSAGE(9, AbandonCopies)
    GroupId group;
    ServerId keep;
    bool take_back = false;       // the kept member refused: the others of this group may come back
    std::vector<u64> stores = {}; // that the kept member has left behind: the group's row may know only of it by now
    FIELDS(group, keep, take_back, stores)
    using Reply = Done;
};
// For `skua admin fsck`: what is wrong with the registry's rows.
struct Check {
    MESSAGE(10, Check)
    FIELDS()
    struct Reply {
        std::vector<std::string> problems;
        FIELDS(problems)
    };
};

// --- the cluster's level (levels.h); release 2 answers these with Invalid ---------------------------------

// An administrator's decision whether the level may rise by itself. The latest one counts. Servers keep it in their folders,
// because the registry's log cannot have it while a member runs an earlier release.
struct Hold {
    Wall said; // 0: never
    bool held = false;
    FIELDS(said, held)
};
// What a server can do: said every few seconds, kept in the leader's memory.
struct Announce {
    MESSAGE(11, Announce)
    ServerId server;
    Incarnation incarnation;
    std::string release;
    u32 level = kOldestLevel;  // the highest that it knows
    u32 format = kOldestLevel; // of its folders; the least if it has several
    u32 groups = 0;            // the least level of the groups that it leads; 0: it leads none
    Hold hold;                 // as its folder has it
    FIELDS(server, incarnation, release, level, format, groups, hold)
    struct Reply {
        u32 level = kOldestLevel; // of the cluster: the server's folders shall have this format
        u32 ready = kOldestLevel; // the folders of all servers have it: groups may rise to it
        Hold hold;
        FIELDS(level, ready, hold)
    };
};
// What keeps a server from the next level.
enum class Behind : u8 {
    kNothing = 0,
    kRelease = 1, // it does not know that level
    kAway = 2,
    kFolder = 3, // it knows the level, and a folder of it does not have that format yet
};
struct ServerLevel {
    ServerId id;
    Behind behind{};
    std::string release; // empty: it has not said so, as release 2 never does
    u32 level = 0, format = 0, groups = 0;
    u64 silent_ms = 0;
    FIELDS(id, behind, release, level, format, groups, silent_ms)
};
// For `skua admin upgrade`.
struct GetLevels {
    MESSAGE(12, GetLevels)
    FIELDS()
    struct Reply {
        u32 level = kOldestLevel, ready = kOldestLevel; // as in Announce::Reply
        u32 newest = kOldestLevel;                      // the highest that a server knows
        u64 rises_in_ms = 0;                            // by itself, if nothing changes; 0: it does not
        bool listening = false;                         // the leader is new, and has not heard every server yet
        Hold hold;
        bool kept = false;                // the folder of a server has `hold`
        std::vector<ServerLevel> servers; // all that the next level waits for, ready or not
        FIELDS(level, ready, newest, rises_in_ms, listening, hold, kept, servers)
    };
};
// An administrator's word: the level does not rise by itself (hold), or it rises now. Conflict: a server is not ready for that.
struct Upgrade {
    MESSAGE(13, Upgrade)
    bool hold = false;
    FIELDS(hold)
    using Reply = Done;
};

// The leader's own proposals.
struct Decide {
    MESSAGE(32, Decide) // states that follow from silence or return
    std::vector<DiskRow> disks;
    u32 most_dead = 0; // failure domains within an hour, by themselves; 0: as many as befits the cluster
    FIELDS(disks, most_dead)
    GROWN(4, 1)
    using Reply = Done;
};
struct DropServer {
    MESSAGE(33, DropServer) // it was replaced, and is in no group any more
    ServerId id;
    FIELDS(id)
    using Reply = Done;
};
// Both only grow. An entry has both, so that a member that did not know the request when the level rose has them from the next
// one.
struct SetLevel {
    MESSAGE(34, SetLevel)
    u32 level = kOldestLevel, ready = kOldestLevel; // as in Announce::Reply
    FIELDS(level, ready)
    using Reply = Done;
};
// The groups of the added shards work, and the map shows them from now on.
struct OpenShards {
    MESSAGE(35, OpenShards)
    SINCE(8)
    u16 shards = 0;
    FIELDS(shards)
    using Reply = Done;
};

using Request =
    std::variant<Register, RegisterDisk, Heartbeat, GetMap, SetDisk, SetDefaultPolicy, SetGroup, ReplaceServer, AbandonCopies,
                 Check, Announce, GetLevels, Upgrade, Decide, DropServer, SetLevel, GetChanges, GetShards, AddShards, OpenShards,
                 GetKeys, GetOwnKey, AddKey, RotateKey, RevokeKey, ResumeKeys, RaiseKeySettings, ExpireKeys, ExtendKey>;

// Format's config for the registry's own group.
struct RegistryConfig {
    ClusterId cluster;
    u16 shards = 0;
    u8 replicas = 1;
    bool local = false;
    Policy policy;
    std::vector<ServerRow> registries; // its own members; their addresses come with their registration
    bool awaits_restore = false;       // `skua admin restore` has made it, and it registers no disk before it has the backup's
    net::KeyList keys{};               // the first ones
    FIELDS(cluster, shards, replicas, local, policy, registries, awaits_restore, keys)
    GROWN(6, 6, 9, 7)
};
// The registry's row with this key begins with its RegistryConfig (registry/schema.h:Meta).
inline constexpr char kMetaTable = 'm';
// The config in a row of a backup, if it is that row.
std::optional<RegistryConfig> configInRow(std::string_view key, std::string_view value);
// When all servers of a new registry answer, each waits this long for every one before it in the order of their names.
inline constexpr u64 kFormatPrecedence = 5 * kSecond;
// The request that makes a registry out of these servers. It depends only on its arguments, so it can be repeated.
raft::Format formatOfRegistry(RegistryConfig config, const std::map<std::string, u64>& stores_by_name);

// What each metadata server keeps in its folder (raft/process/map_file.h), so that a registry that is lost completely can be made
// anew.
inline constexpr const char* kMapFile = "skua map"; // core/data/summed_file.h
struct KnownCluster {
    u32 level = kOldestLevel; // of the folder
    ClusterMap map;
    net::KeyList keys{};
    FIELDS(level, map, keys)
    GROWN(9, 2)
};
// Format's config for such a registry, instead of RegistryConfig. It has one member; other servers join it.
inline constexpr const char* kRebuilt = "rebuilt";
inline constexpr u64 kRebuiltEpoch = 1'000'000'000; // their epochs are seconds since 1970, at least
struct RebuiltConfig {
    std::string kind; // kRebuilt: the bytes of a RegistryConfig begin otherwise
    u64 epoch = 0;    // of its maps: higher than that of any map before
    ServerRow member;
    KnownCluster known;
    FIELDS(kind, epoch, member, known)
};

} // namespace skua::registry
