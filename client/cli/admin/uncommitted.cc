#include "client/cli/admin/uncommitted.h"

#include <fmt/format.h>

namespace skua::cli {

namespace {

constexpr u64 kListWithin = 10 * kSecond;

Task<Result<bool>> anyUncommitted(client::Client& client, const std::vector<blocks::BlockInfo>& blocks) {
    std::map<ShardId, shard::CountUncommitted> questions;
    for (const blocks::BlockInfo& block : blocks)
        if (block.id.content.shard().value < client.cluster.shards())
            questions[block.id.content.shard()].blocks.push_back(block.id);
    for (const auto& question : questions) {
        const auto count = co_await client.metadata.caller().query(groupOf(question.first), question.second);
        if (count.code() == Code::Invalid || count.code() == Code::NotSupported) continue; // an earlier release or level
        if (!count) co_return count.error();
        if (count->blocks > 0) co_return true;
    }
    co_return false;
}

} // namespace

Task<Result<>> checkNoUncommittedBlocks(client::Client& client, BlockServiceId disk) {
    blocks::ListBlocks list;
    list.service = disk;
    list.limit = blocks::kMaxIdsPerMessage;
    for (;;) {
        const auto listed = co_await client.services.ask(disk, list, Buffer(), kListWithin);
        if (!listed || listed->reply.blocks.empty()) co_return Ok{};
        CO_TRY(const bool any, co_await anyUncommitted(client, listed->reply.blocks));
        if (any) break;
        if (listed->reply.end) co_return Ok{};
        list.after = listed->reply.blocks.back().id;
    }
    co_return Error(
        Code::NotPermitted,
        fmt::format("{} has blocks of a file that is still being written; try again in a minute, or when the writer has "
                    "finished (if it was killed, in an hour)",
                    client.services.describe(disk)));
}

} // namespace skua::cli
