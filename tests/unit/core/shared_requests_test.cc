// Requests whose payloads a local server reads in the client's memory.
#include "core/net/shared_requests.h"

#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

constexpr std::size_t kPiece = 1u << 20;

class SharingRequests : public Net {
protected:
    void SetUp() override { ASSERT_TRUE(call("connect")); }

    // Whether the server has the client's own bytes instead of a copy.
    bool arrivesInPlace(const Buffer& payload) {
        std::ranges::fill(payload.span(), 'a');
        const auto echoed = call("remember", payload);
        EXPECT_TRUE(echoed && echoed->payload.view() == payload.view());
        payload.data()[0] = 'b';
        return echo.remembered.view() == payload.view();
    }
};

TEST_F(SharingRequests, PayloadsArriveInPlaceOnceTheServerHasAttached) {
    const Buffer first = pool.sharedBuffer(4 * kPiece), second = pool.sharedBuffer(4 * kPiece);
    EXPECT_FALSE(arrivesInPlace(first.slice(0, kPiece))); // it carries the offer
    EXPECT_TRUE(arrivesInPlace(first.slice(kPiece, kPiece)));
    EXPECT_TRUE(arrivesInPlace(second.slice(3 * kPiece, kPiece)));
    EXPECT_FALSE(arrivesInPlace(second.slice(64, kPiece)));
    EXPECT_FALSE(arrivesInPlace(Buffer::allocate(kPiece)));
}

TEST_F(SharingRequests, ANewConnectionGetsANewOffer) {
    const Buffer payload = pool.sharedBuffer(kPiece);
    for (u64 connection = 1; connection <= 2; connection++) {
        EXPECT_FALSE(arrivesInPlace(payload));
        EXPECT_TRUE(arrivesInPlace(payload));
        pool.drop(server.address(), ring->now());
        ASSERT_TRUE(until([&] { return echo.closings == connection && call("connect"); }));
    }
}

TEST(SharedRequests, ABufferIsGivenOutAgainOnlyWhenAllItsSlicesAreReleased) {
    const auto client = std::make_shared<SharedRequests>();
    std::vector<Buffer> slices;
    for (Buffer b = client->take(kPiece); !b.empty(); b = client->take(kPiece)) slices.push_back(b.slice(0, 1));
    ASSERT_EQ(slices.size(), SharedRequests::kBuffers);
    const u8* const released = std::exchange(slices[7], Buffer()).data();
    EXPECT_EQ(client->take(kPiece).data(), released);
}

TEST(SharedRequests, APayloadOutlivesTheClientAndTheConnection) {
    auto client = std::make_shared<SharedRequests>();
    Buffer mine = client->take(kPiece);
    std::ranges::fill(mine.span(), 'x');
    const Buffer theirs = SharedRequests::attach(client->offer())->receive(client->find(mine)).value();
    mine = Buffer();
    client.reset();
    EXPECT_TRUE(theirs.view() == std::string(kPiece, 'x'));
}

TEST(SharedRequests, AServerRefusesPayloadsOutsideOfTheMemory) {
    const auto client = std::make_shared<SharedRequests>();
    ASSERT_FALSE(client->take(kPiece).empty());
    const auto server = SharedRequests::attach(client->offer());
    constexpr u32 kLast = SharedRequests::kBytes / SharedRequests::kUnit - 1;
    EXPECT_TRUE(server->receive({kLast, SharedRequests::kUnit}));
    EXPECT_FALSE(server->receive({kLast, SharedRequests::kUnit + 1}));
    EXPECT_FALSE(server->receive({~0u, 1}));
    EXPECT_FALSE(server->receive({0, kMaxPayload + 1}));
}

TEST(SharedRequests, AServerIgnoresMemoryOfAnotherPurposeOrUser) {
    SharedMemory for_replies("payloads", SharedRequests::kBytes);
    ASSERT_TRUE(for_replies.make());
    EXPECT_FALSE(SharedRequests::attach(for_replies.offer()));
    const auto client = std::make_shared<SharedRequests>();
    ASSERT_FALSE(client->take(kPiece).empty());
    const bool given_away = ::fchown(static_cast<int>(client->offer().fd), ::geteuid() + 1, -1) == 0; // only root may
    EXPECT_EQ(SharedRequests::attach(client->offer()) == nullptr, given_away);
}

} // namespace
} // namespace skua::net
