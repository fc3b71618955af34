#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetPolicy::Reply> read<GetPolicy>(const Reading& r, const GetPolicy& op) {
    TRY(const Inode row, inodes::loadDirectory(r.config, r.rows, op.dir));
    return GetPolicy::Reply{row.directory->own, row.directory->resolved,
                            r.disks && r.disks->metadataIsTight() && r.now.has(Feature::kQuotas)};
}

} // namespace skua::shard
