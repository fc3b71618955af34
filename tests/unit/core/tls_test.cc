// Encrypted connections: what arrives, and what somebody on the way can see or do.
#include "core/net/security/tls.h"
#include <openssl/ssl.h>
#include <cstring>
#include <fstream>
#include "tests/unit/support/handshake_2.h"
#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

std::span<const u8> bytesOf(std::string_view text) { return {reinterpret_cast<const u8*>(text.data()), text.size()}; }

void deliver(Tls& to, std::string_view records) {
    std::memcpy(to.room(true).data(), records.data(), records.size());
    to.arrived(records.size());
}

struct Session {
    explicit Session(u8 server_seed = 1, u64 records_for_a_key = Tls::kRecordsForAKey)
        : client(std::move(Tls::make(Tls::Side::kClient, keyOf(1), records_for_a_key).value())),
          server(std::move(Tls::make(Tls::Side::kServer, keyOf(server_seed)).value())) {}
    // True: both ends have finished.
    bool shake() {
        Result<bool> of_client = false, of_server = false;
        for (int round = 0; round < 2 && of_client && of_server; round++) {
            of_client = client->shake();
            deliver(*server, client->takeRecords());
            of_server = server->shake();
            if (round == 0) deliver(*client, server->takeRecords());
        }
        return of_client && of_server && *of_client && *of_server;
    }
    std::string encrypted(std::string_view plain) {
        EXPECT_TRUE(client->write(bytesOf(plain)));
        return client->takeRecords();
    }
    Result<std::string> decrypted(std::string_view records) {
        deliver(*server, records);
        std::string plain(Tls::kBatchBytes, '\0');
        TRY(const std::size_t size, server->read({reinterpret_cast<u8*>(plain.data()), plain.size()}));
        return plain.substr(0, size);
    }
    std::unique_ptr<Tls> client, server;
};

TEST(Tls, RecordsMayArriveByteByByte) {
    Session s;
    ASSERT_TRUE(s.shake());
    std::string all;
    for (const char c : s.encrypted("some bytes")) all += s.decrypted({&c, 1}).value();
    EXPECT_EQ(all, "some bytes");
}

TEST(Tls, AnotherSecretFailsTheHandshake) {
    Session s(2);
    ASSERT_TRUE(s.client->shake());
    deliver(*s.server, s.client->takeRecords());
    const auto done = s.server->shake();
    ASSERT_EQ(done.code(), Code::Corrupt);
    EXPECT_NE(done.error().detail.find("binder"), std::string::npos) << done.error().detail;
}

TEST(Tls, NoChangedBitYieldsAByte) {
    for (std::size_t at = 0;; at++) {
        Session s;
        ASSERT_TRUE(s.shake());
        std::string records = s.encrypted("some bytes");
        if (at == records.size()) break;
        records[at] = static_cast<char>(records[at] ^ (1 << at % 8));
        const auto plain = s.decrypted(records);
        EXPECT_TRUE(plain.code() == Code::Corrupt || plain->empty()) << "byte " << at; // with a larger length, it waits
    }
}

TEST(Tls, RecordsCannotBeRepeatedOrLeftOut) {
    Session repeated, shortened;
    ASSERT_TRUE(repeated.shake() && shortened.shake());
    const std::string first = repeated.encrypted("first");
    EXPECT_EQ(repeated.decrypted(first).value(), "first");
    EXPECT_EQ(repeated.decrypted(first).code(), Code::Corrupt);
    (void)shortened.encrypted("first");
    EXPECT_EQ(shortened.decrypted(shortened.encrypted("second")).code(), Code::Corrupt);
}

TEST(Tls, TheKeyChangesAfterSoManyRecords) {
    Session s(1, 3);
    ASSERT_TRUE(s.shake());
    std::vector<std::size_t> sizes;
    for (int i = 0; i < 7; i++) {
        const std::string records = s.encrypted("x");
        EXPECT_EQ(s.decrypted(records).value(), "x");
        sizes.push_back(records.size());
    }
    const std::size_t usual = sizes[0], with_update = sizes[3];
    EXPECT_GT(with_update, usual);
    EXPECT_EQ(sizes, (std::vector{usual, usual, usual, with_update, usual, usual, with_update}));
}

TEST(Tls, RandomBytesStopNoProcess) {
    Random random(1);
    for (int i = 0; i < 200; i++) {
        Session s;
        ASSERT_TRUE(s.client->shake());
        std::string hello = s.client->takeRecords();
        for (u64 n = 1 + random.below(4); n > 0; n--) hello[random.below(hello.size())] = static_cast<char>(random.next());
        deliver(*s.server, hello);
        const auto done = s.server->shake();
        EXPECT_TRUE(!done || !*done);
    }
}

TEST(Tls, ACertificateCannotReplaceTheSecret) {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free);
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(X509_new(), X509_free);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 3600);
    ASSERT_TRUE(X509_set_pubkey(certificate.get(), key.get()) && X509_sign(certificate.get(), key.get(), nullptr));
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
    ASSERT_TRUE(SSL_CTX_use_certificate(context.get(), certificate.get()) && SSL_CTX_use_PrivateKey(context.get(), key.get()));
    const std::unique_ptr<SSL, decltype(&SSL_free)> other(SSL_new(context.get()), SSL_free);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
    SSL_set_bio(other.get(), in, out);
    Session s;
    ASSERT_TRUE(s.client->shake());
    const std::string hello = s.client->takeRecords();
    BIO_write(in, hello.data(), static_cast<int>(hello.size()));
    ASSERT_EQ(SSL_get_error(other.get(), SSL_accept(other.get())), SSL_ERROR_WANT_READ);
    std::string answer(BIO_ctrl_pending(out), '\0');
    BIO_read(out, answer.data(), static_cast<int>(answer.size()));
    deliver(*s.client, answer);
    const auto done = s.client->shake();
    ASSERT_EQ(done.code(), Code::Corrupt);
    EXPECT_NE(done.error().detail.find("certificate"), std::string::npos) << done.error().detail;
}

// A client, a server, and between them a relay that records all bytes and may change those of the client.
class Relayed : public testing::Test {
protected:
    static constexpr std::string_view kSecret = "the bytes of a file";
    static constexpr std::size_t kFlagsAt = 18, kHandshakeBytes = 1024;

    void connect(bool client_demands, bool server_demands) {
        server.emplace(*ring, Credentials::server(Keys(kCluster, keyOf(1), server_demands), "blocks-0"), echo);
        pool.emplace(*ring, Credentials::client(Keys(kCluster, keyOf(1), client_demands), "local"));
        ASSERT_TRUE(server->listen({"127.0.0.1:0"}));
        SocketAddress at = parseAddress({"127.0.0.1:0"}).value();
        listening = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        ASSERT_TRUE(::bind(listening, at.get(), at.size) == 0 && ::listen(listening, 1) == 0);
        ASSERT_EQ(::getsockname(listening, at.get(), &at.size), 0);
        address = at.text();
        tasks.spawn(relay());
    }
    void TearDown() override {
        ::shutdown(listening, SHUT_RDWR);
        runBlocking(*ring, pool->stop());
        runBlocking(*ring, server->stop());
        runBlocking(*ring, tasks.all());
        ::close(listening);
    }
    Result<Message> call(std::string body, std::string_view payload = {}) {
        Message request{Kind::kBlocks, std::move(body), payload.empty() ? Buffer() : Buffer::copyOf(payload)};
        return runBlocking(*ring, pool->call(address, std::move(request), kMinute));
    }
    static std::string secrets(std::size_t size) {
        std::string all;
        while (all.size() < size) all += std::string(kSecret) + std::to_string(all.size());
        return all.substr(0, size);
    }
    void expectEchoes() {
        for (const std::size_t size : {1u, 5000u, 300'000u, 1u << 20}) {
            const std::string body = secrets(std::min<std::size_t>(size, 200'000)), payload = secrets(size);
            const auto reply = call(body, payload);
            ASSERT_TRUE(reply) << reply.error().message();
            EXPECT_TRUE(reply->body == body && reply->payload.view() == payload) << size << " bytes";
        }
    }
    bool leaked() const { return seen.find(kSecret) != std::string::npos; }

    Task<> relay() {
        SocketAddress from;
        from.size = sizeof from.storage;
        Operation accept = ring->accept(listening, from.get(), &from.size);
        (void)co_await accept;
        if (accept.result() < 0) co_return;
        const int near = accept.result(), far = dial(server->address());
        TaskGroup both;
        both.spawn(pass(near, far, true));
        both.spawn(pass(far, near, false));
        co_await both.all();
        ::close(near);
        ::close(far);
    }
    Task<> pass(int from, int to, bool of_client) {
        std::string bytes(50'000, '\0');
        for (std::size_t passed = 0;;) {
            Operation receive = ring->recv(from, bytes.data(), bytes.size(), 0);
            (void)co_await receive;
            if (receive.result() <= 0) break;
            const auto size = static_cast<std::size_t>(receive.result());
            if (of_client && flipAt >= passed && flipAt < passed + size) bytes[flipAt - passed] ^= 2;
            passed += size;
            seen.append(bytes, 0, size);
            Operation send = ring->send(to, bytes.data(), size, MSG_WAITALL | MSG_NOSIGNAL);
            (void)co_await send;
        }
        ::shutdown(to, SHUT_RDWR);
    }

    std::unique_ptr<Ring> ring = Ring::makeOrExit();
    Echo echo;
    std::optional<Server> server;
    std::optional<Pool> pool;
    TaskGroup tasks;
    int listening = -1;
    Address address;
    std::size_t flipAt = ~std::size_t{0};
    std::string seen;
};

TEST_F(Relayed, WithoutADemandTheBytesAreInClear) {
    connect(false, false);
    expectEchoes();
    EXPECT_TRUE(leaked());
}

TEST_F(Relayed, TheClientCanDemandTls) {
    connect(true, false);
    expectEchoes();
    EXPECT_FALSE(leaked());
}

TEST_F(Relayed, TheServerCanDemandTls) {
    connect(false, true);
    expectEchoes();
    EXPECT_FALSE(leaked());
}

TEST_F(Relayed, ManyCallsAtOnceAreAllAnswered) {
    connect(true, true);
    TaskGroup calls;
    const auto one = [](Pool& through, Address to, std::size_t size) -> Task<> {
        const std::string payload = secrets(size);
        Message request{Kind::kBlocks, "x", Buffer::copyOf(payload)};
        const auto reply = co_await through.call(to, std::move(request), kMinute);
        EXPECT_TRUE(reply && reply->payload.view() == payload) << size << " bytes";
    };
    for (std::size_t i = 1; i <= kMaxOutstanding; i++) calls.spawn(one(*pool, address, i % 100 == 0 ? 1000 * i : i));
    runBlocking(*ring, calls.all());
    EXPECT_EQ(echo.requests, kMaxOutstanding);
}

TEST_F(Relayed, TheDemandCannotBeRemoved) {
    flipAt = kFlagsAt;
    connect(true, false);
    EXPECT_EQ(call(std::string(kSecret)).code(), Code::Denied);
    EXPECT_EQ(echo.requests, 0u);
    EXPECT_FALSE(leaked());
}

TEST_F(Relayed, AChangedPayloadEndsTheConnection) {
    flipAt = 100 * kHandshakeBytes;
    connect(true, false);
    ASSERT_TRUE(call("x"));
    EXPECT_FALSE(call("x", secrets(2 * flipAt)));
    EXPECT_EQ(echo.requests, 1u);
}

TEST_F(Relayed, AServerThatHasPausedGoesOnWithWhatItHasDecrypted) {
    connect(true, true);
    constexpr std::size_t kCalls = (kMaxHeldBytes >> 20) + 3;
    TaskGroup calls;
    const auto one = [](Pool& through, Address to, Buffer payload) -> Task<> {
        Message request{Kind::kBlocks, "keep", std::move(payload)};
        const auto reply = co_await through.call(to, std::move(request), kMinute);
        EXPECT_TRUE(reply);
    };
    const Buffer large = Buffer::copyOf(secrets(1u << 20));
    for (std::size_t i = 0; i < kCalls; i++) {
        calls.spawn(one(*pool, address, i + 3 < kCalls ? large : Buffer()));
        while (echo.requests <= std::min(i, kCalls - 4)) runBlocking(*ring, sleepFor(*ring, kMillisecond));
    }
    runBlocking(*ring, sleepFor(*ring, 20 * kMillisecond));
    EXPECT_EQ(echo.requests, kCalls - 3);
    for (std::size_t answered = 0; answered < kCalls; runBlocking(*ring, sleepFor(*ring, kMillisecond)))
        for (Reply& reply : std::exchange(echo.kept, {})) reply.send({Kind::kBlocks, "done", {}}), answered++;
    runBlocking(*ring, calls.all());
}

TEST(Tls, KeyFilesKeepTheDemandAndAMisspeltOneIsRefused) {
    const std::string stem = testing::TempDir() + "/tls-" + std::to_string(::getpid()), cluster = stem + ".key",
                      client = stem + "-c.key";
    for (const bool demand : {false, true}) {
        const Keys keys(kCluster, keyOf(1), demand);
        ASSERT_TRUE(keys.save(cluster) && Credentials::client(keys, "local").saveClient(client));
        EXPECT_EQ(Credentials::server(Keys::load(cluster).value(), "s").demands_tls, demand);
        EXPECT_EQ(Credentials::loadClient(client)->demands_tls, demand);
        std::ofstream(cluster, std::ios::app) << (demand ? "tls: yes\n" : "TLS = yes\n");
        EXPECT_EQ(Keys::load(cluster).code(), Code::Invalid);
        ::unlink(cluster.c_str());
        ::unlink(client.c_str());
    }
}

TEST_F(Relayed, AServerThatDemandsTlsTellsAnEarlierReleaseToUpgrade) {
    connect(false, true);
    const int fd = dial(address);
    const Credentials old = Credentials::client(Keys(kCluster, keyOf(1)), "local");
    const auto peer = runBlocking(*ring, release2::openHandshake(*ring, fd, old, address, 2));
    ::close(fd);
    EXPECT_EQ(peer.code(), Code::NotSupported);
    EXPECT_EQ(server->connections(), 0u);
}

TEST(Tls, AClientThatDemandsItRefusesAnEarlierRelease) {
    const auto ring = Ring::makeOrExit();
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    const Keys keys(kCluster, keyOf(1), true);
    const auto serve = [](Ring& on, int fd, Credentials mine) -> Task<> {
        const Admit all;
        const Address from;
        const auto peer = co_await release2::serveHandshake(on, fd, mine, all, from, kMinute);
        EXPECT_FALSE(peer);
    };
    TaskGroup old;
    old.spawn(serve(*ring, ends[0], Credentials::server(keys, "blocks-0")));
    const Credentials mine = Credentials::client(keys, "local");
    const auto peer = runBlocking(*ring, openHandshake(*ring, ends[1], mine, {"there"}));
    ::close(ends[1]);
    runBlocking(*ring, old.all());
    ::close(ends[0]);
    ASSERT_EQ(peer.code(), Code::NotSupported);
    EXPECT_NE(peer.error().detail.find("cannot encrypt"), std::string::npos);
}

} // namespace
} // namespace skua::net
