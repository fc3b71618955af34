// What a client's key is enough for: files, and nothing that changes the cluster.
#include "core/net/security/rights.h"
#include <gtest/gtest.h>
#include <set>
#include "cdc/messages.h"
#include "cdc/state.h"
#include "core/net/group_caller.h"
#include "core/store/kv_memory.h"
#include "raft/host/server.h"
#include "registry/state.h"
#include "shard/state.h"

namespace skua {
namespace {

const net::Keys kKeys = net::Keys::random(ClusterId{1});

// The names of those requests of a role that a client may make; each with its default fields.
template <class Request, std::size_t... I>
std::set<std::string> allowed(const raft::StateMachine& machine, std::index_sequence<I...>) {
    std::set<std::string> names;
    (
        [&] {
            using Op = std::variant_alternative_t<I, Request>;
            if (machine.clientsMayAsk(net::encodeRequest(Op{}))) names.insert(std::string(Op::kName));
        }(),
        ...);
    return names;
}
template <class Request>
std::set<std::string> allowed(const raft::StateMachine& machine) {
    return allowed<Request>(machine, std::make_index_sequence<std::variant_size_v<Request>>());
}

TEST(Rights, AClientOnlyReadsTheRegistry) {
    EXPECT_EQ(allowed<registry::Request>(registry::Registry()),
              (std::set<std::string>{"Check", "GetChanges", "GetLevels", "GetMap", "GetOwnKey", "GetShards"}));
}

TEST(Rights, AClientDoesNotSpeakForServersToShardsAndCoordinators) {
    const shard::Shard shard(kKeys);
    const auto files = allowed<shard::Request>(shard);
    for (const char* of_servers :
         {"Fate",        "ServiceContents", "TakeGarbage", "ReplaceBlock", "DoneGarbage",  "RetireService",
          "TakeRepairs", "TakeMoves",       "Deliver",     "Step",         "Purge",        "Delivered",
          "ReportQuota", "FreeSooner",      "OfferBlocks", "AdoptBlocks",  "FindGarbage",  "SetShardCount",
          "RankVolumes", "OrderDirectory",  "Freeze",      "Cut",          "DropSnapshot", "RecordParity"})
        EXPECT_FALSE(files.contains(of_servers)) << of_servers;
    EXPECT_EQ(files.size(), std::variant_size_v<shard::Request> - 24);
    EXPECT_EQ(allowed<cdc::Request>(cdc::Coordinator()).size(), std::variant_size_v<cdc::Request> - 4);
}

TEST(Rights, ThePolicyOfTheRootIsTheClusters) {
    const shard::Shard shard(kKeys);
    shard::SetPolicy policy;
    policy.dir = kRoot;
    EXPECT_FALSE(shard.clientsMayAsk(net::encodeRequest(policy)));
    policy.dir = InodeId::make(InodeType::kDirectory, 7, ShardId{0});
    EXPECT_TRUE(shard.clientsMayAsk(net::encodeRequest(policy)));
}

TEST(Rights, ARequestThatNobodyListedNeedsTheClustersKey) {
    for (const u8 tag : {u8{0}, u8{63}, u8{200}, u8{255}}) {
        const std::string unknown(1, static_cast<char>(tag));
        EXPECT_FALSE(registry::Registry().clientsMayAsk(unknown));
        EXPECT_FALSE(shard::Shard(kKeys).clientsMayAsk(unknown));
        EXPECT_FALSE(cdc::Coordinator().clientsMayAsk(unknown));
    }
}

// Says for which client it was asked.
struct Mirror final : raft::StateMachine {
    Class classify(std::string_view) const override { return Class::kQuery; }
    bool clientsMayAsk(std::string_view) const override { return true; }
    bool anyMemberAnswers(std::string_view) const override { return true; }
    void apply(store::Transaction&, raft::Time, const raft::Command&, raft::Outcome&) override {}
    std::optional<raft::Answer> query(const store::Reader&, raft::Time, const raft::Command& c, bool) override {
        return raft::Answer{{}, wire::encode(c.client)};
    }
};

// Id 0 owns the reservations of repair.
TEST(Rights, AKeyWithLimitsCannotChooseItsClientId) {
    store::KvMemory kv;
    raft::Server server(kv, [](GroupId) { return std::make_unique<Mirror>(); }, 1);
    raft::Effects out;
    const raft::Moment now{Monotonic{kHour}, Wall{1'700'000'000 * kSecond}};
    const auto turn = [&] {
        server.flush(now, out);
        while (const u64 write = std::exchange(out.write, 0)) server.durable(now, write, out), server.flush(now, out);
    };
    server.begin(now, out);
    server.hostRequest(now, 1, net::encodeRequest(raft::Format{kKeys.cluster(), kCoordinatorGroup, {}, {}, {}}), out);
    turn();
    u64 token = 1;
    for (const char* key : {"lab-1", "lab-2"})
        for (const ClientId chosen : {ClientId{0}, ClientId{7}}) {
            const auto limits = std::make_shared<const net::Limits>(net::Limits{key, {}, 0, std::nullopt});
            const net::GroupRequest request{kCoordinatorGroup, chosen, {}, {}, {}, {"?"}};
            server.arrive(++token, {1, false, kLevel, limits}, wire::encode(request), out);
        }
    turn();
    std::set<std::string> ids{wire::encode(ClientId{0}), wire::encode(ClientId{7})};
    for (const auto& given : out.replies) {
        EXPECT_EQ(given.reply.error.code, Code::Ok) << given.reply.error.message();
        ids.insert(given.reply.body.value);
    }
    EXPECT_EQ(ids.size(), 6u);
}

TEST(Rights, AClientIsRefusedBeforeAnythingIsLogged) {
    store::KvMemory kv;
    raft::Server server(kv, [](GroupId) { return std::make_unique<registry::Registry>(); }, 1);
    raft::Effects out;
    const raft::Moment now{Monotonic{kHour}, Wall{1'700'000'000 * kSecond}};
    server.begin(now, out);
    registry::RegistryConfig config;
    config.cluster = kKeys.cluster();
    raft::Format format;
    format.cluster = kKeys.cluster();
    format.group = kRegistryGroup;
    format.config.value = wire::encode(config);
    server.hostRequest(now, 1, net::encodeRequest(format), out);
    server.flush(now, out);
    out = {};
    registry::SetDisk remove;
    remove.id = BlockServiceId{1};
    remove.state = registry::DiskState::kRemoved;
    net::GroupRequest request;
    request.group = kRegistryGroup;
    request.client = ClientId{7};
    request.request = request.lowest = RequestId{1};
    request.body.value = net::encodeRequest(remove);
    server.arrive(2, {1, false}, wire::encode(request), out);
    server.flush(now, out);
    EXPECT_TRUE(out.log.empty());
    ASSERT_EQ(out.replies.size(), 1u);
    EXPECT_EQ(out.replies[0].reply.error.code, Code::NotPermitted);
}

} // namespace
} // namespace skua
