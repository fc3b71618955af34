#include "cdc/ops/script.h"

namespace skua::cdc {

Send lockEntry(InodeId dir, const std::string& name, InodeId expected) {
    return {dir.shard(), shard::LockEntry{.dir = dir, .name = name, .expected = expected}};
}

Send lockFreeEntry(InodeId dir, const std::string& name) {
    return {dir.shard(), shard::LockEntry{.dir = dir, .name = name, .expected = {}, .absent = true}};
}

Send unlockEntry(InodeId dir, const std::string& name) { return {dir.shard(), shard::UnlockEntry{dir, name}}; }

Send setEntry(InodeId dir, const std::string& name, InodeId target, bool past) {
    return {dir.shard(), shard::SetEntry{.dir = dir, .name = name, .target = target, .past = past}};
}

Send setParent(InodeId dir, InodeId parent, const Policy& resolved) {
    return {dir.shard(), shard::SetParent{.dir = dir, .parent = parent, .resolved = resolved, .created_in = {}}};
}

Result<> checkDirectory(InodeId dir) {
    if (!dir.wellFormed() || !dir.isDirectory()) return Error(Code::NotDirectory, "the id is not a directory's");
    return Ok{};
}

} // namespace skua::cdc
