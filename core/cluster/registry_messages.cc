// Every program links this file.
#include "core/cluster/registry_messages.h"

namespace skua::registry {

std::optional<RegistryConfig> configInRow(std::string_view key, std::string_view value) {
    RegistryConfig config;
    const u8* const bytes = reinterpret_cast<const u8*>(value.data());
    if (key != std::string_view(&kMetaTable, 1) || !wire::get(bytes, bytes + value.size(), config)) return std::nullopt;
    return config;
}

raft::Format formatOfRegistry(RegistryConfig config, const std::map<std::string, u64>& stores_by_name) {
    raft::Format format;
    format.cluster = config.cluster;
    format.group = kRegistryGroup;
    format.made = Wall{1};
    for (const auto& [name, store] : stores_by_name) {
        ServerRow row;
        row.id = ServerId{static_cast<u32>(config.registries.size() + 1)};
        row.name = row.domain = name;
        row.role = ServerRole::kRegistry;
        row.store = store;
        format.members.push_back({row.id, row.store});
        config.registries.push_back(std::move(row));
    }
    format.config.value = wire::encode(config);
    return format;
}

} // namespace skua::registry
