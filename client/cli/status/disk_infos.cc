#include "client/cli/status/disk_infos.h"

#include <filesystem>
#include <iterator>
#include "client/cli/cluster/local_cluster.h"
#include "client/cli/setup/server_env.h"

namespace skua::cli {

namespace {

Task<> askBlockServer(net::Transport& transport, net::Address server, DiskInfos& infos) {
    net::Message message;
    message.kind = net::Kind::kBlocks;
    message.body = net::encodeRequest(blocks::Info{});
    const auto answer = co_await transport.call(server, std::move(message), kSecond);
    blocks::Info::Reply reply;
    if (!answer || !wire::decode(answer->body, reply)) co_return Ok{};
    for (const blocks::DiskInfo& disk : reply.disks) infos[disk.service.value] = disk;
    co_return Ok{};
}

// The folders of this machine's servers, from the options that `skua setup` or a local cluster has stored.
std::vector<std::string> serverFolders(const std::string& config) {
    if (config.empty()) return {};
    const LocalCluster here(std::filesystem::absolute(config).parent_path().string());
    std::vector<std::string> words;
    for (const std::string& name : here.names())
        if (const auto command = here.commandOf(name)) words.insert(words.end(), command->begin(), command->end());
    std::vector<std::string> folders = ServerEnv::parse(readWhole(here.path("server.env"))).list(Service::kBlocks, "--dir");
    for (std::size_t i = 1; i < words.size(); i++)
        if (words[i - 1] == "--dir") std::ranges::copy(splitList(words[i]), std::back_inserter(folders));
    return folders;
}

} // namespace

std::map<u32, std::string> diskFolders(client::Process& process) {
    client::Cluster& cluster = process.client().cluster;
    DiskInfos infos;
    (void)process.run(askDiskInfos(process.pool(), cluster, infos));
    std::map<u32, std::string> folders;
    for (const auto& [id, info] : infos) folders[id] = info.path;
    if (std::ranges::all_of(cluster.map().disks, [&](const auto& disk) { return folders.contains(disk.id.value); }))
        return folders;
    for (const std::string& folder : serverFolders(process.config().file())) {
        if (std::ranges::any_of(folders, [&](const auto& known) { return known.second == folder; })) continue;
        const auto format = Config::load(folder + "/FORMAT");
        if (!format || format->stored("service").empty() || format->stored("cluster") != toHex(cluster.map().cluster.value))
            continue;
        folders.emplace(static_cast<u32>(std::strtoul(format->stored("service").c_str(), nullptr, 10)), folder);
    }
    return folders;
}

Task<> askDiskInfos(net::Transport& transport, client::Cluster& cluster, DiskInfos& infos) {
    TaskGroup asked;
    for (const registry::ServerRow& row : cluster.map().servers) {
        const auto hint = cluster.serverHints().find(row.id.value);
        if (row.role == registry::ServerRole::kBlocks && hint != cluster.serverHints().end() && hint->second.up)
            asked.spawn(askBlockServer(transport, row.address, infos));
    }
    co_return co_await asked.all();
}

} // namespace skua::cli
