// Connections over real sockets, in one process on one ring: what is promised to callers, and what the
// network may do to us.
#include <arpa/inet.h>
#include <fcntl.h>
#include "core/net/local/shared_payloads.h"
#include "core/net/sockets/dial.h"
#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

TEST_F(Net, AnswersCalls) {
    const auto reply = call("hello");
    ASSERT_TRUE(reply) << reply.error().message();
    EXPECT_EQ("hello", reply->body);
    EXPECT_EQ(Kind::kBlocks, reply->kind);
    EXPECT_TRUE(reply->payload.empty());
    EXPECT_EQ("local", echo.last.name);
    EXPECT_EQ(Role::kClient, echo.last.role);
    EXPECT_EQ(1u, echo.last.key_version);
    EXPECT_EQ(1u, server.connections());
}

TEST_F(Net, KeepsOneConnectionForAllCalls) {
    for (int i = 0; i < 10; i++) ASSERT_TRUE(call("x"));
    EXPECT_EQ(1u, pool.stats().connects);
}

Buffer pattern(std::size_t size, u64 seed) {
    Buffer b = Buffer::allocate(size);
    Random random(seed);
    for (std::size_t i = 0; i < size; i++) b.data()[i] = static_cast<u8>(random.next());
    return b;
}

TEST_F(Net, CarriesPayloadsBothWaysIntoAlignedBuffers) {
    for (const std::size_t size : {1ul, 63ul, 64ul, 65ul, 4096ul, 100'001ul, 1ul << 20, (1ul << 20) + 4096, kMaxPayload}) {
        const Buffer sent = pattern(size, size);
        const auto reply = call("with payload", sent);
        ASSERT_TRUE(reply) << reply.error().message();
        EXPECT_EQ("with payload", reply->body);
        ASSERT_EQ(sent.view(), reply->payload.view()) << size;
        EXPECT_EQ(0u, reinterpret_cast<std::uintptr_t>(reply->payload.data()) % 64);
    }
}

TEST_F(Net, CarriesBodiesUpToTheLimit) {
    for (const std::size_t size : {0ul, 1ul, 64ul, 4096ul, 4097ul, 128ul << 10, 200'000ul, kMaxBody}) {
        std::string body(size, 'b');
        if (size) body.back() = 'e';
        const auto reply = call(body, pattern(100, 3));
        ASSERT_TRUE(reply) << size << ": " << reply.error().message();
        EXPECT_TRUE(body == reply->body);
        EXPECT_EQ(100u, reply->payload.size());
    }
}

TEST_F(Net, RefusesWhatIsTooLargeToSend) {
    EXPECT_EQ(Code::TooLarge, call(std::string(kMaxBody + 1, 'x')).code());
    EXPECT_EQ(Code::TooLarge, call("large").code()); // the reply would be
    EXPECT_TRUE(call("still fine"));
}

TEST_F(Net, HandsErrorsThrough) {
    const auto reply = call("fail");
    ASSERT_EQ(Code::Exists, reply.code());
    EXPECT_EQ(77u, reply.error().inode.value);
    EXPECT_EQ(Code::Corrupt, call("nonsense").code());
    EXPECT_EQ(Code::OutcomeUnknown, call("drop").code());
}

Task<> callInto(Pool& pool, Address to, std::string body, u64 limit_ns, std::vector<Result<Message>>& to_results) {
    Message m{Kind::kGroup, std::move(body), {}};
    auto reply = co_await pool.call(to, std::move(m), limit_ns);
    to_results.push_back(std::move(reply));
}

Task<> callWithPayload(Pool& pool, Address to, Buffer payload, std::vector<Result<Message>>& to_results) {
    Message m{Kind::kBlocks, "keep", std::move(payload)};
    auto reply = co_await pool.call(to, std::move(m), 0);
    to_results.push_back(std::move(reply));
}

TEST_F(Net, HasAThousandCallsInFlight) {
    std::vector<Result<Message>> results;
    for (int i = 0; i < 1000; i++) ring->spawn(callInto(pool, server.address(), std::to_string(i), 0, results));
    ring->run();
    ASSERT_EQ(1000u, results.size());
    std::set<std::string> bodies;
    for (const auto& r : results) {
        ASSERT_TRUE(r);
        bodies.insert(r->body);
    }
    EXPECT_EQ(1000u, bodies.size());
    EXPECT_EQ(1u, pool.stats().connects);
}

TEST_F(Net, AnswersInAnyOrder) {
    std::vector<Result<Message>> results;
    ring->spawn(callInto(pool, server.address(), "keep", 0, results));
    ASSERT_TRUE(until([&] { return echo.kept.size() == 1; }));
    ASSERT_TRUE(call("later"));
    EXPECT_TRUE(results.empty());
    echo.kept[0].send({Kind::kGroup, "at last", {}});
    ring->run();
    ASSERT_EQ(1u, results.size());
    EXPECT_EQ("at last", results[0]->body);
}

TEST_F(Net, SaysBusyBeyondAThousandAndTwentyFourCalls) {
    std::vector<Result<Message>> results;
    ASSERT_TRUE(call("connect first"));
    for (std::size_t i = 0; i < kMaxOutstanding; i++) ring->spawn(callInto(pool, server.address(), "keep", 0, results));
    ASSERT_TRUE(until([&] { return echo.kept.size() == kMaxOutstanding; }));
    EXPECT_EQ(Code::Busy, call("one more").code());
    echo.kept.clear();
    ring->run();
    EXPECT_EQ(kMaxOutstanding, results.size());
    EXPECT_TRUE(call("room again"));
}

TEST_F(Net, DoesNotReadMoreThanItHasPromisedToAnswer) {
    // Calls that timed out free their place here, not there.
    std::vector<Result<Message>> results;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 1000; i++) ring->spawn(callInto(pool, server.address(), "keep", 100 * kMillisecond, results));
        ring->run();
    }
    EXPECT_EQ(2000u, results.size());
    EXPECT_EQ(kMaxOutstanding, echo.kept.size());
    echo.kept.clear();
    ASSERT_TRUE(until([&] { return echo.requests == 2000; }));
    echo.kept.clear();
    EXPECT_TRUE(call("fine"));
}

TEST_F(Net, DoesNotHoldMoreThanItHasPromisedBytes) {
    std::vector<Result<Message>> results;
    const Buffer payload = pattern(kMaxPayload, 1);
    ASSERT_TRUE(call("x"));
    for (int i = 0; i < 15; i++) ring->spawn(callWithPayload(pool, server.address(), payload, results));
    ASSERT_TRUE(until([&] { return echo.kept.size() == 15; }));
    for (int i = 0; i < 5; i++) ring->spawn(callWithPayload(pool, server.address(), payload, results));
    ASSERT_TRUE(until([&] { return echo.kept.size() == 16; }));
    for (int i = 0; i < 5; i++) runBlocking(*ring, sleepFor(*ring, kMillisecond));
    EXPECT_EQ(16u, echo.kept.size());
    echo.kept.clear();
    ASSERT_TRUE(until([&] { return echo.requests == 21; }));
    echo.kept.clear();
    ring->run();
    EXPECT_EQ(20u, results.size());
}

TEST_F(Net, TellsThatItDoesNotKnowWhenTimeRanOut) {
    const auto reply = call("keep", {}, 20 * kMillisecond);
    ASSERT_EQ(Code::OutcomeUnknown, reply.code());
    EXPECT_NE(std::string::npos, reply.error().detail.find(server.address().text));
    echo.kept[0].send({Kind::kBlocks, "too late", {}});
    ASSERT_TRUE(until([&] { return pool.stats().late == 1; }));
    EXPECT_EQ("next", call("next")->body);
}

TEST_F(Net, FailsQuicklyWhereNobodyListens) {
    const u64 began = ring->now().value;
    const auto reply = runBlocking(*ring, pool.call(Address{"127.0.0.1:1"}, {}, 2 * kMinute));
    EXPECT_EQ(Code::Unavailable, reply.code());
    EXPECT_NE(std::string::npos, reply.error().detail.find("127.0.0.1:1"));
    EXPECT_LT(ring->now().value - began, kMinute);
    EXPECT_EQ(Code::Unavailable, runBlocking(*ring, pool.call(Address{"nonsense"}, {}, kSecond)).code());
    EXPECT_EQ(Code::Unavailable, runBlocking(*ring, pool.call(Address{""}, {}, kSecond)).code());
}

TEST_F(Net, ResolvesNames) {
    const auto port = server.address().text.substr(server.address().text.rfind(':'));
    const auto reply = runBlocking(*ring, pool.call(Address{"localhost" + port}, {Kind::kBlocks, "x", {}}, 10 * kSecond));
    EXPECT_TRUE(reply) << reply.error().message();
}

TEST_F(Net, ComesBackAfterTheServerWasAway) {
    ASSERT_TRUE(call("x"));
    const Address at = server.address();
    std::vector<Result<Message>> results;
    ring->spawn(callInto(pool, at, "keep", 0, results));
    ASSERT_TRUE(until([&] { return echo.kept.size() == 1; }));
    runBlocking(*ring, server.stop());
    ring->run();
    ASSERT_EQ(1u, results.size());
    EXPECT_EQ(Code::OutcomeUnknown, results[0].code());
    EXPECT_EQ(Code::Unavailable, call("nobody").code());
    echo.kept[0].send({Kind::kGroup, "to a dead connection", {}});

    Server again(*ring, Credentials::server(keys, "blocks-0"), echo);
    ASSERT_TRUE(again.listen({at.text}));
    Result<Message> reply = Code::Unavailable;
    EXPECT_TRUE(until([&] { return (reply = call("back")).has_value(); }));
    runBlocking(*ring, again.stop());
}

TEST_F(Net, TellsTheHandlerThatAConnectionHasEnded) {
    ASSERT_TRUE(call("x"));
    runBlocking(*ring, pool.stop());
    EXPECT_TRUE(until([&] { return echo.closings == 1; }));
}

TEST_F(Net, RefusesAnAddressThatIsTaken) {
    Server second(*ring, Credentials::server(keys, "second"), echo);
    const auto r = second.listen({server.address().text});
    ASSERT_EQ(Code::Exists, r.code());
    EXPECT_NE(std::string::npos, r.error().detail.find(server.address().text));
}

TEST_F(Net, CallsOfAServerShareOneConnection) {
    Pool own(*ring, Credentials::server(keys, "registry-0"));
    for (int i = 0; i < 9; i++) ASSERT_TRUE(runBlocking(*ring, own.call(server.address(), {Kind::kBlocks, "x", {}}, kSecond)));
    EXPECT_EQ(1u, server.connections());
    EXPECT_EQ(Role::kServer, echo.last.role);
    runBlocking(*ring, own.stop());
}

TEST_F(Net, ClosesWhatIsIdle) {
    Pool brief(*ring, Credentials::client(keys, "brief"), {.idle_ns = 10 * kMillisecond});
    ASSERT_TRUE(runBlocking(*ring, brief.call(server.address(), {Kind::kBlocks, "x", {}}, kSecond)));
    EXPECT_TRUE(until([&] { return server.connections() == 0; }));
    EXPECT_TRUE(runBlocking(*ring, brief.call(server.address(), {Kind::kBlocks, "x", {}}, kSecond)));
    runBlocking(*ring, brief.stop());
}

// --- hostile bytes ------------------------------------------------------------------------------------

TEST_F(Net, IgnoresAServerThatIsNone) {
    // Somebody else's port: says something, then nothing.
    const int listening = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    SocketAddress at = *parseAddress(Address{"127.0.0.1:0"});
    ASSERT_EQ(0, ::bind(listening, at.get(), at.size));
    ASSERT_EQ(0, ::listen(listening, 5));
    at.size = sizeof at.storage;
    ::getsockname(listening, at.get(), &at.size);
    std::vector<Result<Message>> results;
    ring->spawn(callInto(pool, at.text(), "x", 10 * kSecond, results));
    int fd = -1;
    ASSERT_TRUE(until([&] { return (fd = ::accept(listening, nullptr, nullptr)) >= 0; }));
    const std::string banner(200, 'S');
    EXPECT_EQ(200, ::send(fd, banner.data(), banner.size(), 0));
    ring->run();
    ASSERT_EQ(1u, results.size());
    EXPECT_EQ(Code::Unavailable, results[0].code());
    EXPECT_NE(std::string::npos, results[0].error().detail.find("not a SkuaFS server"));
    ::close(fd);
    ::close(listening);
}

// Proves itself, then sends `bytes`; the socket.
Task<Result<int>> say(Ring& ring, Credentials mine, Address to, std::string bytes) {
    const int fd = dial(to);
    ::fcntl(fd, F_SETFL, 0);
    auto peer = co_await openHandshake(ring, fd, mine, to);
    if (!peer) {
        ::close(fd);
        co_return peer.error();
    }
    Operation send = ring.send(fd, bytes.data(), bytes.size(), MSG_WAITALL, kSecond);
    (void)co_await send;
    co_return fd;
}
// How the server's side of it ended.
Task<Result<>> misbehave(Ring& ring, Credentials mine, Address to, std::string bytes, bool& ended) {
    CO_TRY(const int fd, co_await say(ring, mine, to, bytes));
    ::shutdown(fd, SHUT_WR);
    char buffer[4096];
    for (;;) {
        Operation op = ring.recv(fd, buffer, sizeof buffer, 0, 5 * kSecond);
        (void)co_await op;
        ended = op.result() == 0 || op.result() == -ECONNRESET;
        if (op.result() <= 0) break;
    }
    ::close(fd);
    co_return Ok{};
}

std::string frame(FrameHeader h, std::string_view body) {
    std::string out(kFrameHeader, '\0');
    h.body_sum = bodySum(body);
    writeHeader(h, reinterpret_cast<u8*>(out.data()));
    out += body;
    out.resize(kFrameHeader + padded(body.size()));
    return out;
}

TEST_F(Net, ClosesAConnectionThatLosesItsPlace) {
    FrameHeader good{.kind = Kind::kBlocks, .call = 1, .body = 4};
    FrameHeader reply = good, large_body = good, large_payload = good, short_body = good, not_offered = good;
    reply.flags = kFlagReply;
    large_body.body = kMaxBody + 1;
    large_payload.payload = kMaxPayload + 1;
    short_body.body = 3;
    not_offered.shared.length = 4096;
    std::string flipped = frame(good, "body"), truncated = frame(good, "body"), bad_sum = frame(good, "body");
    flipped[9] ^= 1;
    truncated.resize(70);
    bad_sum[65] ^= 1;
    const std::string all[] = {std::string(64, 'x'),
                               flipped,
                               truncated,
                               bad_sum,
                               frame(reply, "body"),
                               frame(large_body, "body"),
                               frame(large_payload, "body"),
                               frame(short_body, "body"),
                               frame(not_offered, "body"),
                               "short"};
    for (const auto& bytes : all) {
        bool ended = false;
        const auto r = runBlocking(*ring, misbehave(*ring, Credentials::client(keys, "local"), server.address(), bytes, ended));
        ASSERT_TRUE(r) << r.error().message();
        EXPECT_TRUE(ended);
        EXPECT_EQ(0u, echo.requests);
    }
    EXPECT_TRUE(call("still here"));
}

// That client offers its memory with a large request. It keeps to the socket until a reply has flag 2.
TEST_F(Net, AClientOfThePreviousReleaseKeepsToTheSocketAndStillGetsTheServersOffer) {
    constexpr u32 kBytes = 128u << 10;
    const auto memory = SharedPayloads::make();
    const FrameHeader request{.kind = Kind::kBlocks, .call = 1, .body = 4, .payload = kBytes, .offer = memory->offer()};
    const Buffer payload = pattern(kBytes, 1);
    const std::string bytes = frame(request, "keep") + std::string(payload.view());
    const auto fd = runBlocking(*ring, say(*ring, Credentials::client(keys, "local"), server.address(), bytes + bytes));
    ASSERT_TRUE(fd) << fd.error().message();
    ASSERT_TRUE(until([&] { return echo.kept.size() == 2; }));
    EXPECT_TRUE(echo.payload.view() == payload.view());
    EXPECT_TRUE(memory->take(kBytes).empty()) << "the server has attached";

    (void)echo.kept[0].buffer(kBytes);
    for (Reply& reply : echo.kept) reply.send({Kind::kBlocks, {}, {}});
    u8 replies[2][kFrameHeader];
    ASSERT_TRUE(until([&] { return ::recv(*fd, replies, sizeof replies, MSG_PEEK | MSG_DONTWAIT) == sizeof replies; }));
    for (const u8* reply : replies) EXPECT_EQ(readHeader(reply).value().flags, kFlagReply);
    EXPECT_TRUE(SharedPayloads::attach(readHeader(replies[0]).value().offer));
    ::close(*fd);
}

// Asks `calls` times for a MiB, and reads no answer.
std::string manyQuestions(u64 calls) {
    std::string bytes;
    for (u64 call = 1; call <= calls; call++) bytes += frame({.kind = Kind::kBlocks, .call = call, .body = 4}, "keep");
    return bytes;
}

TEST_F(Net, AnswersThatNobodyReadsHaveOneLimitAndASlowReaderGetsAllOfIts) {
    constexpr u64 kDeaf = 12, kCalls = 100;
    std::vector<int> deaf;
    for (u64 i = 0; i < kDeaf; i++) {
        const auto fd =
            runBlocking(*ring, say(*ring, Credentials::client(keys, "local"), server.address(), manyQuestions(kCalls)));
        ASSERT_TRUE(fd) << fd.error().message();
        deaf.push_back(*fd);
    }
    ASSERT_TRUE(until([&] { return echo.kept.size() == kDeaf * kCalls; }));
    const Buffer answer = pattern(1 << 20, 1);
    std::size_t most = 0;
    for (Reply& reply : echo.kept) {
        reply.send({Kind::kBlocks, {}, answer});
        most = std::max(most, server.unsentBytes());
    }
    EXPECT_GT(most, kMostUnsent / 2);
    EXPECT_LE(most, 2 * kMostUnsent + (2u << 20));
    for (int i = 0; i < 50; i++) {
        const auto got = call("", answer);
        ASSERT_TRUE(got) << i << " " << got.error().message();
        EXPECT_EQ(got->payload.size(), answer.size());
    }
    for (const int fd : deaf) ::close(fd);
    EXPECT_TRUE(until([&] { return echo.closings == kDeaf; }));
    EXPECT_EQ(server.unsentBytes(), 0u);
}

TEST_F(Net, TakesFramesThatComeInPieces) {
    bool ended = false;
    std::string bytes = frame({.kind = Kind::kBlocks, .call = 1, .body = 4}, "body");
    FrameHeader with_payload{.kind = Kind::kBlocks, .call = 2, .body = 0, .payload = 65};
    bytes += frame(with_payload, "") + std::string(128, 'p');
    for (int i = 0; i < 5000; i++) bytes += frame({.kind = Kind::kBlocks, .call = 9, .body = 5}, "again");
    ASSERT_TRUE(runBlocking(*ring, misbehave(*ring, Credentials::client(keys, "local"), server.address(), bytes, ended)));
    EXPECT_EQ(5002u, echo.requests);
}

struct Collect final : FrameSink {
    Result<> received(const FrameHeader& header, Message&& message) override {
        got.push_back(std::to_string(header.call) + ":" + message.body + ":" + std::string(message.payload.view()));
        return Ok{};
    }
    std::vector<std::string> got;
};

TEST(FrameParser, DoesNotCareHowBytesArrive) {
    Random random(3);
    std::string stream;
    std::vector<std::string> sent;
    for (u64 call = 0; call < 200; call++) {
        const std::string body(random.oneIn(20) ? random.below(300'000) : random.below(200), static_cast<char>('a' + call % 26));
        const std::string payload(random.oneIn(3) ? random.below(200'000) : 0, static_cast<char>('A' + call % 26));
        stream += frame({.kind = Kind::kRaft,
                         .call = call,
                         .body = static_cast<u32>(body.size()),
                         .payload = static_cast<u32>(payload.size())},
                        body);
        stream += payload + std::string(padded(payload.size()) - payload.size(), '\0');
        sent.push_back(std::to_string(call) + ":" + body + ":" + payload);
    }
    for (const u64 most : {7ul, 64ul, 1000ul, 1ul << 20}) {
        FrameParser parser;
        Collect sink;
        for (std::size_t at = 0; at < stream.size();) {
            const auto room = parser.room();
            ASSERT_FALSE(room.empty());
            const std::size_t n = std::min({room.size(), stream.size() - at, static_cast<std::size_t>(random.between(1, most))});
            std::memcpy(room.data(), stream.data() + at, n);
            at += n;
            ASSERT_TRUE(parser.arrived(n, sink));
        }
        EXPECT_TRUE(parser.betweenFrames());
        EXPECT_TRUE(sent == sink.got);
    }
}

// A port where nobody listens, another where nobody accepts, and the server's: all of one host.
TEST_F(Net, TriesAllAddressesOfAHost) {
    SocketAddress refuses = *parseAddress(Address{"127.0.0.1:1"}), right = *parseAddress(server.address());
    const int full = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    SocketAddress hangs = *parseAddress(Address{"127.0.0.1:0"});
    ASSERT_EQ(0, ::bind(full, hangs.get(), hangs.size));
    ASSERT_EQ(0, ::listen(full, 0));
    hangs.size = sizeof hangs.storage;
    ::getsockname(full, hangs.get(), &hangs.size);
    std::vector<int> waiting; // until the kernel takes no more
    for (int i = 0; i < 4; i++) waiting.push_back(dial(hangs.text()));
    const u64 began = ring->now().value;
    Dial to_host(*ring, "host:1", {refuses, hangs, right}, 2 * kMinute);
    const auto fd = runBlocking(*ring, to_host.next());
    ASSERT_TRUE(fd) << fd.error().message();
    EXPECT_LT(ring->now().value, began + kMinute);
    SocketAddress peer;
    peer.size = sizeof peer.storage;
    ASSERT_EQ(0, ::getpeername(*fd, peer.get(), &peer.size));
    EXPECT_EQ(server.address(), peer.text());
    ::close(*fd);
    for (const int w : waiting) ::close(w);
    ::close(full);
}

TEST_F(Net, SaysWhichAddressOfAHostRefuses) {
    Dial to_host(*ring, "host:1", {*parseAddress(Address{"127.0.0.1:1"}), *parseAddress(Address{"127.0.0.2:1"})}, kSecond);
    const auto none = runBlocking(*ring, to_host.next());
    ASSERT_EQ(Code::Unavailable, none.code());
    EXPECT_NE(std::string::npos, none.error().detail.find("host:1 (127.0.0.1:1)")) << none.error().detail;
    EXPECT_FALSE(to_host.more());
}

TEST_F(Net, ReachesAServerByItsHostName) {
    Address by_name = server.address();
    by_name.text.replace(0, by_name.text.find(':'), "localhost");
    const auto reply = runBlocking(*ring, pool.call(by_name, {Kind::kBlocks, "hello", {}}, 5 * kSecond));
    EXPECT_TRUE(reply) << reply.error().message();
}

TEST(Address, IsHostAndPort) {
    EXPECT_EQ("127.0.0.1:80", parseAddress(Address{"127.0.0.1:80"})->text().text);
    EXPECT_EQ("[::1]:80", parseAddress(Address{"[::1]:80"})->text().text);
    EXPECT_TRUE(parseAddress(Address{"127.9.9.9:80"})->loopback());
    EXPECT_FALSE(parseAddress(Address{"10.0.0.1:80"})->loopback());
    EXPECT_EQ(Code::NotSupported, parseAddress(Address{"host.example:80"}).code());
    for (const char* bad : {"", ":80", "1.2.3.4", "1.2.3.4:", "1.2.3.4:x", "1.2.3.4:70000", "::1:80"})
        EXPECT_EQ(Code::Invalid, parseAddress(Address{bad}).code()) << bad;
}

} // namespace
} // namespace skua::net
