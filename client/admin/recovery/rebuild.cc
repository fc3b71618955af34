#include "client/admin/recovery/rebuild.h"

#include <fmt/format.h>
#include <filesystem>
#include "core/data/summed_file.h"

namespace skua::admin {

namespace fs = std::filesystem;

Result<KeptMap> readMap(const std::string& file, ClusterId cluster) {
    KeptMap kept{file, {}};
    TRY(const std::string bytes, readSummed(file, registry::kMapFile));
    if (!wire::decode(bytes, kept.known)) return Error(Code::Corrupt, fmt::format("{} is of a later release", file));
    if (kept.known.map.cluster != cluster) return Error(Code::Invalid, fmt::format("{} is of another cluster", file));
    return kept;
}

Result<KeptMap> newestMap(const std::string& folder, ClusterId cluster) {
    std::optional<KeptMap> newest;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(folder, ec)) {
        auto one = readMap(entry.path().string() + "/map", cluster);
        if (one && (!newest || newest->known.map.version < one->known.map.version)) newest = std::move(*one);
    }
    if (newest) return *newest;
    return Error(
        Code::NotFound,
        fmt::format("no server in {} has kept a cluster map. Copy the file `map` from the folder of a coordinator or shard "
                    "server on another machine, and name it with --map",
                    folder));
}

Result<> putMap(const std::string& folder, const KeptMap& kept) {
    TRY_OK(durable::makeFolders(folder));
    return writeSummed(folder + "/REBUILD", registry::kMapFile, wire::encode(kept.known));
}

Task<Result<>> checkNoRegistryRuns(net::Pool& pool, std::vector<std::string> addresses) {
    for (const std::string& text : addresses) {
        const net::Address address{text};
        const auto status = co_await hostStatusOf(pool, address);
        if (!status || !status->name.starts_with("registry")) continue;
        co_return Error(
            Code::Exists,
            fmt::format("{0} still runs at {1}. If it has its data, use `skua admin recover-group registry --keep {0}`, which "
                        "loses less. Otherwise stop it, and run this again",
                        status->name, text));
    }
    co_return Ok{};
}

Result<> checkNoRegistryData(const std::string& folder, ClusterId cluster) {
    if (!fs::exists(folder + "/log") || !readMap(folder + "/map", cluster)) return Ok{};
    return Error(Code::Exists, fmt::format("{} has the data of a registry, so start that server. To rebuild the registry without "
                                           "this data, use --discard-data",
                                           folder));
}

} // namespace skua::admin
