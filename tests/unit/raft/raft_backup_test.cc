// Backup and restore of a group's rows: what is taken is what all groups had at one moment, and a restore goes on from there.
#include "core/net/group_caller.h"
#include "raft/replica/with_backup.h"
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

class RaftBackup : public Hosts {
protected:
    void SetUp() override {
        wrapped = [](const Make& make, const store::Kv& rows) {
            BackupRole role;
            role.make = make;
            role.unused = [](const store::Reader& rows) { return !rows.get("all"); };
            role.raise = [](store::Transaction& t, u64 seconds) { t.put("raised", std::to_string(seconds)); };
            auto machine = std::make_unique<BackedUp>(std::move(role));
            machine->readFrom(rows);
            return machine;
        };
        Hosts::SetUp();
        format(group);
        run(2 * kSecond);
        lead = leader(group);
    }
    template <class R>
    std::string say(const R& request) {
        const u64 token = ask(lead, net::encodeRequest(request));
        settle();
        return answer(lead, token);
    }
    std::string change(const std::string& text) {
        const u64 token = ask(lead, text);
        settle();
        return answer(lead, token);
    }
    std::vector<backup::Row> rowsOf(u64 backup) {
        backup::ReadRows::Reply reply;
        EXPECT_TRUE(wire::decode(say(backup::ReadRows{backup, {}}), reply));
        EXPECT_TRUE(reply.end);
        return reply.rows;
    }
    backup::GetRestored::Reply state() {
        backup::GetRestored::Reply reply;
        EXPECT_TRUE(wire::decode(say(backup::GetRestored{}), reply));
        return reply;
    }
    void raiseLevel(u32 level = levelFor(Feature::kRestore)) {
        for (auto& [_, h] : hosts) h.server->setReadyLevel(level);
        run(2 * kSecond);
    }
    u32 lead = 0;
};

TEST_F(RaftBackup, AHeldGroupTakesNoChangeUntilItsRowsAreTaken) {
    EXPECT_EQ(change("a"), "2");
    EXPECT_EQ(say(backup::HoldChanges{5}), "");
    EXPECT_EQ(change("b"), "Busy");
    EXPECT_NE(say(backup::TakeRows{5}), "Expired");
    EXPECT_EQ(change("c"), "4");
    const auto rows = rowsOf(5);
    ASSERT_EQ(rows.size(), 1u);
    EXPECT_EQ(rows[0].key.value, "all");
    EXPECT_EQ(rows[0].value.value, "a;");
}

TEST_F(RaftBackup, WhatWasLoggedBeforeTheHoldIsInTheBackup) {
    const u64 before = ask(lead, "a"), hold = ask(lead, net::encodeRequest(backup::HoldChanges{5})), after = ask(lead, "b");
    settle();
    EXPECT_EQ(answer(lead, before), "2");
    EXPECT_EQ(answer(lead, hold), "");
    EXPECT_EQ(answer(lead, after), "Busy");
    (void)say(backup::TakeRows{5});
    EXPECT_EQ(rowsOf(5)[0].value.value, "a;");
}

TEST_F(RaftBackup, AHoldEndsByItselfAndTheSameBackupNeverHoldsAgain) {
    EXPECT_EQ(say(backup::HoldChanges{5}), "");
    run(backup::kHoldNs + kSecond);
    EXPECT_EQ(change("a"), "2");
    EXPECT_EQ(say(backup::TakeRows{5}), "Expired");
    EXPECT_EQ(say(backup::HoldChanges{5}), "Expired");
    EXPECT_EQ(say(backup::HoldChanges{6}), "");
}

TEST_F(RaftBackup, RowsAreNotTakenIfAnotherServerLeadsSince) {
    EXPECT_EQ(say(backup::HoldChanges{5}), "");
    cutOff(lead);
    run(3 * kSecond);
    lead = leader(group);
    EXPECT_EQ(say(backup::TakeRows{5}), "Expired");
    EXPECT_EQ(change("a"), "2");
}

TEST_F(RaftBackup, ARestoredGroupHasTheRowsAndGoesOnWithHigherNumbersAndItsAge) {
    raiseLevel();
    EXPECT_TRUE(state().unused);
    const Age old{30 * kDay};
    EXPECT_EQ(say(backup::RestoreRows{5, 0, {{{"all"}, {"a;"}}}}), "");
    EXPECT_EQ(say(backup::RestoreRows{5, 0, {{{"all"}, {"a;"}}}}), "") << "its answer may have been lost";
    EXPECT_EQ(say(backup::RestoreRows{5, 2, {}}), "Invalid") << "a part is missing";
    EXPECT_EQ(say(backup::RestoreRows{6, 1, {}}), "Exists") << "another backup";
    EXPECT_EQ(change("b"), "Unavailable");
    EXPECT_EQ(change("get"), "Unavailable");
    EXPECT_EQ(say(backup::RestoreRows{5, 1, {{{"more"}, {"x"}}}}), "");
    EXPECT_EQ(say(backup::FinishRestore{5, 2, Wall{9}, old, 77}), "");
    run(kSecond);
    EXPECT_EQ(change("get"), "a;");
    EXPECT_EQ(change("b"), "4");
    EXPECT_FALSE(state().confirmed);
    for (const auto& status : hosts[lead].server->status(now(lead)))
        if (status.group == group) EXPECT_GE(status.age, old);
    run(kSecond);                // followers hear what is committed
    for (auto& [i, h] : hosts) { // every member, by the log
        const store::Prefixed rows(h.kv, prefixOf(group));
        EXPECT_EQ(rows.get("raised").value_or(""), "77") << i;
        EXPECT_EQ(rows.get("all").value_or(""), "a;b;") << i;
    }
    EXPECT_EQ(say(backup::ConfirmRestore{}), "");
    EXPECT_TRUE(state().confirmed);
}

TEST_F(RaftBackup, NothingIsRestoredOverWhatIsThere) {
    raiseLevel();
    EXPECT_EQ(change("a"), "2");
    EXPECT_EQ(say(backup::RestoreRows{5, 0, {{{"all"}, {"x;"}}}}), "Exists");
    EXPECT_EQ(change("get"), "a;");
    EXPECT_EQ(change("b"), "4");
}

TEST_F(RaftBackup, AChangeThatWasUnderWayIsNotOverwritten) {
    raiseLevel();
    const u64 before = ask(lead, "a"), restore = ask(lead, net::encodeRequest(backup::RestoreRows{5, 0, {{{"all"}, {"x;"}}}}));
    settle();
    EXPECT_EQ(answer(lead, before), "2");
    EXPECT_EQ(answer(lead, restore), "Exists");
    EXPECT_EQ(change("b"), "4") << "and the group goes on";
}

TEST_F(RaftBackup, ARestoreThatWasInterruptedGoesOnUnderTheNextLeader) {
    raiseLevel();
    EXPECT_EQ(say(backup::RestoreRows{5, 0, {{{"all"}, {"a;"}}}}), "");
    cutOff(lead);
    run(3 * kSecond);
    lead = leader(group);
    EXPECT_EQ(change("get"), "Unavailable");
    EXPECT_EQ(state().restoring, 5u);
    EXPECT_EQ(say(backup::FinishRestore{5, 1, Wall{9}, Age{}, 1}), "");
    run(kSecond);
    EXPECT_EQ(change("get"), "a;");
}

TEST_F(RaftBackup, AnEarlierLevelTakesNoRestore) {
    raiseLevel(3);
    EXPECT_EQ(say(backup::RestoreRows{5, 0, {}}), "NotSupported");
    EXPECT_EQ(say(backup::FinishRestore{}), "NotSupported");
    EXPECT_EQ(say(backup::RestoreDisks{}), "NotSupported");
    EXPECT_EQ(say(backup::ConfirmRestore{}), "NotSupported");
}

} // namespace
} // namespace skua::raft
