// ReadBlock: Pages and their sums, as they are on the disk.
#include "blocks/service.h"
#include "core/net/sockets/address.h"

namespace skua::blocks {

namespace {

// Null, unless the reply can travel through shared memory (core/net/local/payloads.h).
MakeBuffer sharedMemoryOf(const Service::Call& call, u32 length) {
    if (length <= net::kCopiedPayload) return nullptr;
    const auto from = net::parseAddress(call.peer.address);
    if (!from || !from->loopback()) return nullptr;
    return [&call](std::size_t size) { return call.reply->buffer(size); };
}

} // namespace

Task<Result<ReadBlock::Reply>> Service::handle(ReadBlock request, Call& call) {
    CO_TRY(Served* const disk, diskOf(request.service));
    const bool for_server = call.peer.role == net::Role::kServer; // repair
    if (for_server) co_await disk->background.turn();
    const MakeBuffer shared = sharedMemoryOf(call, request.length);
    auto pages = co_await disk->store->reader().read(request.id, request.offset, request.length, shared);
    if (for_server) disk->background.done();
    CO_TRY(Pages read, std::move(pages));
    call.out = std::move(read.data);
    co_return ReadBlock::Reply{std::move(read.sums)};
}

} // namespace skua::blocks
