// Payloads that a local server reads from the caller's memory.
#include "core/net/lend.h"

#include "tests/unit/net_fixture.h"

namespace skua::net {
namespace {

// The call has the only reference to its payload, which is overwritten as soon as it is released.
Task<> echoOnce(Pool& pool, Address to, BufferPool& buffers, char letter) {
    Message request{Kind::kBlocks, "echo", buffers.take()};
    std::ranges::fill(request.payload.span(), letter);
    const auto reply = co_await pool.call(to, std::move(request), kMinute);
    EXPECT_TRUE(reply && reply->payload.view() == std::string(buffers.bufferSize(), letter)) << letter;
    co_return Ok{};
}

TEST_F(Net, KeepsLentPayloadsUntilTheyAreAnswered) {
    constexpr u32 kCalls = 16; // together more than a socket takes
    BufferPool buffers(1u << 20, kCalls);
    TaskGroup calls;
    for (u32 i = 0; i < kCalls; i++) calls.spawn(echoOnce(pool, server.address(), buffers, static_cast<char>('a' + i)));
    while (calls.running() > 0) {
        runBlocking(*ring, sleepFor(*ring, 10 * kMicrosecond));
        const Buffer released = buffers.take();
        std::ranges::fill(released.span(), 0);
    }
}

TEST(Lend, NeitherWaitsForAFullSocketNorDiesOfAClosedOne) {
    const std::vector<u8> first(4u << 20, 1), second(4u << 20, 2);
    for (const auto* bytes : {&first, &second}) { // the second socket must not get what the first one refused
        int ends[2];
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        const std::size_t taken = lendToLocalPeer(ends[0], *bytes);
        EXPECT_LT(taken, bytes->size());
        std::vector<u8> got(taken);
        if (taken > 0) ::recv(ends[1], got.data(), taken, MSG_WAITALL); // a container may forbid vmsplice
        EXPECT_TRUE(std::equal(got.begin(), got.end(), bytes->begin()));
        ::close(ends[1]);
        EXPECT_EQ(lendToLocalPeer(ends[0], *bytes), 0u);
        ::close(ends[0]);
    }
}

} // namespace
} // namespace skua::net
