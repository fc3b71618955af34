// block_refs: do disks hold exactly what the shards refer to? For tests whose block servers are stopped; SKUA_CONFIG names the
// cluster.
//
//   (echo "disk 3"; skua-blocks inspect --list DIR) ... | block_refs
//
// A line for each block that a file needs and that its disk does not have whole ("missing"), and for each that no shard knows
// ("unknown"). Then a line of counts, of blocks on these disks:
//
//   referenced  by spans of files and past versions
//   replaced    by an edit or a repair, lately: readers may still use them
//   garbage     to be erased
//   reserved    of a reservation that lives: a client may still commit them
#include <cstdio>
#include <iostream>
#include <map>
#include <set>
#include "client/cli/admin/admin.h"

using namespace skua;

namespace {

using Blocks = std::map<BlockId, bool>; // bad?
using Disks = std::map<u32, Blocks>;

std::string nameOf(const BlockId& b) {
    return std::to_string(b.content.value) + "." + std::to_string(b.reservation.value) + "." + std::to_string(b.n);
}

Disks readDisks() {
    Disks disks;
    Blocks* disk = nullptr;
    for (std::string line; std::getline(std::cin, line);) {
        unsigned number = 0, n = 0;
        unsigned long long content = 0, reservation = 0;
        if (std::sscanf(line.c_str(), "disk %u", &number) == 1) disk = &disks[number];
        else if (disk && std::sscanf(line.c_str(), "%llu.%llu.%u length=", &content, &reservation, &n) == 3)
            (*disk)[BlockId{ContentId{content}, ReservationId{reservation}, n}] = line.ends_with(" bad");
    }
    return disks;
}

struct Counts {
    u64 referenced = 0, replaced = 0, garbage = 0, reserved = 0, missing = 0, unknown = 0;
};

// The blocks that spans have on the disk; those that are missing there are told.
Task<Result<std::set<BlockId>>> referenced(cli::Client& client, u16 shard, u32 disk, const Blocks& there, Counts& counts) {
    auto& shards = client.metadata.caller;
    const GroupId group = groupOf(ShardId{shard});
    std::set<BlockId> found;
    shard::ServiceContents ask;
    ask.service = BlockServiceId{disk};
    ask.limit = 1000;
    for (bool end = false; !end;) {
        CO_TRY(const auto reply, co_await shards.query(group, ask));
        end = reply.end;
        for (const ContentId content : reply.contents) {
            ask.after = content;
            shard::Spans spans;
            spans.content = content;
            spans.limit = 64;
            for (bool more = true; more;) {
                CO_TRY(const auto some, co_await shards.query(group, spans));
                more = some.more && !some.spans.empty();
                for (const SpanRecord& span : some.spans) {
                    spans.from = span.end();
                    for (const BlockRef& block : span.blocks) {
                        if (block.service.value != disk) continue;
                        found.insert(block.id);
                        counts.referenced++;
                        const auto at = there.find(block.id);
                        if (at != there.end() && !at->second && !block.bad) continue;
                        counts.missing++;
                        std::printf("missing disk=%u block=%s offset=%llu: %s\n", disk, nameOf(block.id).c_str(),
                                    static_cast<unsigned long long>(span.offset),
                                    at == there.end() ? "it is not there"
                                    : at->second      ? "it is bad"
                                                      : "its shard has it as bad");
                    }
                }
            }
        }
    }
    co_return found;
}

// What the shard says of blocks that no span has.
Task<Result<>> judge(cli::Client& client, u16 shard, u32 disk, std::vector<BlockId> others, Counts& counts) {
    const GroupId group = groupOf(ShardId{shard});
    auto& shards = client.metadata.caller;
    shard::TakeGarbage take;
    take.service = BlockServiceId{disk};
    take.limit = 4096;
    CO_TRY(const auto taken, co_await shards.query(group, take));
    const std::set<BlockId> garbage(taken.blocks.begin(), taken.blocks.end());
    for (std::size_t from = 0; from < others.size(); from += 1000) {
        shard::Fate ask;
        ask.service = BlockServiceId{disk};
        for (std::size_t i = from; i < std::min(others.size(), from + 1000); i++) ask.blocks.push_back(others[i]);
        CO_TRY(const auto reply, co_await shards.query(group, ask));
        for (std::size_t i = 0; i < ask.blocks.size(); i++) {
            if (garbage.contains(ask.blocks[i])) counts.garbage++;
            else if (reply.fates[i] == shard::FateOf::kReferenced) counts.replaced++;
            else if (reply.fates[i] == shard::FateOf::kKeep) counts.reserved++;
            else {
                counts.unknown++;
                std::printf("unknown disk=%u block=%s\n", disk, nameOf(ask.blocks[i]).c_str());
            }
        }
    }
    co_return Ok{};
}

Task<Result<>> compare(cli::Client& client, const Disks& disks) {
    Counts counts;
    for (const auto& [disk, there] : disks)
        for (u16 shard = 0; shard < client.cluster.shards(); shard++) {
            CO_TRY(const auto known, co_await referenced(client, shard, disk, there, counts));
            std::vector<BlockId> others;
            for (const auto& [id, bad] : there)
                if (id.content.shard().value == shard && !known.contains(id)) others.push_back(id);
            if (!others.empty()) { CO_TRY_OK(co_await judge(client, shard, disk, std::move(others), counts)); }
        }
    std::printf("referenced=%llu replaced=%llu garbage=%llu reserved=%llu missing=%llu unknown=%llu\n",
                static_cast<unsigned long long>(counts.referenced), static_cast<unsigned long long>(counts.replaced),
                static_cast<unsigned long long>(counts.garbage), static_cast<unsigned long long>(counts.reserved),
                static_cast<unsigned long long>(counts.missing), static_cast<unsigned long long>(counts.unknown));
    co_return Ok{};
}

} // namespace

int main() {
    const Disks disks = readDisks();
    return cli::withProcess({}, [&](client::Process& process) {
        return cli::withClusterKey(process, [&](cli::Client& client, net::Pool&) { return compare(client, disks); });
    });
}
