// WriteBlock: A whole block of one piece.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<WriteBlock::Reply>> Service::handle(WriteBlock request, Call& call) {
    CO_TRY(Served* const disk, forWriting(request.service, request.incarnation));
    if (!wholePages(call.in, request.sums))
        co_return Error(Code::Invalid, "a block of one piece has 1 to 256 pages, and as many sums");
    const u64 owner = call.peer.connection;
    CO_TRY(const Stored stored,
           co_await disk->store->writer().write(request.id, request.sum, std::move(call.in), std::move(request.sums), owner));
    CO_TRY(const Receipt receipt, co_await receiptOf(*disk, request.id, stored, request.fingerprint));
    co_return WriteBlock::Reply{receipt};
}

} // namespace skua::blocks
