// Rows for members that are behind the log: all groups get theirs, however many want them at once.
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

TEST_F(Hosts, TwoEmptyServersAreGivenTheRowsOfAllGroupsWithinSeconds) {
    constexpr u16 kGroups = 64;
    const auto all = [](auto&& each) {
        for (u16 n = 0; n < kGroups; n++) each(groupOf(ShardId{n}));
    };
    for (u32 i = 1; i <= 3; i++) crash(i);
    keepTotal = 1; // what is applied leaves the memory: who is behind needs a snapshot
    for (u32 i = 1; i <= 3; i++) start(i);
    all([&](GroupId g) { format(g); });
    run(5 * kSecond);
    all([&](GroupId g) { ask(leader(g), "a", 1, g); });
    run(kSecond);
    for (u32 i : {2u, 3u}) {
        crash(i);
        hosts[i].log.clear();
        hosts[i].kv = store::KvMemory();
        empties.insert(i);
    }
    run(3 * kSecond);
    all([&](GroupId g) { hosts[1].server->hostRequest(now(1), ++tokens, net::encodeRequest(RecoverGroup{g}), hosts[1].out); });
    run(kSecond);
    all([&](GroupId g) { ask(1, std::string(2000, 'b'), 0, g); });
    run(kSecond);
    all([&](GroupId g) { ASSERT_GT(hosts[1].server->group(g)->log().base().index.value, 1u) << "the log must not do"; });
    for (u32 i : {2u, 3u}) start(i);
    all([&](GroupId g) { // at once
        const Members was = hosts[1].server->group(g)->members();
        const Members becomes{was.voters, {{ServerId{2}, storeOf(2)}, {ServerId{3}, storeOf(3)}}};
        hosts[1].server->hostRequest(now(1), ++tokens, net::encodeRequest(ChangeGroup{g, was, becomes}), hosts[1].out);
    });
    run(10 * kSecond);
    const auto wanted = hosts[1].server->appliedIndexes();
    EXPECT_EQ(wanted.size(), kGroups);
    for (u32 i : {2u, 3u}) {
        const auto there = hosts[i].server->appliedIndexes();
        std::size_t whole = 0;
        for (const auto& [g, index] : wanted) whole += there.contains(g) && there.at(g) == index;
        EXPECT_EQ(whole, kGroups) << "host " << i;
    }
}

} // namespace
} // namespace skua::raft
