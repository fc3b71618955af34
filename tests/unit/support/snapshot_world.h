// SnapshotWorld: a World with the volume /v, whose disks erase what the shards give up.
#pragma once

#include "shard/snapshots/rows.h"
#include "tests/common/diary.h"
#include "tests/common/shard_invariants.h"
#include "tests/unit/support/keyed_client.h"

namespace skua::test {

class SnapshotWorld : public World {
public:
    static constexpr u16 kShards = 3;
    SnapshotWorld() : World(8, geometry::defaultPolicy(8), kShards), volume{newVolume(*this, "/v"), "/v"} {}

    Tree tree(const std::string& path) {
        auto read = run(TreeReader::read(client, path));
        EXPECT_TRUE(read) << read.error().message();
        return read ? *read : Tree();
    }
    Result<client::SnapshotInfo> take(const std::string& name) { return run(client::createSnapshot(client, volume, name, "")); }
    Code remove(const std::string& name) { return run(client::deleteSnapshot(client, volume, name)).code(); }
    void write(Diary& diary, u64 steps) {
        for (; steps > 0; steps--) {
            const auto names = run(TreeReader::read(client, "/v", TreeReader::Bytes::kSkipped));
            (void)run(diary.step(names.value()));
        }
    }

    // Past versions end, and block servers erase each block whose fate is to die.
    void passDays() {
        for (int day = 0; day < 4; day++) {
            cluster.advance(30 * kDay);
            cluster.settle();
        }
        for (auto& [service, disk] : transport.disks)
            std::erase_if(disk.blocks, [&, service](const auto& one) { return isDead(BlockServiceId{service}, one.first); });
    }
    u64 blocks() const {
        u64 all = 0;
        for (const auto& [_, disk] : transport.disks) all += disk.blocks.size();
        return all;
    }
    template <class Table>
    u64 rowsIn() {
        u64 all = 0;
        for (u16 s = 0; s < kShards; s++)
            Table::scan(cluster.rows(groupOf(ShardId{s})), typename Table::All{},
                        [&](const auto&, const auto&) { return ++all > 0; });
        return all;
    }
    std::vector<std::string> problems() {
        std::vector<std::string> all;
        for (u16 s = 0; s < kShards; s++)
            for (std::string& one : shard::invariants::checkShard(cluster.rows(groupOf(ShardId{s}))))
                all.push_back(std::move(one));
        return all;
    }
    // As a server asks.
    template <class Request>
    Result<typename Request::Reply> tell(ShardId shard, const Request& request) {
        const raft::Answer answer = cluster.askBytes(groupOf(shard), {}, net::encodeRequest(request), true, false);
        typename Request::Reply reply{};
        if (answer.error.code != Code::Ok || !wire::decode(answer.body, reply)) return answer.error;
        return reply;
    }

    const client::VolumeRef volume;

private:
    bool isDead(BlockServiceId service, const BlockId& block) {
        return tell(block.content.shard(), shard::Fate{service, {block}}).value().fates.at(0) == shard::FateOf::kDead;
    }
};

} // namespace skua::test
