// DropBlock: The writer gives an open block up.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<DropBlock::Reply>> Service::handle(DropBlock request, Call&) {
    CO_TRY(Served* const disk, diskOf(request.service));
    disk->store->writer().drop(request.id);
    co_return Done{};
}

} // namespace skua::blocks
