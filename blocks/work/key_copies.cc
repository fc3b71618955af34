#include "blocks/work/key_copies.h"

#include "core/base/log.h"
#include "core/data/summed_file.h"

namespace skua::blocks {

namespace {

constexpr const char* kKindOfFile = "skua keys";
std::string copyOn(const std::string& disk) { return disk + "/keys"; }

} // namespace

void KeyCopies::update() {
    for (const auto& disk : service_.disks())
        if (disk->keys_version < service_.gate().list().version && !service_.stopping() && writing_.insert(disk.get()).second)
            disk->requests.spawn(write(*disk));
}

Task<> KeyCopies::write(Served& disk) {
    static log::OncePerSecond often;
    const net::KeyList& list = service_.gate().list();
    // Without its folder, the disk's path belongs to another file system.
    while (disk.keys_version < list.version && disk.store->health().present()) {
        disk.keys_version = list.version;
        const std::string bytes = wire::encode(list);
        auto job = disk.store->io().run(Access::kWrite, [&] { return writeSummed(copyOn(disk.disk.dir()), kKindOfFile, bytes); });
        const auto written = co_await std::move(job);
        if (!written && often.allow()) log::warn("the list of keys is not kept why=\"{}\"", written.error().message());
    }
    writing_.erase(&disk);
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
