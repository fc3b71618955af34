// How much of a disk background work gets.
#include "blocks/work/background.h"
#include "tests/unit/support/client_world.h"

namespace skua::blocks {
namespace {

constexpr u64 kWork = 10 * kMillisecond;

struct BackgroundTest : testing::Test {
    test::VirtualClock clock;
    Background background{clock};
    u64 worked = 0;
    bool clients = false;
    bool stop = false;

    Task<> work() {
        while (!stop) {
            co_await background.turn();
            Sleep busy(clock, kWork);
            co_await busy;
            background.done();
            worked++;
        }
    }
    Task<> useByClients() {
        while (!stop) {
            if (clients) background.clientCame();
            Sleep pause(clock, 100 * kMillisecond);
            co_await pause;
        }
    }
    // How often something is done in 10 seconds, by `workers` at the same time.
    u64 doneBy(u32 workers) {
        std::vector<Task<>> all;
        all.push_back(useByClients());
        for (u32 i = 0; i < workers; i++) all.push_back(work());
        for (auto& task : all) task.start();
        const u64 end = clock.now().value + 10 * kSecond;
        while (clock.now().value < end) EXPECT_TRUE(clock.step());
        const u64 done = worked;
        stop = true;
        while (std::ranges::any_of(all, [](const Task<>& task) { return !task.done(); })) EXPECT_TRUE(clock.step());
        return done;
    }
};

TEST_F(BackgroundTest, UsesAllOfADiskThatNobodyElseUses) { EXPECT_GE(doneBy(4), 4 * 10 * kSecond / kWork / 100 * 99); }

TEST_F(BackgroundTest, UsesAQuarterOfTheTimeWhileClientsUseTheDisk) {
    clients = true;
    const u64 done = doneBy(4);
    EXPECT_GE(done, 10 * kSecond / kWork / 5);
    EXPECT_LE(done, 10 * kSecond / kWork / 4 / 10 * 11); // clients come a moment after it has begun
}

} // namespace
} // namespace skua::blocks
