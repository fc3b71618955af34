#include "shard/context.h"

namespace skua::shard {

std::string show(InodeId id) {
    const char* what = id.isDirectory() ? "directory " : id.isFile() ? "file " : "inode ";
    return what + std::to_string(id.counter()) + " of shard " + std::to_string(id.shard().value);
}

Error notHere(InodeId id, ShardId here) {
    return Error(Code::Invalid, show(id) + " was asked of shard " + std::to_string(here.value) + "; ask its own");
}

Result<> checkIsHere(const ShardConfig& config, ContentId id) {
    if (id.wellFormed() && isHere(config, id)) return Ok{};
    return Error(Code::Invalid, "content " + std::to_string(id.value) + " does not belong to shard " +
                                    std::to_string(config.shard.value) + "; ask its own shard");
}

Error noInode(InodeId id) { return Error(Code::NotFound, show(id) + " does not exist"); }

} // namespace skua::shard
