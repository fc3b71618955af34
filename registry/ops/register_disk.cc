// RegisterDisk: a disk says where it is. A disk that appears from another server gets a new incarnation,
// which fences the old process; a restart on the same one keeps it. One that
// was dead by its silence is what it was before. One that was registered in what a recovery of the registry has lost keeps its
// id: shards know its blocks by that.
#include "registry/ops/apply.h"

namespace skua::registry {

template <>
Result<RegisterDisk::Reply> apply(Context& c, const RegisterDisk& op) {
    if (!Servers::has(c.rows, {op.server})) return Error(Code::NotFound, "the disk's server is not registered");
    if (op.disk_class.size() > 32) return Error(Code::Invalid, "a disk class has at most 32 bytes");
    // A new disk would get the number of one in the backup.
    if (c.meta.config.awaits_restore) return Error(Code::Unavailable, "the cluster waits for `skua admin restore` to finish");
    StoredDisk row;
    const bool lost = op.id.value != 0 && op.id <= c.meta.last_disk && !Disks::has(c.rows, {op.id});
    if (lost) {
        row.disk.id = op.id;
        row.uuid = op.uuid;
        const Incarnation above = nextIncarnation(c.rows, Incarnation{kMostLost - 1}); // all that it may have had
        row.disk.incarnation = c.now.has(Feature::kReturnedDomains) ? above : Incarnation{kMostLost};
    } else if (op.id.value != 0) {
        TRY(row, Disks::find(c.rows, {op.id},
                             Error(Code::NotFound, "disk " + std::to_string(op.id.value) + " is not of this cluster")));
        if (row.uuid == 0 && row.disk.server != op.server) // rebuilt from a map, which has no uuids
            return Error(Code::Exists, "the registry was rebuilt, and knows disk " + std::to_string(op.id.value) +
                                           " of another server; start the disk there once");
        if (row.uuid != 0 && row.uuid != op.uuid)
            return Error(Code::Exists, "disk " + std::to_string(op.id.value) + " is another one: its uuid differs");
        if (row.disk.state == DiskState::kRemoved)
            return Error(Code::NotPermitted, "disk " + std::to_string(op.id.value) + " was removed; format it anew");
    } else {
        row = firstThat<Disks>(c.rows, [&](const StoredDisk& known) { return known.uuid == op.uuid; }).value_or(StoredDisk{});
    }
    const StoredDisk before = row;
    if (row.disk.id.value == 0) {
        row.disk.id = BlockServiceId{++c.meta.last_disk.value};
        row.disk.incarnation = Incarnation{1};
    } else if (row.disk.server != op.server) {
        row.disk.incarnation = nextIncarnation(c.rows, row.disk.incarnation);
    }
    row.uuid = op.uuid;
    row.disk.server = op.server;
    row.disk.disk_class = op.disk_class;
    row.disk.capacity = op.capacity;
    const bool back = row.by_silence;
    if (back) {
        row.disk.state = row.before;
        row.by_silence = false;
    }
    if (!(row == before)) {
        Disks::put(c.rows, {row.disk.id}, row);
        if (back) countReturned(c);
        c.changed();
    }
    return RegisterDisk::Reply{row.disk.id, row.disk.incarnation, row.disk.state};
}

} // namespace skua::registry
