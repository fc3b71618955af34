// HaveBlocks: Which blocks are here, whole: for the scrub of the shards.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<HaveBlocks::Reply>> Service::handle(HaveBlocks request, Call&) {
    CO_TRY(Served* const disk, diskOf(request.service));
    if (request.blocks.size() > kMaxIdsPerMessage) co_return Error(Code::TooLarge, "at most 4096 blocks in a message");
    HaveBlocks::Reply reply;
    for (const BlockId& id : request.blocks) {
        const auto entry = disk->store->catalog().find(id);
        reply.have.push_back(entry && !entry->bad);
    }
    co_return reply;
}

} // namespace skua::blocks
