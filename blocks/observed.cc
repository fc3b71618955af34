#include "blocks/observed.h"

namespace skua::blocks {

net::Observed observed(const Service& service) {
    net::Observed all;
    all.troubles = service.troubles();
    all.samples.push_back(
        {"skua_build_info", "Release and role of this process; always 1", {{"release", SKUA_VERSION}, {"role", "blocks"}}, 1});
    std::vector<DiskInfo> disks;
    for (const auto& disk : service.disks()) disks.push_back(service.infoOf(*disk));
    auto each = [&](const char* name, const char* help, auto value) {
        for (std::size_t i = 0; i < disks.size(); i++)
            all.samples.push_back({name,
                                   help,
                                   {{"disk", std::to_string(disks[i].service.value)}, {"folder", disks[i].path}},
                                   static_cast<double>(value(disks[i], *service.disks()[i]))});
    };
    const auto of = [&each](const char* name, const char* help, auto DiskInfo::* field) {
        each(name, help, [field](const DiskInfo& d, const Served&) { return d.*field; });
    };
    each("skua_disk_takes_blocks", "1 if new blocks are written to the disk",
         [](const DiskInfo&, const Served& d) { return d.takesBlocks(); });
    of("skua_disk_capacity_bytes", "Size of the disk", &DiskInfo::capacity);
    of("skua_disk_used_bytes", "Space that blocks use", &DiskInfo::used);
    of("skua_disk_free_bytes", "Space for new blocks", &DiskInfo::free);
    of("skua_disk_blocks", "Blocks on the disk", &DiskInfo::blocks);
    of("skua_disk_bad_blocks", "Blocks that cannot be read", &DiskInfo::bad);
    of("skua_disk_written_bytes_total", "Bytes of blocks that were written", &DiskInfo::written_bytes);
    of("skua_disk_read_bytes_total", "Bytes of blocks that were read", &DiskInfo::read_bytes);
    of("skua_disk_erased_blocks_total", "Blocks that were erased", &DiskInfo::erased_blocks);
    of("skua_disk_errors_total", "Errors that the disk reported", &DiskInfo::errors);
    each("skua_disk_busy_seconds_total", "Time in which the disk was reading, writing or syncing blocks",
         [](const DiskInfo&, const Served& d) { return static_cast<double>(d.store->io().meter().busyNs()) / 1e9; });
    const auto ofCache = [&each](const char* name, const char* help, u64 CacheFigures::* field) {
        each(name, help, [field](const DiskInfo&, const Served& d) { return d.store->reader().cacheFigures().*field; });
    };
    ofCache("skua_disk_cache_limit_bytes", "Memory that the disk's cache may use", &CacheFigures::limit_bytes);
    ofCache("skua_disk_cache_bytes", "Memory that the disk's cache uses", &CacheFigures::bytes);
    ofCache("skua_disk_cache_hit_bytes_total", "Bytes that were read without a disk request of their own",
            &CacheFigures::hit_bytes);
    ofCache("skua_disk_fetches_total", "Read requests to the disk", &CacheFigures::fetches);
    ofCache("skua_disk_fetched_bytes_total", "Bytes of read requests to the disk, with checksums and read-ahead",
            &CacheFigures::fetched_bytes);
    return all;
}

} // namespace skua::blocks
