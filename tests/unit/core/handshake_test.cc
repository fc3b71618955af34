// Who may connect, and in which protocol.
#include <sys/stat.h>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include "core/net/group.h"
#include "tests/unit/support/handshake_2.h"
#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

// --- who may come in ----------------------------------------------------------------------------------

TEST_F(Net, RefusesAWrongKey) {
    Credentials wrong = Credentials::client(Keys(kCluster, keyOf(2)), "local");
    Pool stranger(*ring, wrong);
    const auto reply = runBlocking(*ring, stranger.call(server.address(), {}, kSecond));
    EXPECT_EQ(Code::Denied, reply.code());
    EXPECT_NE(std::string::npos, reply.error().detail.find("key refused"));
    EXPECT_EQ(0u, echo.requests);
    EXPECT_EQ(0u, server.connections());
    runBlocking(*ring, stranger.stop());
}

TEST_F(Net, RefusesAKeyUnderAnotherName) {
    Credentials other = Credentials::client(keys, "local");
    other.name = "admin";
    Pool stranger(*ring, other);
    EXPECT_EQ(Code::Denied, runBlocking(*ring, stranger.call(server.address(), {}, kSecond)).code());
    Credentials upstart = Credentials::client(keys, "local");
    upstart.role = Role::kServer;
    Pool second(*ring, upstart);
    EXPECT_EQ(Code::Denied, runBlocking(*ring, second.call(server.address(), {}, kSecond)).code());
    runBlocking(*ring, stranger.stop());
    runBlocking(*ring, second.stop());
}

class NamedKeys : public Net {
protected:
    void change(KeyRow key, KeySettings settings = {}) {
        key.limits.key = "lab-1";
        const KeyVersion next{1, gate.list().version.number + 1};
        gate.install({next, settings, true, {key}});
        gate.hear(next);
    }
    static KeyRow keyOfVersion(u32 version, KeyState state = KeyState::kActive) {
        KeyRow key;
        key.version = version;
        key.state = state;
        return key;
    }
    Result<Message> callWith(Pool& with) {
        return runBlocking(*ring, with.call(server.address(), {Kind::kBlocks, "x", {}}, kMinute));
    }
    Code outcomeOf(const Credentials& credentials) {
        Pool once(*ring, credentials);
        const Code code = callWith(once).code();
        runBlocking(*ring, once.stop());
        return code;
    }
};

TEST_F(NamedKeys, ARevokedKeyLosesItsConnectionsAndHearsWhy) {
    change(keyOfVersion(kLeastNamed));
    Pool named(*ring, Credentials::client(keys, "lab-1", kLeastNamed));
    ASSERT_TRUE(callWith(named));
    change(keyOfVersion(kLeastNamed, KeyState::kRevoked));
    ASSERT_TRUE(until([&] { return server.connections() == 0; }));
    const auto reply = callWith(named);
    EXPECT_EQ(Code::Denied, reply.code());
    EXPECT_TRUE(reply.error().detail.contains("'lab-1' version 100000000 is revoked")) << reply.error().detail;
    runBlocking(*ring, named.stop());
}

TEST_F(NamedKeys, ASecureServerEndsClearConnectionsAndUnnamedKeys) {
    change(keyOfVersion(kLeastNamed));
    const Credentials clear = Credentials::client(keys, "lab-1", kLeastNamed);
    Pool named(*ring, clear);
    ASSERT_TRUE(call("x") && callWith(named));
    EXPECT_FALSE(echo.last.tls);
    change(keyOfVersion(kLeastNamed), {.secure = true});
    ASSERT_TRUE(until([&] { return server.connections() == 0; }));
    EXPECT_EQ(Code::Denied, call("x").code());
    EXPECT_TRUE(callWith(named));
    EXPECT_TRUE(echo.last.tls);
    runBlocking(*ring, named.stop());
}

TEST_F(NamedKeys, BothGenerationsWorkUntilTheOldOneIsRetired) {
    const Generation next = Keys::randomGeneration(kCluster, 1);
    const Keys old_file(kCluster, {{keys.inUse()}}), both(kCluster, {{keys.inUse(), next}}), new_file(kCluster, {{next}});
    EXPECT_EQ(outcomeOf(Credentials::server(new_file, "shard-0")), Code::Unavailable);
    ASSERT_TRUE(Keys(keys).takeGenerations(both));
    change({}, {.generation = 1});
    for (const Keys* file : {&old_file, &both, &new_file}) EXPECT_EQ(outcomeOf(Credentials::server(*file, "shard-0")), Code::Ok);
    EXPECT_FALSE(Keys(keys).takeGenerations(new_file)) << "clients still have keys of the old generation";
    change({}, {.generation = 1, .oldest = 1});
    EXPECT_EQ(outcomeOf(Credentials::server(old_file, "shard-0")), Code::Denied);
    EXPECT_EQ(outcomeOf(Credentials::client(old_file, "local")), Code::Denied);
    EXPECT_EQ(outcomeOf(Credentials::server(both, "shard-0")), Code::Ok);
    EXPECT_EQ(outcomeOf(Credentials::client(new_file, "local")), Code::Ok);
}

TEST_F(NamedKeys, OnlyTheClustersKeyLearnsWhoIsConnected) {
    const Message ask{Kind::kKeys, wire::encode(AskAboutKeys{{}, false, true}), {}};
    EXPECT_EQ(runBlocking(*ring, pool.call(server.address(), ask, kMinute)).code(), Code::NotPermitted);
}

TEST_F(Net, RefusesAnotherCluster) {
    Pool stranger(*ring, Credentials::client(Keys(ClusterId{5}, keyOf(1)), "local"));
    const auto reply = runBlocking(*ring, stranger.call(server.address(), {}, kSecond));
    EXPECT_EQ(Code::Unavailable, reply.code());
    EXPECT_NE(std::string::npos, reply.error().detail.find("another cluster"));
    runBlocking(*ring, stranger.stop());
}

// --- protocols --------------------------------------------------------------------------------------------

struct Met {
    Result<Peer> client = Code::Io, server = Code::Io; // what each side says of the other
};
Task<> keep(Task<Result<Peer>> side, int fd, Result<Peer>& result) {
    result = co_await std::move(side);
    ::close(fd);
}
struct Protocol : testing::Test {
    // The two ends of a socket pair, each made by a function of its fd.
    template <class C, class S>
    Met meet(C client, S server) {
        int fds[2];
        EXPECT_EQ(0, ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds));
        Met met;
        TaskGroup both;
        both.spawn(keep(client(fds[0]), fds[0], met.client));
        both.spawn(keep(server(fds[1]), fds[1], met.server));
        runBlocking(*ring, both.all());
        return met;
    }
    Met meet(Protocols client, Protocols server) {
        return meet([&](int fd) { return openHandshake(*ring, fd, mine, to, client); },
                    [&](int fd) { return serveHandshake(*ring, fd, theirs, everybody, {}, kHandshakeLimit, server); });
    }
    std::unique_ptr<Ring> ring = Ring::makeOrExit();
    const Keys keys{kCluster, keyOf(1)};
    const Admit everybody; // A handshake keeps a reference to it.
    const Credentials mine = Credentials::client(keys, "local"), theirs = Credentials::server(keys, "shard-0");
    const Address to{"server:1"};
};

TEST_F(Protocol, IsTheHighestThatBothSpeak) {
    const auto spoken = [&](Protocols client, Protocols server) {
        const Met met = meet(client, server);
        EXPECT_TRUE(met.client && met.server);
        EXPECT_EQ(met.client->protocol, met.server->protocol);
        return met.client->protocol;
    };
    EXPECT_EQ(spoken({}, {}), kProtocol);
    EXPECT_EQ(spoken({2, 3}, {2, 4}), 3u);
    EXPECT_EQ(spoken({3, 5}, {2, 4}), 4u);
    EXPECT_EQ(spoken({2, 4}, {4, 9}), 4u);
    EXPECT_EQ(spoken({2, 2}, {2, 4}), 2u);
    EXPECT_EQ(spoken({2, 4}, {2, 2}), 2u);
}

TEST_F(Protocol, IsTwoWithAClientOfRelease2) {
    const Met met = meet([&](int fd) { return release2::openHandshake(*ring, fd, mine, to, 2); },
                         [&](int fd) { return serveHandshake(*ring, fd, theirs, everybody, {}); });
    ASSERT_TRUE(met.client) << met.client.error().message();
    ASSERT_TRUE(met.server) << met.server.error().message();
    EXPECT_EQ(met.server->protocol, 2u);
    EXPECT_EQ(met.server->name, "local");
}

TEST_F(Protocol, IsTwoWithAServerOfRelease2) {
    const Met met = meet([&](int fd) { return openHandshake(*ring, fd, mine, to); },
                         [&](int fd) { return release2::serveHandshake(*ring, fd, theirs, everybody, {}, kHandshakeLimit); });
    ASSERT_TRUE(met.client) << met.client.error().message();
    ASSERT_TRUE(met.server) << met.server.error().message();
    EXPECT_EQ(met.client->protocol, 2u);
    EXPECT_EQ(met.client->name, "shard-0");
}

TEST_F(Protocol, IsRefusedByBothNumbersWhereNoneIsInCommon) {
    const auto why = [&](Protocols client, Protocols server) {
        const Met met = meet(client, server);
        EXPECT_EQ(met.client.code(), Code::NotSupported);
        EXPECT_EQ(met.server.code(), Code::NotSupported);
        return met.client.error().detail;
    };
    EXPECT_EQ(why({4, 5}, {2, 3}), "server:1: speaks protocol 2 to 3, this program speaks 4 to 5; upgrade that server");
    EXPECT_EQ(why({2, 3}, {4, 4}), "server:1: speaks protocol 4, this program speaks 2 to 3; upgrade this program");
    const Met old = meet([&](int fd) { return release2::openHandshake(*ring, fd, mine, to, 2); },
                         [&](int fd) { return serveHandshake(*ring, fd, theirs, everybody, {}, kHandshakeLimit, {4, 5}); });
    EXPECT_EQ(old.client.error().detail,
              "server:1: speaks protocol 4, this program speaks 2; use the same release on both sides");
}

TEST_F(Net, SendsNoRequestThatTheServersProtocolCannotExpress) {
    Server old(*ring, Credentials::server(keys, "old"), echo, {.protocols = {2, 2}});
    ASSERT_TRUE(old.listen({"127.0.0.1:0"}));
    const auto ask = [&](u32 level) {
        return runBlocking(*ring, pool.call(old.address(), {Kind::kBlocks, "x", {}, level}, kSecond));
    };
    EXPECT_TRUE(ask(2));
    const auto refused = ask(3);
    EXPECT_EQ(refused.code(), Code::NotSupported);
    EXPECT_EQ(refused.error().detail,
              old.address().text + ": the server speaks protocol 2, but this request needs 3; upgrade that server");
    EXPECT_FALSE(pool.post(old.address(), {Kind::kRaft, "x", {}, 3}));
    EXPECT_EQ(echo.requests, 1u);
    EXPECT_EQ(echo.last.protocol, 2u);
    EXPECT_TRUE(runBlocking(*ring, pool.call(server.address(), {Kind::kBlocks, "x", {}, 3}, kSecond)));
    runBlocking(*ring, old.stop());
}

TEST_F(Net, SendsNoAnswerThatTheClientsProtocolCannotExpress) {
    EXPECT_TRUE(call("newer"));
    Pool old(*ring, Credentials::client(keys, "laptop"), {.protocols = {2, 2}});
    const auto refused = runBlocking(*ring, old.call(server.address(), {Kind::kBlocks, "newer", {}}, kSecond));
    EXPECT_EQ(refused.code(), Code::NotSupported);
    EXPECT_EQ(refused.error().detail, "the answer needs protocol 3, and laptop speaks protocol 2; upgrade the program that asks");
    EXPECT_TRUE(runBlocking(*ring, old.call(server.address(), {Kind::kBlocks, "x", {}}, kSecond)));
    runBlocking(*ring, old.stop());
}

TEST(GroupRequest, ShowsItsBody) {
    GroupRequest request;
    EXPECT_EQ(bodyIn(wire::encode(request)), "");
    request.client = ClientId{~0ull};
    request.body.value = "Clients";
    EXPECT_EQ(bodyIn(wire::encode(request)), "Clients");
    EXPECT_EQ(bodyIn("short"), "");
}

// --- hostile bytes ------------------------------------------------------------------------------------------

TEST_F(Net, SurvivesRandomBytesBeforeTheHandshake) {
    Random random(7);
    for (int i = 0; i < 50; i++) {
        const int fd = dial(server.address());
        std::string bytes(random.below(600), '\0');
        for (char& c : bytes) c = static_cast<char>(random.next());
        if (i % 2 && bytes.size() >= 8) {
            const u32 hello[2] = {0x41554B53, random.oneIn(2) ? kProtocol : 99u};
            std::memcpy(bytes.data(), hello, 8);
        }
        until([&] { return ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) >= 0 || errno != EAGAIN; });
        ::close(fd);
    }
    EXPECT_TRUE(until([&] { return server.unproven() == 0; }));
    EXPECT_EQ(0u, server.connections());
    EXPECT_TRUE(call("still here"));
}

TEST_F(Net, EndsAHandshakeThatTakesTooLong) {
    Server brief(*ring, Credentials::server(keys, "brief"), echo, {.handshake_ns = 100 * kMillisecond});
    ASSERT_TRUE(brief.listen({"127.0.0.1:0"}));
    const int fd = dial(brief.address());
    EXPECT_TRUE(until([&] { return brief.unproven() == 1; }));
    EXPECT_TRUE(until([&] { return brief.unproven() == 0; }));
    char c;
    EXPECT_EQ(0, ::recv(fd, &c, 1, 0));
    ::close(fd);
    runBlocking(*ring, brief.stop());
}

TEST_F(Net, LimitsUnprovenConnections) {
    std::vector<int> fds;
    for (std::size_t i = 0; i < kMaxUnproven + 20; i++) fds.push_back(dial(server.address()));
    ASSERT_TRUE(until([&] { return server.unproven() == kMaxUnproven; }));
    until([&] {
        char c;
        return ::recv(fds.back(), &c, 1, 0) == 0;
    });
    char c;
    EXPECT_EQ(0, ::recv(fds.back(), &c, 1, 0));
    for (const int fd : fds) ::close(fd);
    ASSERT_TRUE(until([&] { return server.unproven() == 0; }));
    EXPECT_TRUE(call("room again"));
}

// --- keys ---------------------------------------------------------------------------------------------

struct Folder {
    std::string path = "/tmp/skua_net_XXXXXX";
    Folder() { EXPECT_NE(nullptr, mkdtemp(path.data())); }
    ~Folder() { std::filesystem::remove_all(path); }
};

TEST(Keys, ComeBackFromTheirFiles) {
    Folder folder;
    const Keys keys = Keys::random(kCluster);
    ASSERT_TRUE(keys.save(folder.path + "/cluster.key"));
    EXPECT_FALSE(keys.save(folder.path + "/cluster.key")); // never overwritten
    const auto back = Keys::load(folder.path + "/cluster.key");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(kCluster, back->cluster());
    EXPECT_EQ(keys.serverKey(), back->serverKey());

    ASSERT_TRUE(Credentials::client(keys, "local", 3).saveClient(folder.path + "/local.key"));
    const auto client = Credentials::loadClient(folder.path + "/local.key");
    ASSERT_TRUE(client) << client.error().message();
    EXPECT_EQ("local", client->name);
    EXPECT_EQ(3u, client->version);
    EXPECT_EQ(keys.clientKey("local", 3), client->key);
}

TEST(Keys, AreReadAsAnyEditorSavesThem) {
    Folder folder;
    const Credentials mine = Credentials::client(Keys::random(kCluster), "local", 3);
    std::string cr_lf, wide = "\xff\xfe";
    for (const char c : mine.clientText()) cr_lf += c == '\n' ? "\r\n" : std::string(1, c);
    for (const char c : cr_lf) wide += std::string{c, '\0'};
    int n = 0;
    for (const std::string& text : {cr_lf, "\xef\xbb\xbf" + cr_lf, wide}) {
        const std::string path = folder.path + "/" + std::to_string(n++) + ".key";
        std::ofstream(path, std::ios::binary) << text;
        ::chmod(path.c_str(), 0600);
        const auto back = Credentials::loadClient(path);
        ASSERT_TRUE(back) << n << back.error().message();
        EXPECT_EQ(mine.key, back->key);
        EXPECT_EQ("local", back->name);
        EXPECT_EQ(3u, back->version);
    }
}

TEST(Keys, AreRefusedWhenOthersCanReadThem) {
    Folder folder;
    const std::string path = folder.path + "/cluster.key";
    ASSERT_TRUE(Keys::random(kCluster).save(path));
    ::chmod(path.c_str(), 0640);
    const auto refused = Keys::load(path);
    ASSERT_EQ(Code::Denied, refused.code());
    EXPECT_NE(std::string::npos, refused.error().detail.find(path));
    EXPECT_NE(std::string::npos, refused.error().detail.find("chmod 600"));
    EXPECT_EQ(Code::NotFound, Keys::load(folder.path + "/none").code());
}

TEST(Keys, AreDifferentForEverythingTheyAreFor) {
    const Keys keys(kCluster, keyOf(1)), other(ClusterId{9}, keyOf(1));
    const std::set<MacKey> all{keys.receiptKey({1}),   keys.receiptKey({2}),   keys.readKeyKey(),
                               keys.serverKey(),       keys.clientKey("a", 1), keys.clientKey("a", 2),
                               keys.clientKey("b", 1), other.serverKey(),      other.clientKey("a", 1)};
    EXPECT_EQ(9u, all.size());
}

} // namespace
} // namespace skua::net
