// What readers and writers say when too few disks can serve them.
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

template <class T>
testing::AssertionResult failsWith(const Result<T>& result, const std::string& words) {
    if (result) return testing::AssertionFailure() << "it has succeeded";
    if (result.error().detail.find(words) != std::string::npos) return testing::AssertionSuccess();
    return testing::AssertionFailure() << result.error().message();
}

TEST(Shortage, AReaderSaysThatTheDisksWhichRespondHaveNoIntactBlock) {
    World w(3, geometry::defaultPolicy(3));
    ASSERT_TRUE(w.put("/f", World::bytes(100'000)));
    w.fault(1).wrong_bytes = w.fault(2).forgets = w.fault(3).refuse = true;
    EXPECT_TRUE(
        failsWith(w.get("/f"), "needs 1 of 3 blocks, but blocks are damaged or gone on disks that respond; missing: disk 3"));
    w.fault(1).refuse = w.fault(2).refuse = true;
    EXPECT_TRUE(failsWith(w.get("/f"), "needs 1 of 3 disks, but none respond; missing: disk "));
}

TEST(Shortage, AReaderCountsTheDisksOnlyIfTooFewRespond) {
    World w(6);
    ASSERT_TRUE(w.put("/f", World::bytes(2u << 20)));
    for (const u32 disk : {1u, 2u, 3u}) w.fault(disk).refuse = true;
    EXPECT_TRUE(failsWith(w.get("/f"), "needs 4 of 6 disks, but only 3 respond"));
}

TEST(Shortage, AWriterSaysThatTheSchemeIsWiderThanTheCluster) {
    World w(3);
    EXPECT_TRUE(
        failsWith(w.put("/f", World::bytes(2u << 20)), "5 are needed in different failure domains, but the cluster has only 3"));
}

} // namespace
} // namespace skua::test
