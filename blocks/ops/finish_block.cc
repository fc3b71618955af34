// FinishBlock: An open block becomes durable and gets its name; the receipt says so.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<FinishBlock::Reply>> Service::handle(FinishBlock request, Call&) {
    CO_TRY(Served* const disk, diskOf(request.service));
    CO_TRY(const Stored stored, co_await disk->store->writer().finish(request.id, request.length, request.sum));
    CO_TRY(const Receipt receipt, co_await receiptOf(*disk, request.id, stored, request.fingerprint));
    co_return FinishBlock::Reply{receipt};
}

} // namespace skua::blocks
