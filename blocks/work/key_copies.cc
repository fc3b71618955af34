#include "blocks/work/key_copies.h"

#include "core/base/log.h"
#include "core/data/summed_file.h"

namespace skua::blocks {

namespace {

constexpr const char* kKindOfFile = "skua keys";
std::string copyOn(const std::string& disk) { return disk + "/keys"; }

Task<> writeKeyCopy(Served& disk, const net::KeyList& list) {
    static log::OncePerSecond often;
    disk.writing_keys = true;
    // Without its folder, the disk's path belongs to another file system.
    while (disk.keys_version < list.version && disk.store->health().present()) {
        disk.keys_version = list.version;
        const std::string bytes = wire::encode(list);
        auto job = disk.store->io().run(Access::kWrite, [&] { return writeSummed(copyOn(disk.disk.dir()), kKindOfFile, bytes); });
        const auto written = co_await std::move(job);
        if (!written && often.allow()) log::warn("the list of keys is not kept why=\"{}\"", written.error().message());
    }
    disk.writing_keys = false;
}

} // namespace

void updateKeyCopies(Service& service) {
    const net::KeyList& list = service.gate().list();
    for (const auto& disk : service.disks())
        if (disk->keys_version < list.version && !service.stopping() && !disk->writing_keys)
            disk->requests.spawn(writeKeyCopy(*disk, list));
}

Result<net::KeyList> readKeyCopy(const std::string& disk) {
    net::KeyList list;
    const auto bytes = readSummed(copyOn(disk), kKindOfFile);
    if (bytes.code() == Code::NotFound) return list;
    TRY_OK(bytes);
    if (!wire::decode(*bytes, list)) return Error(Code::Corrupt, copyOn(disk) + " does not decode");
    return list;
}

} // namespace skua::blocks
