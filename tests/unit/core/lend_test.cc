// Payloads that a local server reads from the caller's memory.
#include "core/net/local/lend.h"

#include <fcntl.h>
#include <sys/uio.h>
#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

// The call has the only reference to its payload, which is overwritten as soon as it is released.
Task<> echoOnce(Pool& pool, Address to, BufferPool& buffers, char letter, u32& echoed) {
    Message request{Kind::kBlocks, "echo", buffers.take()};
    std::ranges::fill(request.payload.span(), letter);
    const auto reply = co_await pool.call(to, std::move(request), kMinute);
    echoed += reply && reply->payload.view() == std::string(buffers.bufferSize(), letter);
}

// A container may forbid the system call. Then nothing is lent, and these tests would show nothing.
bool mayLend() {
    int ends[2];
    if (::pipe(ends) != 0) return false;
    char byte = 0;
    const iovec one{&byte, 1};
    const bool allowed = ::vmsplice(ends[1], &one, 1, 0) == 1;
    for (const int end : ends) ::close(end);
    return allowed;
}

TEST_F(Net, KeepsLentPayloadsUntilTheyAreAnswered) {
    if (!mayLend()) GTEST_SKIP() << "vmsplice is forbidden here";
    constexpr u32 kCalls = 16; // together more than a socket takes
    BufferPool buffers(1u << 20, kCalls);
    u32 echoed = 0;
    TaskGroup calls;
    for (u32 i = 0; i < kCalls; i++) calls.spawn(echoOnce(pool, server.address(), buffers, static_cast<char>('a' + i), echoed));
    while (calls.running() > 0) {
        runBlocking(*ring, sleepFor(*ring, 10 * kMicrosecond));
        const Buffer released = buffers.take();
        std::ranges::fill(released.span(), 0);
    }
    EXPECT_EQ(echoed, kCalls);
}

TEST(Lend, NeitherWaitsForAFullSocketNorDiesOfAClosedOne) {
    if (!mayLend()) GTEST_SKIP() << "vmsplice is forbidden here";
    const std::vector<u8> first(4u << 20, 1), second(4u << 20, 2);
    for (const auto* bytes : {&first, &second}) { // the second socket must not get what the first one refused
        int ends[2];
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        const std::size_t taken = lendToLocalPeer(ends[0], *bytes);
        ASSERT_GT(taken, 0u);
        EXPECT_LT(taken, bytes->size());
        std::vector<u8> got(taken);
        ASSERT_EQ(::recv(ends[1], got.data(), taken, MSG_DONTWAIT), static_cast<ssize_t>(taken));
        EXPECT_EQ(::recv(ends[1], got.data(), 1, MSG_DONTWAIT), -1) << "it has sent more than it says";
        EXPECT_TRUE(std::equal(got.begin(), got.end(), bytes->begin()));
        ::close(ends[1]);
        EXPECT_EQ(lendToLocalPeer(ends[0], *bytes), 0u);
        ::close(ends[0]);
    }
}

} // namespace
} // namespace skua::net
