// Reading files while block servers are missing, silent or wrong.
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

TEST(Reader, EveryPairOfLostServicesIsDecodedAround) {
    const std::string data = World::bytes((16u << 20) + 345'678);
    for (u32 a = 1; a <= 8; a++)
        for (u32 b = a + 1; b <= 8; b++) {
            World w;
            ASSERT_TRUE(w.put("/f", data));
            w.fault(a).refuse = w.fault(b).refuse = true;
            const u64 start = w.clock.now().value;
            auto back = w.get("/f");
            ASSERT_TRUE(back) << a << " " << b << " " << back.error().message();
            ASSERT_TRUE(*back == data) << a << " " << b;
            EXPECT_LT(w.clock.now().value - start, kSecond);
        }
}

TEST(Reader, ASilentServiceCostsLessThanASecondOnce) {
    World w;
    const std::string data = World::bytes(64u << 20);
    ASSERT_TRUE(w.put("/f", data));
    w.fault(3).silent = true;
    const u64 start = w.clock.now().value;
    auto back = w.get("/f");
    ASSERT_TRUE(back && *back == data);
    EXPECT_LT(w.clock.now().value - start, kSecond);
    const u64 again = w.clock.now().value;
    back = w.get("/f");
    ASSERT_TRUE(back && *back == data);
    EXPECT_LT(w.clock.now().value - again, 200 * kMillisecond);
}

void readAfterAnOutage(u64 idle_ns) {
    World w;
    const std::string data = World::bytes(4u << 20);
    ASSERT_TRUE(w.put("/f", data));
    for (auto& [_, disk] : w.transport.disks) disk.fault.silent = true;
    ASSERT_EQ(w.get("/f").code(), Code::Io);
    const u64 again = w.clock.now().value;
    ASSERT_EQ(w.get("/f").code(), Code::Io);
    EXPECT_LT(w.clock.now().value - again, kSecond) << "the next reader does not wait as well";
    (void)w.run(sleepFor(w.clock, idle_ns));
    for (auto& [_, disk] : w.transport.disks) disk.fault.silent = false;
    const auto back = w.get("/f");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_TRUE(*back == data);
}

TEST(Reader, AnOutageThatEndedWhileTheClientWasIdleFailsNoRead) {
    for (const u64 seconds : {5u, 8u, 15u, 60u}) {
        SCOPED_TRACE(seconds);
        readAfterAnOutage(seconds * kSecond);
    }
}

TEST(Reader, WrongBytesNeverComeBackAndAreReported) {
    World w;
    const std::string data = World::bytes(20u << 20);
    ASSERT_TRUE(w.put("/f", data));
    w.fault(1).wrong_bytes = w.fault(4).wrong_bytes = true;
    auto back = w.get("/f");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_TRUE(*back == data);
    (void)w.run(sleepFor(w.clock, kSecond));
    EXPECT_GE(w.transport.asked["ReportBad"], 1u);
}

TEST(Reader, TooMuchDamageIsCorruptAndNotOtherBytes) {
    World w;
    ASSERT_TRUE(w.put("/f", World::bytes(20u << 20)));
    for (auto& [id, disk] : w.transport.disks) disk.fault.wrong_bytes = true;
    EXPECT_EQ(w.get("/f").code(), Code::Corrupt);
}

TEST(Reader, WaitsForServicesThatComeBack) {
    World w;
    const std::string data = World::bytes(9u << 20);
    ASSERT_TRUE(w.put("/f", data));
    for (auto& [id, disk] : w.transport.disks) disk.fault.refuse = true;
    struct Healer final : Timer {
        World& w;
        explicit Healer(World& world) : w(world) {}
        void fire() override {
            for (auto& [id, disk] : w.transport.disks) disk.fault.refuse = false;
        }
    } healer(w);
    w.clock.arm(healer, Monotonic{w.clock.now().value + 3 * kSecond});
    auto back = w.get("/f");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_TRUE(*back == data);
}

TEST(Reader, SaysThatServersCannotEncrypt) {
    World w;
    ASSERT_TRUE(w.put("/f", World::bytes(1 << 20)));
    for (auto& [id, disk] : w.transport.disks) disk.fault.outdated = true;
    const auto back = w.get("/f");
    ASSERT_FALSE(back);
    EXPECT_TRUE(back.error().detail.contains("cannot encrypt")) << back.error().message();
}

TEST(Reader, TooFewServicesAreNamedAndWaitedForOnce) {
    for (const bool silent : {false, true}) {
        World w;
        const std::string data = World::bytes(40u << 20);
        ASSERT_TRUE(w.put("/f", data));
        for (u32 i : {2u, 4u, 7u, 8u}) (silent ? w.fault(i).silent : w.fault(i).refuse) = true;
        u64 start = w.clock.now().value;
        auto back = w.get("/f");
        EXPECT_EQ(back.code(), Code::Io);
        EXPECT_NE(back.error().detail.find("needs 4 of 6 disks"), std::string::npos) << back.error().message();
        EXPECT_NE(back.error().detail.find("disk 7 (blocks-7)"), std::string::npos) << back.error().message();
        EXPECT_LT(w.clock.now().value - start, (silent ? 12 : 5) * kSecond);
        // Whoever comes next does not wait for them once more.
        start = w.clock.now().value;
        EXPECT_EQ(w.get("/f").code(), Code::Io);
        EXPECT_LT(w.clock.now().value - start, kSecond);
        // But hears of it soon when they are back.
        for (auto& [id, disk] : w.transport.disks) disk.fault = Fault{};
        (void)w.run(sleepFor(w.clock, 2 * kSecond));
        (void)w.get("/f");
        (void)w.run(sleepFor(w.clock, kSecond));
        back = w.get("/f");
        ASSERT_TRUE(back) << back.error().message();
        EXPECT_TRUE(*back == data);
    }
}

TEST(Reader, SmallReadsAnywhereGiveTheirBytes) {
    World w;
    const std::string data = World::bytes(18u << 20);
    ASSERT_TRUE(w.put("/f", data));
    auto reader = w.run(w.fs.open("/f"));
    ASSERT_TRUE(reader);
    Random random(3);
    w.fault(2).refuse = true;
    for (int i = 0; i < 300; i++) {
        const u64 offset = random.below(data.size() + 1000), length = 1 + random.below(i % 3 ? 9000 : 3'000'000);
        std::string into(length, 'x');
        auto n = w.run((*reader)->read(offset, {reinterpret_cast<u8*>(into.data()), into.size()}));
        ASSERT_TRUE(n) << n.error().message();
        const u64 want = offset >= data.size() ? 0 : std::min<u64>(length, data.size() - offset);
        ASSERT_EQ(*n, want);
        ASSERT_TRUE(std::string_view(into).substr(0, want) ==
                    std::string_view(data).substr(std::min<u64>(offset, data.size()), want));
    }
}

TEST(Reader, ASmallReadAsksForItsPagesOnly) {
    World w;
    ASSERT_TRUE(w.put("/f", World::bytes(18u << 20)));
    auto reader = w.run(w.fs.open("/f"));
    std::string into(4096, 'x');
    ASSERT_TRUE(w.run((*reader)->read(5u << 20, {reinterpret_cast<u8*>(into.data()), into.size()})));
    u64 reads = 0;
    for (auto& [id, disk] : w.transport.disks) reads += disk.reads;
    EXPECT_EQ(reads, 1u);
}

TEST(Reader, EverySchemeReadsBackWithItsParityLost) {
    for (auto [data, parity] : {std::pair<u8, u8>{1, 0}, {1, 2}, {2, 1}, {3, 3}, {10, 4}}) {
        Policy p = geometry::defaultPolicy(8);
        p.scheme = {{~0ull, data, parity}};
        p.span = 0;
        World w(16, p);
        const std::string bytes = World::bytes(data * (9u << 20) / 2 + 777);
        ASSERT_TRUE(w.put("/f", bytes));
        auto reader = w.run(w.fs.open("/f"));
        auto span = w.run((*reader)->spanAt(0));
        ASSERT_TRUE(span);
        std::vector<u32> lost;
        for (u8 i = 0; i < parity; i++) lost.push_back((*span)->blocks[i].service.value);
        for (u32 service : lost) w.fault(service).refuse = true;
        std::string into((*span)->length, 'x');
        auto n = w.run((*reader)->read(0, {reinterpret_cast<u8*>(into.data()), into.size()}));
        ASSERT_TRUE(n) << int(data) << "+" << int(parity) << " " << n.error().message();
        EXPECT_TRUE(into == bytes.substr(0, into.size())) << int(data) << "+" << int(parity);
    }
}

} // namespace
} // namespace skua::test
