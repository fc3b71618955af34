// CheckParity: The parity of one span is checked now, for `skua admin scrub --now`.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<CheckParity::Reply>> Service::handle(CheckParity request, Call&) {
    if (!checkParity_) co_return Error(Code::NotSupported, "this process is not part of a cluster");
    CO_TRY(const Served* const disk, diskOf(request.service));
    if (disk->disk.info().version < CheckParity::kSince)
        co_return Error(Code::NotSupported, "the cluster has not reached level 12");
    CO_TRY(const u32 wrong, co_await checkParity_(request.content, std::move(request.span)));
    co_return CheckParity::Reply{wrong};
}

} // namespace skua::blocks
