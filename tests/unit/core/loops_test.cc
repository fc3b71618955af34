// Further event loops: where their jobs run, what a connection gives them, and how many a process has.
#include "core/async/loops.h"

#include <filesystem>
#include <fstream>
#include <set>
#include <thread>
#include "core/base/machine.h"
#include "tests/unit/support/net_fixture.h"

namespace skua {
namespace {

using ThreadId = std::thread::id;

ThreadId threadOf(Ring& ring, Loops* loops, std::size_t bytes, std::optional<u64> key = {}) {
    ThreadId id;
    runBlocking(ring, computeOn(loops, bytes, [&] { id = std::this_thread::get_id(); }, key));
    return id;
}

TEST(Loops, LargeJobsTakeTurnsOnAllLoops) {
    const auto ring = Ring::makeOrExit();
    Loops loops(*ring, 3, "test");
    std::set<ThreadId> used;
    for (int i = 0; i < 6; i++) used.insert(threadOf(*ring, &loops, Loops::kWorthBytes));
    EXPECT_EQ(used.size(), 3u);
    EXPECT_FALSE(used.contains(std::this_thread::get_id()));
}

TEST(Loops, TheMainLoopKeepsSmallJobsAndAllJobsIfItIsAlone) {
    const auto ring = Ring::makeOrExit();
    Loops several(*ring, Loops::besideMain(2), "test"), alone(*ring, Loops::besideMain(1), "test");
    EXPECT_EQ(threadOf(*ring, &several, Loops::kWorthBytes - 1), std::this_thread::get_id());
    EXPECT_EQ(threadOf(*ring, &alone, Loops::kWorthBytes), std::this_thread::get_id());
    EXPECT_EQ(threadOf(*ring, nullptr, Loops::kWorthBytes), std::this_thread::get_id());
}

TEST(Loops, JobsWithOneKeyShareALoop) {
    const auto ring = Ring::makeOrExit();
    Loops loops(*ring, 3, "test");
    const ThreadId first = threadOf(*ring, &loops, Loops::kWorthBytes, 7);
    for (int i = 0; i < 3; i++) EXPECT_EQ(threadOf(*ring, &loops, Loops::kWorthBytes, 7), first);
}

TEST(Loops, AnOperationThatWaitsHoldsUpNoOtherJob) {
    const auto ring = Ring::makeOrExit();
    Loops loops(*ring, 1, "test");
    ASSERT_TRUE(loops.start());
    int ends[2], result = 0;
    ASSERT_EQ(::pipe(ends), 0);
    char byte = 0;
    bool read = false;
    loops.submit([&](Ring& own) { return own.read(ends[0], &byte, 1, ~0ull); }, [&](int n) { result = n, read = true; });
    runBlocking(*ring, loops.run([&] { EXPECT_EQ(::write(ends[1], "x", 1), 1); }));
    ring->runUntil(read);
    EXPECT_EQ(result, 1);
    for (const int end : ends) ::close(end);
    EXPECT_EQ(runBlocking(*ring, loops.submit([&](Ring& own) { return own.read(-1, &byte, 1, 0); })), -EBADF);
}

class LoopsOfConnections : public testing::Test {
protected:
    LoopsOfConnections() { EXPECT_TRUE(server.listen({"127.0.0.1:0"})); }
    ~LoopsOfConnections() override {
        runBlocking(*ring, pool.stop());
        runBlocking(*ring, server.stop());
    }
    Task<> echoOnce(std::size_t size, u64 seed) {
        net::Message message;
        message.kind = net::Kind::kBlocks;
        message.payload = Buffer::allocate(size);
        Random random(seed);
        for (u8& byte : message.payload.span()) byte = static_cast<u8>(random.next());
        const Buffer sent = message.payload;
        const auto answer = co_await pool.call(server.address(), std::move(message), 2 * kMinute);
        if (answer) right += answer->payload.view() == sent.view();
        else failed++;
    }

    std::unique_ptr<Ring> ring = Ring::makeOrExit();
    Loops ofServer{*ring, 2, "server"}, ofClient{*ring, 2, "client"};
    const net::Keys keys{net::kCluster, net::keyOf(1)};
    net::Echo echo;
    net::Server server{*ring, net::Credentials::server(keys, "blocks-0"), echo, {.loops = &ofServer}};
    net::Pool pool{*ring, net::Credentials::client(keys, "local"), {.loops = &ofClient}};
    u64 right = 0, failed = 0;
};

TEST_F(LoopsOfConnections, CopyOnlyLargePayloads) {
    runBlocking(*ring, echoOnce(4096, 1));
    EXPECT_EQ(ofServer.jobs() + ofClient.jobs(), 0u);
    runBlocking(*ring, echoOnce(1u << 20, 2));
    EXPECT_GE(ofServer.jobs(), 2u) << "it receives and sends";
    EXPECT_GE(ofClient.jobs(), 2u);
    EXPECT_EQ(right, 2u);
}

TEST_F(LoopsOfConnections, KeepLargeAndSmallFramesWhole) {
    TaskGroup calls;
    for (u64 i = 0; i < 24; i++) calls.spawn(echoOnce(i % 2 ? 100 + i : (300'000 + i * 77'777), i));
    runBlocking(*ring, calls.all());
    EXPECT_EQ(right, 24u);
}

TEST_F(LoopsOfConnections, EndTheirCopiesWhenTheServerStops) {
    TaskGroup calls;
    for (u64 i = 0; i < 12; i++) calls.spawn(echoOnce(2u << 20, i));
    while (ofServer.jobs() == 0) runBlocking(*ring, sleepFor(*ring, 0));
    runBlocking(*ring, server.stop());
    runBlocking(*ring, calls.all());
    EXPECT_GT(failed, 0u);
    EXPECT_EQ(right + failed, 12u);
}

TEST(LoopCount, ComesFromTheConfigurationOrTheProcessors) {
    ::unsetenv("SKUA_LOOPS");
    const auto count = [](const char* text, unsigned processors) { return loopCount(*Config::parse(text, "f"), processors); };
    EXPECT_EQ(*count("", 1), 1u);
    EXPECT_EQ(*count("", 3), 1u);
    EXPECT_EQ(*count("", 4), 2u);
    EXPECT_EQ(*count("", 128), 8u);
    EXPECT_EQ(*count("loops = 16", 2), 16u);
    for (const char* wrong : {"loops = 0", "loops = 65", "loops = many"})
        EXPECT_TRUE(count(wrong, 2).error().detail.starts_with("f: `loops`: ")) << wrong;
}

TEST(LoopCount, RespectsTheLimitOfAControlGroup) {
    std::string root = testing::TempDir() + "skua-loops-XXXXXX";
    ASSERT_TRUE(::mkdtemp(root.data()));
    const auto put = [&](const std::string& path, const char* text) {
        std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
        std::ofstream(root + path) << text;
    };
    const unsigned all = usableProcessors(root);
    put("/proc/self/cgroup", "3:cpu,cpuacct:/old\n0::/a/b\n");
    put("/sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
    put("/sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "-1\n");
    put("/sys/fs/cgroup/cpu/old/cpu.cfs_period_us", "100000\n");
    EXPECT_EQ(usableProcessors(root), all);
    put("/sys/fs/cgroup/a/cpu.max", "150000 100000\n");
    EXPECT_EQ(usableProcessors(root), 1u);
    put("/sys/fs/cgroup/a/cpu.max", "max 100000\n");
    put("/sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "50000\n");
    EXPECT_EQ(usableProcessors(root), 1u);
    std::filesystem::remove_all(root);
}

} // namespace
} // namespace skua
