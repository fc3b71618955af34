// ReadBlock: Pages and their sums, as they are on the disk.
#include "blocks/service.h"
#include "core/data/receipt.h"

namespace skua::blocks {

template <>
Task<Result<ReadBlock::Reply>> Service::handle(ReadBlock request, Call& call) {
    CO_TRY(Served* const disk, diskOf(request.service));
    if (!readKeyHolds(readKeyKey(), request.id.content, request.key))
        co_return Error(Code::Denied, "the read key is not of this content");
    const bool for_server = call.peer.role == net::Role::kServer; // repair
    if (for_server) co_await disk->background.turn();
    const BlockReader::MakeBuffer make = [&call](std::size_t size) { return call.reply->buffer(size); };
    auto pages = co_await disk->store->reader().read(request.id, request.offset, request.length, make);
    if (for_server) disk->background.done();
    CO_TRY(BlockReader::Read read, std::move(pages));
    call.out = std::move(read.data);
    ReadBlock::Reply reply;
    reply.sums = std::move(read.sums);
    co_return reply;
}

} // namespace skua::blocks
