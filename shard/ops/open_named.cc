// OpenNamed: Open, unless the name has come to refer to another inode since the caller looked it up.
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<OpenNamed::Reply> read(const Reading& r, const OpenNamed& op) {
    const auto dir = inodes::loadOpenDirectory(r.config, r.rows, op.dir);
    if (!dir && dir.code() != Code::NotFound) return dir.error();
    const auto entry = dir ? entries::visible(r.rows, op.dir, op.name) : std::nullopt;
    if (!entry || entry->target != op.inode)
        return Error(Code::Stale, "the name " + op.name.substr(0, 120) + " no longer refers to this file");
    return read(r, Open{op.inode, op.known});
}

} // namespace skua::shard
