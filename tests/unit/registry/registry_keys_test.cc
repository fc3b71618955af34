// The registry's list of named keys, and the copies that servers keep of it.
#include "core/net/security/gate.h"
#include "tests/unit/support/client_world.h"
#include "tests/unit/support/registry_harness.h"

namespace skua::registry {
namespace {

using net::Refusal;

class NamedKeysTest : public RegistryTest {
protected:
    NamedKeysTest() { level = kLevel; }
    Result<ChangedKey> add(const std::string& name, u64 lives_ns = 0, bool of_setup = false) {
        AddKey request;
        request.limits.key = name;
        request.limits.rights = 0;
        request.secret.version = ++last_version;
        request.lives_ns = lives_ns;
        request.of_setup = of_setup;
        return ask(request);
    }
    u32 rotate(const std::string& name, u64 keep_ns) {
        return ask(RotateKey{name, {++last_version, 0}, keep_ns, std::nullopt}).value().key.version;
    }
    // What a server says that has followed the registry.
    Refusal admitted(const std::string& name, u32 version) {
        lead();
        const net::KeyList list = ask(GetKeys{gate.list().version}).value();
        gate.install(list);
        gate.hear(list.version);
        EXPECT_EQ(gate.list().keys, ask(GetKeys{}).value().keys);
        return gate.admit(name, version).refusal;
    }

    u32 last_version = net::kLeastNamed;
    test::VirtualClock clock;
    net::Keys keys = net::Keys::random(ClusterId{7});
    net::Gate gate{clock, keys};
};

TEST_F(NamedKeysTest, AClientGetsOnlyTheRowOfItsOwnKey) {
    const auto rowsFor = [&](u32 version, const net::Limits* limits) {
        const std::string body = net::encodeRequest(GetKeys{{0, version}});
        EXPECT_TRUE(machine.clientsMayAsk(body));
        raft::Command command{{}, {}, false, false, body};
        if (limits) command.limits = std::make_shared<const net::Limits>(*limits);
        net::KeyList list;
        EXPECT_TRUE(wire::decode(machine.query(kv, now(), command, false)->body, list));
        std::string names;
        for (const net::KeyRow& key : list.keys) names += key.name();
        return names;
    };
    const net::KeyRow lab = add("lab").value().key, office = add("office").value().key;
    EXPECT_EQ(rowsFor(lab.version, &lab.limits), "lab");
    EXPECT_EQ(rowsFor(office.version, &lab.limits), "");
    EXPECT_EQ(rowsFor(office.version, nullptr), "");
    AddKey unlimited;
    unlimited.limits.key = "all";
    unlimited.secret.version = ++last_version;
    const u32 first = ask(unlimited).value().key.version;
    EXPECT_EQ(rowsFor(first, nullptr), "all");
    EXPECT_EQ(rowsFor(first, &lab.limits), "");
    const u32 second = rotate("all", kDay);
    EXPECT_EQ(rowsFor(first, nullptr) + rowsFor(second, nullptr), "allall");
    rotate("all", 0);
    EXPECT_EQ(rowsFor(first, nullptr) + rowsFor(second, nullptr), "");
    EXPECT_FALSE(machine.clientsMayAsk(net::encodeRequest(GetKeys{{1, first}})));
}

TEST_F(NamedKeysTest, ANameThatIsUsedAgainDoesNotReviveItsOldKey) {
    const u32 first = add("lab-1").value().key.version;
    EXPECT_EQ(admitted("lab-1", first), Refusal::kNone);
    EXPECT_EQ(gate.admit("lab-1", first).limits->rights, 0);
    EXPECT_EQ(add("lab-1").code(), Code::Exists);
    ASSERT_TRUE(ask(RevokeKey{"lab-1"}));
    EXPECT_EQ(admitted("lab-1", first), Refusal::kRevoked);
    const u32 second = add("lab-1").value().key.version;
    EXPECT_EQ(admitted("lab-1", second), Refusal::kNone);
    EXPECT_EQ(admitted("lab-1", first), Refusal::kRevoked);
}

TEST_F(NamedKeysTest, TheOldVersionLastsForItsTimeAndRevokingEndsBoth) {
    const u32 first = add("a").value().key.version, second = rotate("a", kDay);
    age += kDay - kSecond;
    EXPECT_EQ(admitted("a", first), Refusal::kNone);
    age += 2 * kSecond;
    EXPECT_EQ(admitted("a", first), Refusal::kRevoked);
    const u32 third = rotate("a", kDay);
    ASSERT_TRUE(ask(RevokeKey{"a"}));
    EXPECT_EQ(admitted("a", second), Refusal::kRevoked);
    EXPECT_EQ(admitted("a", third), Refusal::kRevoked);
}

TEST_F(NamedKeysTest, AKeyExpiresOnlyWhileMostClocksAgree) {
    const u32 version = add("a", kHour).value().key.version;
    age += 2 * kHour;
    raft::Time doubtful = now();
    doubtful.sure = false;
    machine.lead(kv, doubtful, leader);
    EXPECT_TRUE(std::ranges::none_of(leader.proposals, [](const std::string& one) { return net::isOneOf<ExpireKeys>(one); }));
    age += kSecond;
    EXPECT_EQ(admitted("a", version), Refusal::kExpired);
}

TEST_F(NamedKeysTest, AnExpiredKeyCanBeExtendedButARevokedOneCannot) {
    const u32 first = add("a", kHour).value().key.version, second = rotate("a", 2 * kHour);
    age += kHour + kMinute;
    EXPECT_EQ(admitted("a", second), Refusal::kExpired);
    age += kHour;
    ASSERT_TRUE(ask(ExtendKey{"a", kDay}));
    EXPECT_EQ(ask(GetKeys{}).value().keys.at(0).previous, 0u) << "the old version has ended meanwhile";
    EXPECT_EQ(admitted("a", second), Refusal::kNone);
    EXPECT_EQ(admitted("a", first), Refusal::kRevoked);
    age += kDay + kSecond;
    EXPECT_EQ(admitted("a", second), Refusal::kExpired);
    ASSERT_TRUE(ask(RevokeKey{"a"}));
    EXPECT_EQ(ask(ExtendKey{"a", kDay}).code(), Code::Conflict);
    EXPECT_EQ(admitted("a", second), Refusal::kRevoked);
}

TEST_F(NamedKeysTest, AServerGetsOnlyWhatHasChanged) {
    for (int n = 0; n < 50; n++) ASSERT_TRUE(add("key-" + std::to_string(n)));
    const net::KeyVersion had = ask(GetKeys{}).value().version;
    ASSERT_TRUE(ask(RevokeKey{"key-7"}));
    const net::KeyList news = ask(GetKeys{had}).value();
    EXPECT_FALSE(news.whole);
    EXPECT_EQ(news.keys.size(), 1u);
}

TEST_F(NamedKeysTest, ARecoveredRegistrySuspendsAllKeysButThatOfSetup) {
    const u32 laptop = add("laptop").value().key.version, own = add("client", 0, true).value().key.version;
    const auto earlier = kv.rows();
    ASSERT_TRUE(ask(RevokeKey{"laptop"}));
    EXPECT_EQ(admitted("laptop", laptop), Refusal::kRevoked);
    recoveredFrom(earlier);
    EXPECT_EQ(admitted("laptop", laptop), Refusal::kSuspended);
    EXPECT_EQ(admitted("client", own), Refusal::kNone);
    EXPECT_EQ(ask(ResumeKeys{}).value().resumed, 1u);
    EXPECT_EQ(admitted("laptop", laptop), Refusal::kNone);
}

TEST_F(NamedKeysTest, NoRecoveryReopensASecureCluster) {
    ASSERT_TRUE(add("a"));
    const auto earlier = kv.rows();
    EXPECT_EQ(admitted("local", 1), Refusal::kNone);
    ASSERT_TRUE(ask(RaiseKeySettings{{.secure = true}}));
    ASSERT_TRUE(ask(RaiseKeySettings{}));
    EXPECT_EQ(admitted("local", 1), Refusal::kUnnamed);
    recoveredFrom(earlier);
    EXPECT_EQ(admitted("local", 1), Refusal::kUnnamed);
    EXPECT_TRUE(keys.demandsTls());
}

TEST_F(NamedKeysTest, AStartingServerTrustsItsStoredListOnlyAfterTwoSeconds) {
    const u32 version = add("a").value().key.version;
    gate.install(ask(GetKeys{}).value());
    EXPECT_EQ(gate.admit("a", version).refusal, Refusal::kUnknownYet);
    Task<> wait = sleepFor(clock, net::Gate::kTrustsStoredAfter);
    wait.start();
    ASSERT_TRUE(clock.step());
    EXPECT_EQ(gate.admit("a", version).refusal, Refusal::kNone);
    EXPECT_EQ(gate.admit("b", version).refusal, Refusal::kUnknownYet) << "the key may have been made since";
}

TEST_F(NamedKeysTest, AServerThatHasLostItsListWaitsForTheRegistry) {
    gate.lose();
    EXPECT_EQ(gate.admit("local", 1).refusal, Refusal::kUnknownYet);
    EXPECT_EQ(admitted("local", 1), Refusal::kNone);
}

TEST_F(NamedKeysTest, AFullListMakesRoomByForgettingEndedKeys) {
    for (std::size_t n = 0; n < net::kMostKeys; n++) ASSERT_TRUE(add("a-name-that-is-long-" + std::to_string(n)));
    EXPECT_EQ(add("more").code(), Code::TooLarge);
    EXPECT_LT(wire::sizeOf(ask(GetKeys{}).value()), 4u << 20);
    const u32 ended = ask(RevokeKey{"a-name-that-is-long-7"}).value().key.version;
    EXPECT_EQ(admitted("a-name-that-is-long-7", ended), Refusal::kRevoked);
    const u32 more = add("more").value().key.version;
    EXPECT_EQ(admitted("more", more), Refusal::kNone);
    EXPECT_EQ(admitted("a-name-that-is-long-7", ended), Refusal::kRevoked);
}

TEST_F(NamedKeysTest, KeysNeedTheirLevelAndAPlainName) {
    for (const char* name : {"", "a b", "-a", "a\nb", "a\"", "0123456789012345678901234567890123"})
        EXPECT_EQ(add(name).code(), Code::Invalid) << name;
    level = levelFor(Feature::kVolumes) - 1;
    EXPECT_EQ(add("a").code(), Code::NotSupported);
}

} // namespace
} // namespace skua::registry
