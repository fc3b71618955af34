// Which way a payload takes. net_test.cc has a client of the previous release.
#include "core/net/local/payloads.h"

#include <gtest/gtest.h>

namespace skua::net {
namespace {

constexpr std::size_t kPiece = 1u << 20;
using enum Payloads::Way;

Payloads::Way wayOf(Payloads sender, u64 call) {
    FrameHeader header{.call = call};
    return sender.send(plainBuffer(kPiece), header);
}

TEST(Payloads, OnlyCallsOverLoopbackLendTheirPages) {
    EXPECT_EQ(wayOf({false, true}, 1), kLent);
    EXPECT_EQ(wayOf({false, true}, kNoCall), kCopied);
    EXPECT_EQ(wayOf({false, false}, 1), kCopied);
    EXPECT_EQ(wayOf({true, true}, 1), kCopied);
}

TEST(Payloads, RepliesAreSharedOnlyOverLoopbackAndAfterTheOffer) {
    for (const bool loopback : {false, true}) {
        Payloads server(true, loopback), client(false, loopback);
        for (const bool offered : {false, true}) {
            const Buffer sent = server.replyBuffer(kPiece);
            ASSERT_EQ(sent.size(), kPiece);
            FrameHeader reply{.flags = kFlagReply, .call = 1};
            EXPECT_EQ(server.send(sent, reply), loopback && offered ? kShared : kCopied);
            Buffer got;
            ASSERT_TRUE(client.receive(reply, got));
            EXPECT_EQ(got.size() + reply.payload, kPiece);
        }
    }
}

// A server of the previous release attaches to a client's memory, and says so with a flag, only after an offer.
TEST(Payloads, AClientOffersNoMemoryToAServerOfThePreviousRelease) {
    Payloads client(false, true);
    FrameHeader request{.call = 1};
    client.send(plainBuffer(kPiece), request);
    EXPECT_EQ(request.offer.token, 0u);
    EXPECT_EQ(request.shared.length, 0u);
    EXPECT_EQ(request.payload, kPiece);
}

TEST(Payloads, AServerRefusesARequestThatRefersToTheMemoryOfItsReplies) {
    Payloads server(true, true), client(false, true);
    FrameHeader header;
    Buffer got;
    for (int reply = 0; reply < 2; reply++) {
        header = {.call = 1};
        server.send(server.replyBuffer(kPiece), header);
        ASSERT_TRUE(client.receive(header, got));
    }
    EXPECT_EQ(server.receive(header, got).code(), Code::Corrupt);
}

} // namespace
} // namespace skua::net
