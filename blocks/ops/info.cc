// Info: Space, counters and health of one disk or all.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<Info::Reply>> Service::handle(Info request, Call& call) {
    Info::Reply reply;
    if (request.service.value != 0) {
        CO_TRY(Served* const disk, diskOf(request.service));
        reply.disks.push_back(infoOf(*disk));
    } else {
        for (const auto& disk : disks()) reply.disks.push_back(infoOf(*disk));
    }
    if (call.peer.limits && call.peer.limits->confined())
        for (DiskInfo& disk : reply.disks) disk.path.clear();
    co_return reply;
}

} // namespace skua::blocks
