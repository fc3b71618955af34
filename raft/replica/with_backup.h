// BackedUp: any state machine, with backup and restore of its rows (the protocol, and why it is consistent: core/data/backup.h).
//
// It stands between the host and the role's machine. Usually it hands everything on. While changes are held it refuses commands
// (Busy: the caller comes again) and keeps the machine's own proposals until the hold ends. While a backup is being restored the
// machine is not asked at all.
//
//   (unused) ──RestoreRows 0, 1, 2 …──► restoring ──FinishRestore──► restored ──ConfirmRestore──► as any other
//
// What is decided in apply() depends on rows and the request only; what is remembered here is the leader's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "raft/replica/backup.h"
#include "raft/state_machine.h"

namespace skua::raft {

struct BackupRole {
    std::function<std::unique_ptr<StateMachine>()> make;
    // Of the registry, instead of all below.
    std::function<Result<>(store::Transaction&, const backup::RestoreDisks&)> disks = {};
    // Nobody has used the group yet.
    std::function<bool(const store::Reader&)> unused = {};
    // Numbers go on behind all that may have been given in `seconds` since the backup.
    std::function<void(store::Transaction&, u64 seconds)> raise = {};
    // A row that a machine relies on never to change: the group keeps its own.
    std::string constant = {};
    bool speaks = false; // for all groups, in `skua status`
};

class BackedUp final : public StateMachine {
public:
    explicit BackedUp(BackupRole role) : role_(std::move(role)), machine_(role_.make()) {}

    // The Kv of the group's loop, which can take the rows as they are at one moment.
    void readFrom(const store::Kv& rows) { all_ = &rows; }

    Class classify(std::string_view body) const override;
    bool frees(std::string_view body) const override { return ours(body) || machine_->frees(body); }
    bool clientsMayAsk(std::string_view body) const override;
    bool background(std::string_view body) const override;
    void sawOlderClient(u32 protocol) override { machine_->sawOlderClient(protocol); }
    bool routine(std::string_view body) const override { return machine_->routine(body); }
    bool anyMemberAnswers(std::string_view body) const override { return !ours(body) && machine_->anyMemberAnswers(body); }
    bool waitsForRows(std::string_view body) const override { return !ours(body) && machine_->waitsForRows(body); }
    Prefetch prefetch(Time now, const Command& c) const override { return machine_->prefetch(now, c); }
    void summarize(const store::Reader& r, GroupSummary& summary) const override {
        if (!restoring_) machine_->summarize(r, summary);
    }
    bool hasNews() override { return machine_->hasNews(); }
    Result<> admit(const store::Reader&, Time, const Command&) override;
    void apply(store::Transaction&, Time, const Command&, Outcome&) override;
    std::optional<Answer> query(const store::Reader&, Time, const Command&, bool last) override;
    Answer tell(const store::Reader&, Time, const Command&, Leader&) override;
    void started(const store::Reader&, Time, Leader&) override;
    void stopped() override;
    void lead(const store::Reader&, Time, Leader&) override;
    bool busy() const override { return machine_->busy(); }
    void heard(const store::Reader&, Time, u64 token, const Result<std::string>& reply, Leader&) override;
    void format(store::Transaction& t, Time now, std::string_view config) override { machine_->format(t, now, config); }
    void recovered(store::Transaction& t) override { machine_->recovered(t); }
    void raiseNumbers(store::Transaction& t) override { machine_->raiseNumbers(t); }
    bool fits(const store::Reader& r, Wall now, std::string_view body) override {
        return ours(body) || machine_->fits(r, now, body);
    }

private:
    class Gate;
    static bool ours(std::string_view body) { return !body.empty() && static_cast<u8>(body[0]) >= backup::kFirstTag; }
    bool holds(Time now) const { return hold_.backup != 0 && now.age < hold_.until; }

    Result<> admitOurs(const store::Reader&, Time, const backup::Request&);
    Result<> restore(store::Transaction&, const backup::RestoreRows&);
    Result<> finish(store::Transaction&, const backup::FinishRestore&);
    Result<backup::TakeRows::Reply> take(Time, const backup::TakeRows&);
    Result<backup::ReadRows::Reply> read(const store::Reader&, Time, const backup::ReadRows&);

    const BackupRole role_;
    std::unique_ptr<StateMachine> machine_;
    const store::Kv* all_ = nullptr;
    // --- the leader's -----------------------------------------------------------------------------------------
    struct Hold { // kept when it has ended: the same backup never holds twice
        u64 backup = 0;
        Age until;
    } hold_;
    std::vector<std::pair<Wall, std::string>> kept_; // the machine's proposals, until the hold ends
    struct Taken {
        u64 backup = 0;
        backup::TakeRows::Reply what;
        std::unique_ptr<store::Reader> rows;
        Age read; // last
    } taken_;
    bool leading_ = false, restoring_ = false, unconfirmed_ = false;
    bool begins_ = false; // the machine was made anew, and is to be told that it leads
};

} // namespace skua::raft
