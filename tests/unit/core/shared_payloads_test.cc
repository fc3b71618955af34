// Replies whose payloads are in memory that server and client share.
#include "core/net/local/shared_payloads.h"

#include <fcntl.h>
#include "tests/unit/support/net_fixture.h"

namespace skua::net {
namespace {

constexpr std::size_t kSize = SharedPayloads::kSlotBytes;

class Sharing : public Net {
protected:
    // The server answers with a payload that is full of this letter.
    Buffer read(char letter) {
        Buffer got;
        TaskGroup calls;
        calls.spawn(ask(got));
        EXPECT_TRUE(until([&] { return !echo.kept.empty(); }));
        Message answer{Kind::kBlocks, "", echo.kept[0].buffer(kSize)};
        const Buffer sent = answer.payload;
        std::ranges::fill(sent.span(), letter);
        echo.kept[0].send(std::move(answer));
        echo.kept.clear();
        EXPECT_TRUE(until([&] { return calls.running() == 0; }));
        if (got.empty()) return got;
        sent.data()[0] ^= 1; // the client sees this only in shared memory
        shared += got.data()[0] == sent.data()[0];
        sent.data()[0] ^= 1;
        return got;
    }
    Task<> ask(Buffer& got) {
        Message request{Kind::kBlocks, "keep", {}};
        const auto reply = co_await pool.call(server.address(), std::move(request), kMinute);
        if (reply) got = reply->payload;
    }
    std::size_t shared = 0;
};

TEST_F(Sharing, ReleasedSlotsAreUsedAgain) {
    for (char letter = 0; letter < 100; letter++) EXPECT_TRUE(read(letter).view() == std::string(kSize, letter));
    EXPECT_EQ(shared, 99u); // the first reply carries the offer
}

TEST_F(Sharing, HeldPayloadsStayUnchangedAlsoAfterTheServerHasStopped) {
    std::vector<Buffer> held(50);
    for (std::size_t i = 0; i < held.size(); i++) held[i] = read(static_cast<char>(i));
    EXPECT_EQ(shared, SharedPayloads::kSlots);
    runBlocking(*ring, server.stop());
    runBlocking(*ring, pool.stop());
    for (std::size_t i = 0; i < held.size(); i++) EXPECT_TRUE(held[i].view() == std::string(kSize, static_cast<char>(i))) << i;
}

TEST(SharedPayloads, AnOfferThatNamesAnotherFileIsIgnored) {
    const auto server = SharedPayloads::make(), other = SharedPayloads::make();
    for (const u32 fd : {other->offer().fd, u32{STDERR_FILENO}, ~0u})
        EXPECT_FALSE(SharedPayloads::attach({server->offer().token, server->offer().process, fd}));
    EXPECT_TRUE(server->take(kSize).empty());
    EXPECT_TRUE(other->take(kSize).empty());
}

TEST(SharedPayloads, NeitherSideCanMakeTheOtherTouchMissingMemory) {
    const auto server = SharedPayloads::make(), client = SharedPayloads::attach(server->offer());
    EXPECT_NE(::ftruncate(static_cast<int>(server->offer().fd), 0), 0);
    const SharedPayload good = server->handOver(server->take(kSize));
    EXPECT_FALSE(client->receive({SharedPayloads::kSlots, 1}));
    EXPECT_FALSE(client->receive({good.slot, kSize + 1}));
    EXPECT_FALSE(client->receive({good.slot + 1, 1}));
    EXPECT_TRUE(client->receive(good));
}

TEST(SharedPayloads, AllConnectionsOfAServerShareOneLimit) {
    for (int round = 0; round < 2; round++) {
        std::vector<Buffer> taken;
        for (int connection = 0; connection < 6; connection++) {
            const auto server = SharedPayloads::make();
            ASSERT_TRUE(SharedPayloads::attach(server->offer()));
            for (Buffer b = server->take(kSize); !b.empty(); b = server->take(kSize)) taken.push_back(b);
        }
        EXPECT_EQ(taken.size(), SharedPayloads::kSlotsPerServer);
    }
}

} // namespace
} // namespace skua::net
