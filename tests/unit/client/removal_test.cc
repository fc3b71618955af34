// Which moment `skua undelete -r` chooses, and which rights a copy keeps when its group or its ACL cannot be kept.
#include "client/tree/removal.h"
#include <gtest/gtest.h>
#include "client/vfs/paths/acl.h"

namespace skua::client {
namespace {

struct Gone {
    u64 made_ms = 0, removed_ms = 0;
    u64 process = 0;
    std::string program{};
    bool directory = false;
};

RemovedName nameOf(const Gone& gone) {
    return {{gone.made_ms * kMillisecond, 0}, {gone.removed_ms * kMillisecond, 0}, {gone.process, gone.program}, gone.directory};
}

Removal removalOf(const std::vector<Gone>& all) {
    RemovalFinder finder;
    for (const Gone& gone : all) finder.add(nameOf(gone));
    return *finder.last();
}

u64 beganMs(const std::vector<Gone>& all) { return removalOf(all).began.wall / kMillisecond; }

TEST(Removal, GoesBackOverShortPausesOnly) {
    EXPECT_EQ(beganMs({{0, 5'000}, {0, 10'000}, {0, 12'000}, {0, 14'000}, {0, 16'000}}), 10'000u);
}

TEST(Removal, BeginsAfterTheLastNameWasMade) { EXPECT_EQ(beganMs({{0, 100}, {110, 130}, {0, 120}, {0, 140}}), 120u); }

TEST(Removal, HasAllThatOneRmRemovedHoweverSlowItWas) {
    EXPECT_EQ(beganMs({{0, 10'000, 1, "rm"}, {0, 20'000, 2, "rm"}, {30'000, 90'000, 2, "rm"}, {0, 200'000, 2, "rm", true}}),
              20'000u);
    EXPECT_EQ(beganMs({{0, 20'000, 2, "python3"}, {0, 90'000, 2, "python3"}, {0, 90'001, 2, "python3", true}}), 90'000u);
}

TEST(Removal, LeavesOutWhatOtherProgramsRemovedBeforeOrMeanwhile) {
    const Gone before{0, 9'999, 1, "sqlite3"}, meanwhile{10'001, 10'002, 1, "sqlite3"}, top{0, 10'004, 3, "rmdir", true};
    const Removal removal = removalOf({before, {0, 10'000, 2, "rm"}, meanwhile, {0, 10'003, 4, "rm"}, top});
    EXPECT_EQ(removal.began.wall, 10'000 * kMillisecond);
    EXPECT_FALSE(removal.includes(nameOf(before)));
    EXPECT_FALSE(removal.includes(nameOf(meanwhile)));
    EXPECT_TRUE(removal.includes(nameOf(top)));
}

TEST(Removal, LeavesOutATemporaryFileButNotAYoungOne) {
    EXPECT_EQ(beganMs({{100, 105}, {0, 1'000}, {0, 1'001}}), 1'000u);
    EXPECT_EQ(beganMs({{100, 105, 1, "rm"}, {0, 106, 2, "rm"}, {0, 107, 2, "rm", true}}), 106u);
    EXPECT_EQ(beganMs({{100, 105}, {0, 106}, {0, 107}}), 105u);
    EXPECT_EQ(beganMs({{100, 105}, {0, 1'000}, {0, 2'000}}), 105u);
    EXPECT_EQ(beganMs({{100, 105, 2, "rm"}, {0, 1'000, 2, "rm"}, {0, 1'001, 2, "rm"}}), 105u);
}

TEST(Removal, OfVeryManyNamesBeginsWithTheFirst) {
    RemovalFinder finder;
    finder.add(nameOf({0, 1'000}));
    for (u64 i = 0; i < 250'000; i++) finder.add(nameOf({0, 10'000 + i}));
    EXPECT_EQ(finder.last()->began.wall, 10'000 * kMillisecond);
}

TEST(Acl, ANewGroupGainsNothingAndNeitherDoesTheOldOne) {
    for (const auto& [before, after] : {std::pair(0660u, 0600u), std::pair(0664u, 0644u), std::pair(0604u, 0600u)}) {
        Acl acl = Acl::ofMode(before);
        acl.changeGroup();
        EXPECT_EQ(acl.mode(), after);
    }
}

TEST(Acl, WithoutTheListAUserThatItShutsOutStaysOut) {
    const auto entry = [](char tag, char permissions) { return std::string{tag, 0, permissions, 0, 1, 0, 0, 0}; };
    const auto list = [&](char user, char group) {
        return *Acl::parse(std::string("\2\0\0\0", 4) + entry(1, 6) + entry(2, user) + entry(4, group) + entry(16, 6) +
                           entry(32, 4));
    };
    EXPECT_EQ(list(0, 6).modeWithoutList(), 0600u);
    EXPECT_EQ(list(6, 0).modeWithoutList(), 0604u);
    EXPECT_EQ(list(6, 4).modeWithoutList(), 0644u);
}

} // namespace
} // namespace skua::client
