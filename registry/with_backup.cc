#include "registry/with_backup.h"

#include <algorithm>
#include <map>
#include "raft/replica/with_backup.h"
#include "registry/keys.h"
#include "registry/ops/apply.h"

namespace skua::registry {

namespace {

// The rows of one table, in a backup.
template <class T, class V>
Result<> eachOf(const std::vector<backup::Row>& rows, V&& visit) {
    for (const backup::Row& one : rows) {
        const std::string& key = one.key.value;
        if (key.empty() || key[0] != T::kTable) continue;
        typename T::Key k{};
        typename T::Row row{};
        if (!wire::decodeKey(std::string_view(key).substr(1), k) || !wire::decodeRow(one.value.value, row))
            return Error(Code::Corrupt, "a row of the backup's registry does not decode");
        visit(row);
    }
    return Ok{};
}

// Servers of metadata are those that this registry has; those of blocks are known by their names again. Every number goes on
// above what may have been given since.
Result<> restoreDisks(Context& c, const backup::RestoreDisks& op) {
    Meta old;
    TRY_OK(eachOf<Metas>(op.rows, [&](const Meta& row) { old = row; }));
    if (old.config.cluster != c.meta.config.cluster) return Error(Code::Invalid, "the backup is of another cluster");
    // Nobody installs an older map over a newer one, and a mount may have the last one of before. By the time, so that no two
    // restores have the same.
    const MapVersion version{old.version.epoch + 1 + op.seconds, 1};
    if (firstThat<Disks>(c.rows, [](const StoredDisk&) { return true; })) {
        if (c.meta.version.epoch > old.version.epoch && c.meta.last_disk > old.last_disk) return Ok{}; // done before
        return Error(Code::Exists, "there are disks of this cluster already: a backup is restored before new ones are added");
    }
    Incarnation highest = Raised::get(c.rows, {}).value_or(RaisedRow{}).least;
    std::map<ServerId, ServerRow> servers;
    TRY_OK(eachOf<Servers>(op.rows, [&](const ServerRow& row) {
        highest = std::max(highest, row.incarnation);
        servers[row.id] = row;
    }));
    std::vector<StoredDisk> disks;
    TRY_OK(eachOf<Disks>(op.rows, [&](const StoredDisk& row) {
        highest = std::max(highest, row.disk.incarnation);
        disks.push_back(row);
    }));
    TRY_OK(eachOf<Raised>(op.rows, [&](const RaisedRow& row) { highest = std::max(highest, row.least); }));
    const Incarnation least{static_cast<u32>(std::min<u64>(highest.value + kMostLost + op.seconds, ~u32{0} - kMostLost))};
    Raised::put(c.rows, {}, {least});
    c.meta.last_server = std::max(c.meta.last_server, ServerId{old.last_server.value + kMostLost});
    std::map<std::string, ServerId> named;
    forEach<Servers>(c.rows, [&](const ServerRow& row) { named[row.name] = row.id; });
    for (StoredDisk& row : disks) {
        ServerRow server = servers[row.disk.server];
        auto [at, fresh] = named.try_emplace(server.name);
        if (fresh) {
            at->second = server.id = ServerId{++c.meta.last_server.value};
            Servers::put(c.rows, {server.id}, server);
        }
        row.disk.server = at->second;
        row.disk.incarnation = least; // its process takes it when it registers, and looks what it has of its blocks
        Disks::put(c.rows, {row.disk.id}, row);
    }
    c.meta.last_disk = BlockServiceId{std::max(c.meta.last_disk, old.last_disk).value + kMostLost};
    net::KeyList keys;
    TRY_OK(eachOf<NamedKeys>(op.rows, [&](const net::KeyRow& row) { keys.keys.push_back(row); }));
    TRY_OK(eachOf<KeyMetas>(op.rows, [&](const KeyMeta& row) { keys.settings = row.settings; }));
    keys::adopt(c.rows, keys);
    c.meta.config.policy = old.config.policy;
    c.meta.config.awaits_restore = false;
    c.meta.version = std::max(MapVersion{c.meta.version.epoch, c.meta.version.number + 1}, version);
    return Ok{};
}

} // namespace

std::unique_ptr<raft::StateMachine> machineWithBackup(DeadSettings dead) {
    raft::BackupRole role;
    role.make = [dead] { return std::make_unique<Registry>(dead); };
    role.disks = [](store::Transaction& t, const backup::RestoreDisks& op) -> Result<> {
        Context context{t, {}, metaOf(t)};
        TRY_OK(restoreDisks(context, op));
        Metas::put(t, {}, context.meta);
        return Ok{};
    };
    return std::make_unique<raft::BackedUp>(std::move(role));
}

} // namespace skua::registry
