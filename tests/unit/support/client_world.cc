#include "tests/unit/support/client_world.h"

#include "blocks/access.h"
#include "cdc/state.h"
#include "core/data/checksum.h"
#include "core/data/fingerprint.h"
#include "core/data/receipt.h"

namespace skua::test {

Task<Result<net::Message>> FakeTransport::callAs(net::LimitsPtr limits, net::Address to, net::Message request, u64 limit_ns) {
    if (request.kind == net::Kind::kGroup) {
        auto answer = co_await group(limits, to.text, std::move(request), limit_ns);
        co_return answer;
    }
    blocks::Request decoded;
    CHECK(wire::decode(request.body, decoded));
    const u32 named = std::visit([](const auto& r) { return r.service.value; }, decoded);
    const u32 id = hardware ? named : static_cast<u32>(std::stoul(to.text.substr(1)));
    Disk& disk = disks.at(id);
    Sleep way(clock_, std::min(disk.fault.delay_ns, limit_ns));
    if (disk.fault.refuse) co_return Error(Code::Unavailable, "connection refused");
    co_await way;
    if (disk.fault.outdated) co_return Error(Code::NotSupported, to.text + ": this server cannot encrypt");
    if (together > 0) {
        const u32 turns = disk.fault.turns;
        if (++here_ < together) co_await others(turns);
        else here_ = 0, gate_.pulse();
    }
    if (disk.fault.silent || disk.fault.delay_ns >= limit_ns) {
        Sleep rest(clock_, limit_ns - std::min(disk.fault.delay_ns, limit_ns));
        co_await rest;
        co_return Error(Code::OutcomeUnknown, "no answer in time");
    }
    if (hardware) {
        const u64 until = clock_.now().value + limit_ns;
        co_await hardware(decoded, request.payload.size());
        if (clock_.now().value > until) co_return Error(Code::OutcomeUnknown, "no answer in time");
    }
    net::Peer peer;
    peer.limits = limits;
    CO_TRY_OK(blocks::checkAccess(keys_, peer, decoded));
    co_return serve(BlockServiceId{id}, disk, decoded, request.payload);
}

void FakeTransport::arriveLate() {
    CHECK(late_.has_value());
    (void)cluster_.askBytes(late_->group, late_->client, late_->body.value, false, false);
    late_.reset();
}

// Each level takes a turn of the ready queue to come back from.
Task<> FakeTransport::others(u32 turns) {
    if (turns > 0) {
        co_await others(turns - 1);
        co_return;
    }
    auto all = gate_.wait(clock_, kMillisecond);
    (void)co_await all;
}

Task<std::string> FakeTransport::askRegistry(std::string body, u64 limit_ns) {
    registry::Request request;
    CHECK(wire::decode(body, request));
    if (std::holds_alternative<registry::GetShards>(request)) {
        registry::GetShards::Reply reply;
        for (u16 s = 0; s < map.map->shards; s++) {
            const auto totals = shard::Totals::get(cluster_.rows(groupOf(ShardId{s})), {});
            reply.inodes.push_back(totals ? static_cast<u64>(totals->inodes) : 0);
        }
        co_return wire::encode(reply);
    }
    const auto* whole = std::get_if<registry::GetMap>(&request);
    const auto get = whole ? registry::GetChanges{whole->since, whole->wait} : std::get<registry::GetChanges>(request);
    if (get.wait && !(get.since < map.map->version)) co_await sleepFor(clock_, limit_ns - kSecond);
    const bool newer = get.since < map.map->version;
    if (whole) co_return wire::encode(registry::GetMap::Reply{newer ? map.map : std::nullopt, map.disks, map.servers});
    registry::GetChanges::Reply reply;
    if (maps_.map() != *map.map) maps_.update(*map.map);
    if (newer) maps_.answer(get.since, reply);
    if (get.hints) {
        hints_.update(map.map->version, {}, map.disks, map.servers);
        hints_.answer(*get.hints, get.servers, reply);
    }
    co_return wire::encode(reply);
}

Task<Result<net::Message>> FakeTransport::group(net::LimitsPtr limits, std::string to, net::Message request, u64 limit_ns) {
    net::GroupRequest ask;
    CHECK(wire::decode(request.body, ask));
    net::GroupReply reply;
    reply.age = cluster_.now().age;
    Sleep way(clock_, 300 * kMicrosecond);
    co_await way;
    const u8 tag = ask.body.value.empty() ? 0 : static_cast<u8>(ask.body.value[0]);
    if (ask.group == kRegistryGroup && !registry_at.empty() && to != registry_at) co_return Error(Code::Unavailable, "refused");
    if (unknown.contains({ask.group, tag})) {
        reply.error = Error(Code::Invalid, "the request does not decode");
    } else if (ask.group == kRegistryGroup && tag == registry::Check::kTag) {
        reply.body.value = wire::encode(registry_check);
    } else if (ask.group == kRegistryGroup && tag == registry::GetLevels::kTag) {
        registry::GetLevels::Reply levels;
        levels.level = levels.ready = kLevel;
        reply.body.value = wire::encode(levels);
    } else if (ask.group == kRegistryGroup) {
        if (registry_away) co_return Error(Code::Unavailable, "refused");
        if (!ask.body.value.empty()) reply.body.value = co_await askRegistry(ask.body.value, limit_ns);
        registry_bytes += reply.body.value.size();
    } else if (shards_away || ask.group == away) {
        co_return Error(Code::Unavailable, "refused");
    } else if (!ask.body.value.empty()) {
        bool heard = true;
        if (kindOf(ask.group) == GroupKind::kShard) {
            shard::Request decoded;
            CHECK(shard::decodeRequest(ask.body.value, decoded));
            const std::string name = std::visit([](auto& r) { return std::string(r.kName); }, decoded);
            asked[name]++;
            heard = name != unanswered;
            if (!heard && !arrives) {
                if (!late_) late_ = ask;
                co_return Error(Code::OutcomeUnknown, "no answer in time");
            }
            if (before) before(name);
        }
        const ClientId client = limits ? limits->idOf(ask.client) : ask.client;
        raft::Answer answer = cluster_.askBytes(ask.group, client, ask.body.value, false, false, limits);
        if (!heard) co_return Error(Code::OutcomeUnknown, "no answer in time");
        reply.error = answer.error;
        reply.body.value = answer.body;
        shard_bytes += answer.body.size();
    }
    net::Message out;
    out.kind = net::Kind::kGroup;
    out.body = wire::encode(reply);
    co_return out;
}

template <class Reply>
static net::Message answerOf(const Reply& reply) {
    net::Message m;
    m.kind = net::Kind::kBlocks;
    m.body = wire::encode(reply);
    return m;
}

static net::Message zerosFor(const blocks::ReadBlock& read) {
    static const Buffer zeros = Buffer::copyOf(std::string(kMaxPiece, '\0'));
    const u64 plain = plainSum(zeros.data(), kPage);
    const BlockMix mix(read.id);
    blocks::ReadBlock::Reply reply;
    for (u32 at = read.offset; at < read.offset + read.length; at += kPage) reply.sums.push_back(plain ^ mix(at / kPage));
    net::Message m = answerOf(reply);
    m.payload = zeros.slice(0, read.length);
    return m;
}

Result<net::Message> FakeTransport::finish(BlockServiceId id, Disk& disk, const BlockId& block, u32 length, u64 sum,
                                           bool fingerprint) {
    Stored& s = disk.blocks[block];
    if (!only_zeros) {
        s.bytes.resize(length);
        std::vector<u64> sums(length / kPage);
        makePageSums(block, 0, reinterpret_cast<const u8*>(s.bytes.data()), sums);
        if (blockSum(block, sums) != sum) return Error(Code::Corrupt, "the sum is wrong");
    }
    s.whole = true;
    s.sum = sum;
    Receipt r{id, disk.incarnation, block, length, sum, {}};
    if (fingerprint)
        r.fingerprint = only_zeros ? Fingerprint{} : fingerprintOf({reinterpret_cast<const u8*>(s.bytes.data()), length});
    sealReceipt(keys_.receiptKey(id), r);
    blocks::FinishBlock::Reply reply;
    reply.receipt = r;
    return answerOf(reply);
}

Result<net::Message> FakeTransport::serve(BlockServiceId id, Disk& disk, const blocks::Request& request, const Buffer& payload) {
    const Fault& fault = disk.fault;
    if (auto* r = std::get_if<blocks::OpenBlock>(&request)) {
        if (r->incarnation != disk.incarnation) return Error(Code::Stale, "another incarnation");
        if (fault.full || r->most >= fault.full_from) return Error(Code::NoSpace, "full");
        disk.blocks[r->id] = {};
        return answerOf(blocks::OpenBlock::Reply{});
    }
    if (auto* r = std::get_if<blocks::Piece>(&request)) {
        CHECK(payload.size() == r->sums.size() * kPage && payload.size() <= kMaxPiece);
        if (only_zeros) return answerOf(Done{});
        if (firstBadPage(r->id, r->offset / kPage, payload.data(), r->sums) != r->sums.size())
            return Error(Code::Corrupt, "bad page");
        auto& bytes = disk.blocks[r->id].bytes;
        if (bytes.size() < r->offset + payload.size()) bytes.resize(r->offset + payload.size());
        std::memcpy(bytes.data() + r->offset, payload.data(), payload.size());
        return answerOf(Done{});
    }
    if (auto* r = std::get_if<blocks::FinishBlock>(&request)) {
        if (!disk.blocks.contains(r->id)) return Error(Code::NotFound, "no such block");
        disk.writes++;
        return finish(id, disk, r->id, r->length, r->sum, r->fingerprint);
    }
    if (auto* r = std::get_if<blocks::WriteBlock>(&request)) {
        if (r->incarnation != disk.incarnation) return Error(Code::Stale, "another incarnation");
        if (fault.full || payload.size() >= fault.full_from) return Error(Code::NoSpace, "full");
        CHECK(payload.size() == r->sums.size() * kPage && payload.size() <= kMaxPiece);
        if (firstBadPage(r->id, 0, payload.data(), r->sums) != r->sums.size()) return Error(Code::Corrupt, "bad page");
        disk.writes++;
        disk.blocks[r->id].bytes = std::string(payload.view());
        return finish(id, disk, r->id, static_cast<u32>(payload.size()), r->sum, r->fingerprint);
    }
    if (auto* r = std::get_if<blocks::ReadBlock>(&request)) {
        disk.reads++;
        auto found = disk.blocks.find(r->id);
        if (found == disk.blocks.end() || fault.forgets || !found->second.whole) return Error(Code::NotFound, "no such block");
        CHECK(r->offset % kPage == 0 && r->length % kPage == 0 && r->length > 0 && r->length <= kMaxPiece);
        if (only_zeros) return zerosFor(*r);
        if (r->offset + r->length > found->second.bytes.size()) return Error(Code::Invalid, "out of the block");
        blocks::ReadBlock::Reply reply;
        reply.sums.resize(r->length / kPage);
        net::Message m;
        Buffer bytes = Buffer::copyOf(std::string_view(found->second.bytes).substr(r->offset, r->length));
        makePageSums(r->id, r->offset / kPage, bytes.data(), reply.sums);
        if (fault.wrong_bytes) bytes.data()[bytes.size() / 2] ^= 1;
        m = answerOf(reply);
        m.payload = bytes;
        return m;
    }
    return answerOf(blocks::Info::Reply{});
}

World::World(u32 services, Policy policy, u16 shards, client::Services::Patience patience)
    : keys_(ClusterId{1}, MacKey{9, 9}),
      cluster(1,
              [this](GroupId g) -> std::unique_ptr<raft::StateMachine> {
                  if (kindOf(g) == GroupKind::kCoordinator) return std::make_unique<cdc::Coordinator>();
                  return std::make_unique<shard::Shard>(keys_, shardDisks);
              }),
      transport(clock, cluster, keys_),
      client(clock, transport, options(patience)),
      fs(client) {
    registry::ClusterMap m;
    m.cluster = ClusterId{1};
    m.version = {1, 1};
    m.shards = shards;
    m.policy = policy;
    registry::ServerRow meta;
    meta.id = ServerId{1};
    meta.name = "meta";
    meta.address.text = "meta";
    m.servers.push_back(meta);
    cdc::CoordinatorConfig coordinator;
    coordinator.cluster = ClusterId{1};
    coordinator.shards = shards;
    cluster.add(kCoordinatorGroup, wire::encode(coordinator));
    m.groups.push_back({kCoordinatorGroup, {{ServerId{1}, 0}}, {}, true, 1, {}});
    for (u16 s = 0; s < shards; s++) {
        shard::ShardConfig config;
        config.cluster = ClusterId{1};
        config.shard = ShardId{s};
        config.shards = shards;
        config.policy = policy;
        cluster.add(groupOf(ShardId{s}), wire::encode(config));
        m.groups.push_back({groupOf(ShardId{s}), {{ServerId{1}, 0}}, {}, true, 1, {}});
    }
    for (u32 i = 1; i <= services; i++) {
        registry::ServerRow server;
        server.id = ServerId{100 + i};
        server.name = "blocks-" + std::to_string(i);
        server.role = registry::ServerRole::kBlocks;
        server.address.text = "b" + std::to_string(i);
        server.domain = "d" + std::to_string(i);
        m.servers.push_back(server);
        registry::DiskRow disk;
        disk.id = BlockServiceId{i};
        disk.server = server.id;
        disk.capacity = 1ull << 40;
        disk.incarnation = Incarnation{1};
        m.disks.push_back(disk);
        transport.map.disks.push_back({disk.id, true, 1ull << 39, 0, 0, 0});
        transport.disks[i];
    }
    transport.map.map = m;
    shardDisks->install(m);
    EXPECT_TRUE(run(client.start(10 * kSecond)));
}

World::~World() {
    client.stop();
    (void)run(client.stopped());
}

void World::moveDisk(u32 service) {
    FakeTransport::Disk& disk = transport.disks.at(service);
    disk.blocks.clear();
    disk.incarnation.value++;
    for (auto& row : transport.map.map->disks)
        if (row.id.value == service) row.incarnation = disk.incarnation;
    transport.map.map->version.number++;
    shardDisks->install(*transport.map.map);
}

} // namespace skua::test
