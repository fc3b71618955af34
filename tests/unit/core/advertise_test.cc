// Which address a server tells the others.
#include "core/net/sockets/advertise.h"
#include <gtest/gtest.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <cstring>
#include <thread>
#include "core/base/log.h"

namespace skua::net {
namespace {

std::string told(const std::string& listening, const std::string& advertise, const std::vector<std::string>& registry = {}) {
    const auto at = addressToTell({listening}, advertise, registry);
    return at ? at->text : std::string(name(at.error().code));
}

TEST(Advertise, OneAddressIsToldAsItIs) { EXPECT_EQ(told("10.1.2.3:4711", "", {"10.0.0.1:1"}), "10.1.2.3:4711"); }

TEST(Advertise, AllAddressesAreToldAsTheOneThatReachesTheRegistry) {
    EXPECT_EQ(told("0.0.0.0:4711", "", {"127.0.0.1:1"}), "127.0.0.1:4711");
    EXPECT_EQ(told("[::]:4711", "", {"127.0.0.1:1"}), "127.0.0.1:4711");
    EXPECT_EQ(told("0.0.0.0:4711", "", {}), "Unavailable");
    EXPECT_EQ(told("0.0.0.0:4711", "", {"0.0.0.0:4711"}), "Unavailable");
    EXPECT_EQ(told("0.0.0.0:4711", "", {"[::1]:1"}), "Unavailable"); // nobody there could answer
}

TEST(Advertise, WhatIsSaidWinsAndGetsThePortThatIsListenedOn) {
    EXPECT_EQ(told("0.0.0.0:4711", "10.0.0.7"), "10.0.0.7:4711");
    EXPECT_EQ(told("0.0.0.0:4711", "10.0.0.7:0"), "10.0.0.7:4711");
    EXPECT_EQ(told("127.0.0.1:4711", "10.0.0.7:80"), "10.0.0.7:80");
    EXPECT_EQ(told("[::]:4711", "[2001:db8::7]"), "[2001:db8::7]:4711");
    EXPECT_EQ(told("0.0.0.0:4711", "node7.example"), "node7.example:4711");
    EXPECT_EQ(told("0.0.0.0:4711", "node7.example:80"), "node7.example:80");
}

TEST(Advertise, AnAddressThatNobodyCanUseIsRefused) {
    for (const char* one : {"0.0.0.0", "0.0.0.0:4711", "[::]:1", "10.0.0.1:99999", "1:2:3", ":4711"})
        EXPECT_EQ(told("0.0.0.0:4711", one), "Invalid") << one;
}

// Of this thread's network namespace, which is new: nothing can be reached before.
void beginLoopback() {
    const int fd = ::socket(AF_INET, SOCK_DGRAM, 0);
    ifreq lo{};
    std::strcpy(lo.ifr_name, "lo");
    EXPECT_EQ(::ioctl(fd, SIOCGIFFLAGS, &lo), 0);
    lo.ifr_flags |= IFF_UP;
    EXPECT_EQ(::ioctl(fd, SIOCSIFFLAGS, &lo), 0);
    ::close(fd);
}

TEST(Advertise, AServerThatStartsBeforeTheNetworkWaitsForIt) {
    log::setLevel(log::Level::kError);
    bool allowed = true;
    std::thread([&] { // only this thread leaves the machine's network
        allowed = ::unshare(CLONE_NEWNET) == 0;
        if (!allowed) return;
        EXPECT_EQ(told("0.0.0.0:4711", "", {"127.0.0.1:1"}), "Unavailable");
        std::thread network([] {
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
            beginLoopback();
        });
        const auto at = waitForAddressToTell({"0.0.0.0:4711"}, "", {"127.0.0.1:1"});
        network.join();
        ASSERT_TRUE(at) << at.error().message();
        EXPECT_EQ(at->text, "127.0.0.1:4711");
    })
        .join();
    if (!allowed) GTEST_SKIP() << "only root may have a network of its own";
}

} // namespace
} // namespace skua::net
