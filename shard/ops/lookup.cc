#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Lookup::Reply> read<Lookup>(const Reading& r, const Lookup& op) {
    TRY_OK(checkName(op.name));
    TRY_OK(inodes::loadOpenDirectory(r.config, r.rows, op.dir));
    const auto entry = entries::visible(r.rows, op.dir, op.name);
    if (!entry) return entries::nameError(Code::NotFound, op.name);
    return Lookup::Reply{entry->target, entry->edge, inodes::attributesHere(r.config, r.rows, entry->target)};
}

} // namespace skua::shard
