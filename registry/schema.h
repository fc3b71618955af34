// What the registry keeps. Heartbeats are not here: they live in the leader's memory (state.h).
#pragma once

#include <algorithm>
#include <optional>
#include <vector>
#include "core/cluster/registry_messages.h"
#include "core/store/table.h"

namespace skua::registry {

struct ServerKey {
    ServerId id;
    FIELDS(id)
};
using Servers = store::Table<'s', ServerKey, ServerRow>;

struct DiskKey {
    BlockServiceId id;
    FIELDS(id)
};
// The disk as the map has it, and what tells a repeated registration.
struct StoredDisk {
    DiskRow disk;
    u64 uuid = 0;
    bool by_silence = false; // dead because nothing was heard of it: when it returns it is `before` again
    DiskState before{};
    FIELDS(disk, uuid, by_silence, before)
};
using Disks = store::Table<'d', DiskKey, StoredDisk>;

// Stores whose servers may not come back with them: a group went on without their copies, or another server has taken all
// of them. For ever, whatever becomes of the server's row.
struct StoreKey {
    u64 store = 0;
    FIELDS(store)
};
struct BarredRow {
    ServerId server;
    GroupId group;
    bool final = false;    // by an earlier recovery of the group: it is not taken back with the latest
    bool replaced = false; // nothing of it is missed: the server may begin anew by itself
    FIELDS(server, group, final, replaced)
};
using Barred = store::Table<'b', StoreKey, BarredRow>;

struct GroupKey {
    GroupId id;
    FIELDS(id)
};
using Groups = store::Table<'g', GroupKey, GroupRow>;
inline bool hasServer(const std::vector<raft::Member>& members, ServerId server) {
    return std::ranges::count(members, server, &raft::Member::server) > 0;
}

// A failure domain of which disks were declared dead without a human, and when.
struct DeadDomain {
    std::string domain;
    Age at;
    FIELDS(domain, at)
};
struct Meta {
    RegistryConfig config;
    MapVersion version;
    ServerId last_server;
    BlockServiceId last_disk;
    std::vector<DeadDomain> dead_lately; // within the last hour of age
    FIELDS(config, version, last_server, last_disk, dead_lately)
};
// After a recovery: incarnations that are given from now on are no smaller, so that none is given twice.
struct RaisedRow {
    Incarnation least;
    FIELDS(least)
};
struct MetaKey {
    FIELDS()
};
using Raised = store::Table<'n', MetaKey, RaisedRow>;
// The cluster's level (SetLevel). None: the oldest one.
struct LevelRow {
    u32 level = kOldestLevel, ready = kOldestLevel;
    FIELDS(level, ready)
};
using ClusterLevel = store::Table<'l', MetaKey, LevelRow>;
// Shards that are being added (growth.h).
struct AddingRow {
    u16 shards = 0; // of the cluster afterwards
    Policy policy;  // for their first log entry, which must be the same for every member
    FIELDS(shards, policy)
};
using Adding = store::Table<'a', MetaKey, AddingRow>;
// Named keys (keys.h).
struct KeyName {
    std::string name;
    FIELDS(name)
};
using NamedKeys = store::Table<'k', KeyName, net::KeyRow>;
struct ChangeNumber {
    u64 number = 0;
    FIELDS(number)
};
using KeyChanges = store::Table<'c', ChangeNumber, KeyName>; // the last change of each key
struct KeyMeta {
    net::KeySettings settings;
    u64 changes = 0;
    u64 whole_since = 0; // rows were erased with this change
    u32 count = 0;       // of keys, with those that have ended
    FIELDS(settings, changes, whole_since, count)
};
using KeyMetas = store::Table<'y', MetaKey, KeyMeta>;
// No recovery (Registry::recovered) loses so many registrations.
inline constexpr u32 kMostLost = 1000;
using Metas = store::Table<'m', MetaKey, Meta>;
static_assert(Metas::kTable == kMetaTable);

// Visits all rows of a table, in the order of their keys. The table must not change meanwhile.
template <class Table, class Visit>
void forEach(const store::Reader& rows, const Visit& visit) {
    Table::scan(rows, typename Table::All{}, [&](const auto&, const auto& row) {
        visit(row);
        return true;
    });
}

template <class Table, class Wanted>
std::vector<typename Table::Row> allThat(const store::Reader& rows, const Wanted& wanted) {
    std::vector<typename Table::Row> found;
    forEach<Table>(rows, [&](const auto& row) {
        if (wanted(row)) found.push_back(row);
    });
    return found;
}

template <class Table, class Wanted>
std::optional<typename Table::Row> firstThat(const store::Reader& rows, const Wanted& wanted) {
    std::optional<typename Table::Row> found;
    Table::scan(rows, typename Table::All{}, [&](const auto&, const auto& row) {
        if (wanted(row)) found = row;
        return !found;
    });
    return found;
}

} // namespace skua::registry
