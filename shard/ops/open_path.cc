// OpenPath: several names in one read, so that a client without caches needs one request for most files.
#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/sharing/leases.h"

namespace skua::shard {

template <>
Result<OpenPath::Reply> read(const Reading& r, const OpenPath& op) {
    TRY(Inode row, inodes::load(r.config, r.rows, op.inode));
    if (row.directory && row.directory->closed) return noInode(op.inode);
    OpenPath::Reply reply;
    for (InodeId at = op.inode;;) {
        const std::size_t followed = reply.steps.size();
        reply.steps.push_back({inodes::attributesOf(at, row), std::move(row.xattrs)});
        if (followed == op.names.size() && op.open && at.isFile()) { TRY(reply.opened, read(r, Open{at})); }
        if (followed == op.names.size() || !row.directory) return reply;
        TRY_OK(checkName(op.names[followed]));
        const auto entry = entries::visible(r.rows, at, op.names[followed]);
        if (!entry) return reply;
        at = entry->target;
        auto next = isHere(r.config, at) ? Inodes::get(r.rows, {at}) : std::nullopt;
        if (!next || leases::isLeased(r.rows, *next) || reply.steps.size() == kMostStepsAtOnce) {
            reply.next = at;
            return reply;
        }
        if (next->directory && next->directory->closed) return reply;
        row = std::move(*next);
    }
}

} // namespace skua::shard
