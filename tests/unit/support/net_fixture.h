// One server that echoes and one pool that asks it, over real sockets, in one process on one ring.
#pragma once

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>
#include "core/async/sync.h"
#include "core/base/random.h"
#include "core/net/pool.h"
#include "core/net/security/gate.h"
#include "core/net/server.h"
#include "core/net/sockets/address.h"

namespace skua::net {

inline constexpr ClusterId kCluster{0x1122334455667788};

inline MacKey keyOf(u8 seed) {
    MacKey k;
    k.fill(seed);
    return k;
}

// Answers with what it was sent; bodies that begin with one of these words are treated specially.
struct Echo final : Handler {
    void request(const Peer& peer, Reply reply, Message&& m) override {
        requests++;
        last = peer;
        if (m.body == "keep") payload = m.payload;
        if (m.body == "keep") kept.push_back(std::move(reply));
        else if (m.body == "fail") reply.fail(Error::exists(InodeId{77}));
        else if (m.body == "drop") (void)0;
        else if (m.body == "newer") m.level = 3, reply.send(std::move(m));
        else if (m.body == "large") {
            m.body.assign(kMaxBody + 1, 'x');
            reply.send(std::move(m));
        } else if (m.body == "nonsense") {
            m.kind = Kind::kError;
            m.body = "\x01";
            reply.send(std::move(m));
        } else reply.send(std::move(m));
    }
    void closed(const Peer&) override { closings++; }
    u64 requests = 0, closings = 0;
    Peer last;
    Buffer payload; // of the last request that was kept
    std::vector<Reply> kept;
};

inline constexpr std::size_t kMostUnsent = 32u << 20; // of the server here

class Net : public testing::Test {
protected:
    Net() { EXPECT_TRUE(server.listen({"127.0.0.1:0"})); }
    ~Net() override {
        echo.kept.clear();
        runBlocking(*ring, pool.stop());
        runBlocking(*ring, server.stop());
    }
    Result<Message> call(std::string body, Buffer payload = {}, u64 limit_ns = 2 * kMinute) {
        Message m{Kind::kBlocks, std::move(body), std::move(payload)};
        return runBlocking(*ring, pool.call(server.address(), std::move(m), limit_ns));
    }
    // Until `condition`, at most 5 s.
    template <class C>
    bool until(C condition) {
        const u64 end = ring->now().value + 2 * kMinute;
        while (!condition()) {
            if (ring->now().value > end) return false;
            runBlocking(*ring, sleepFor(*ring, kMillisecond));
        }
        return true;
    }

    std::unique_ptr<Ring> ring = Ring::makeOrExit();
    const Keys keys{kCluster, keyOf(1)};
    Gate gate{*ring, keys};
    Echo echo;
    Server server{*ring, Credentials::server(keys, "blocks-0"), echo, {.gate = &gate, .unsent_bytes = kMostUnsent}};
    Pool pool{*ring, Credentials::client(keys, "local")};
};

inline int dial(const Address& to) {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    const auto at = parseAddress(to);
    (void)::connect(fd, at->get(), at->size);
    return fd;
}

} // namespace skua::net
