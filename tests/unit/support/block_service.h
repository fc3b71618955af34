// For tests and tools that run a block service without a DiskOpener or a registry.
#pragma once

#include "blocks/service.h"

namespace skua::blocks {

// Loads the disk and serves it. It blocks.
inline Result<> serveDisk(Service& service, Disk disk, StoreOptions options) {
    TRY(auto served, service.load(std::move(disk), options));
    service.add(std::move(served));
    return Ok{};
}

// Gives the disk its number, as the heartbeat does. It blocks.
inline Result<> setIdentity(Ring& ring, Service& service, Served& disk, BlockServiceId number, Incarnation incarnation) {
    DiskFormat format = disk.disk.info();
    format.service = number;
    format.incarnation = incarnation;
    return runBlocking(ring, service.changeFormat(disk, format));
}

} // namespace skua::blocks
