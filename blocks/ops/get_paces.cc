// GetPaces: how fast the disks and the network link of this process have been lately.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<GetPaces::Reply>> Service::handle(GetPaces, Call&) {
    Paces paces;
    if (link_) paces.link = link_->pace(ring_.now());
    for (const auto& d : disks_)
        paces.disks.push_back({d->disk.info().service, d->disk_class, d->store->io().meter().pace(ring_.now())});
    co_return paces;
}

} // namespace skua::blocks
