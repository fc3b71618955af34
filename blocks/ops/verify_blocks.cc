// VerifyBlocks: A part of the disk is read and compared with its checksums, for `skua admin scrub --now`.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<VerifyBlocks::Reply>> Service::handle(VerifyBlocks request, Call& call) {
    constexpr u32 kListed = 64;
    if (call.peer.role != net::Role::kServer) co_return Error(Code::Denied, "only servers and administrators verify disks");
    CO_TRY(Served* const disk, diskOf(request.service));
    const u64 until = ring_.now().value + kSecond;
    VerifyBlocks::Reply reply;
    reply.last = request.after;
    while (!reply.end && !stopping_ && ring_.now().value < until) {
        CO_TRY(const auto part, co_await disk->store->index().list(reply.last, kListed));
        reply.end = part.size() < kListed;
        for (const BlockInfo& block : part) {
            if (stopping_ || ring_.now().value >= until) {
                reply.end = false;
                break;
            }
            reply.last = block.id;
            co_await disk->background.turn();
            const auto good = co_await disk->store->reader().verify(block.id);
            disk->background.done();
            if (good.code() == Code::NotFound) continue; // it was erased meanwhile
            CO_TRY_OK(good);
            reply.blocks++;
            reply.bytes += block.length;
            if (!*good) reply.bad.push_back(block.id);
        }
    }
    co_return reply;
}

} // namespace skua::blocks
