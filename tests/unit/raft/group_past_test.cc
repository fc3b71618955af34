// What a restarted member makes of its log if it crashed just after it had installed a snapshot.
#include <gtest/gtest.h>
#include "raft/consensus/group_log.h"

namespace skua::raft {
namespace {

// Entries 1 to 5 of term 1 are on the disk, and the rows are those of entry 3 in `term_of_rows`.
GroupLog joined(u64 term_of_rows) {
    GroupPast past(kRegistryGroup);
    for (u64 index = 1; index <= 5; index++) {
        Entry entry;
        entry.group = kRegistryGroup;
        entry.index = Index{index};
        entry.term = Term{1};
        EXPECT_TRUE(past.takeEntry(*writeEntry(entry).bytes));
    }
    LogBase rows;
    rows.index = Index{3};
    rows.term = Term{term_of_rows};
    GroupLog log;
    EXPECT_TRUE(past.join(rows, log));
    return log;
}

TEST(GroupPast, EntriesThatContinueTheRowsAreKept) {
    const GroupLog log = joined(1);
    EXPECT_EQ(log.last(), Index{5});
    EXPECT_FALSE(log.baseDue());
}

TEST(GroupPast, EntriesOfAnotherHistoryThanTheSnapshotsAreDropped) {
    const GroupLog log = joined(2);
    EXPECT_EQ(log.last(), Index{3});
    EXPECT_EQ(log.lastTerm(), Term{2});
    EXPECT_TRUE(log.baseDue());
}

} // namespace
} // namespace skua::raft
