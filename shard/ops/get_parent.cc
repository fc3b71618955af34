#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetParent::Reply> read<GetParent>(const Reading& r, const GetParent& op) {
    TRY(const Inode row, inodes::loadDirectory(r.config, r.rows, op.dir));
    return GetParent::Reply{row.directory->parent, row.directory->closed};
}

} // namespace skua::shard
