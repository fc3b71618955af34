#include "client/cli/disk_infos.h"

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

} // namespace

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
