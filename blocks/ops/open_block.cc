// OpenBlock: Room for a block that does not fit into one piece.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<OpenBlock::Reply>> Service::handle(OpenBlock request, Call& call) {
    CO_TRY(Served* const disk, forWriting(request.service, request.incarnation));
    CO_TRY(const bool whole, co_await disk->store->writer().open(request.id, request.most, call.peer.connection));
    co_return OpenBlock::Reply{whole};
}

} // namespace skua::blocks
