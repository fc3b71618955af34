// Shard: the state machine of one shard of the namespace. All its state is rows (schema.h); what is
// remembered beside them is the leader's, lost and found again when leading begins.
//
// A request is one of shard::Request; its tag tells reads (below 64) from logged ones. Operations stand in
// ops/, one file each. Deliver and Step are taken from servers only, Purge and Delivered from oneself.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include "core/net/security/keys.h"
#include "raft/state_machine.h"
#include "shard/names/expiry.h"
#include "shard/names/root_scheme.h"
#include "shard/repair/disks.h"
#include "shard/repair/repairs.h"
#include "shard/schema.h"
#include "shard/sharing/given_access_times.h"
#include "shard/sharing/lock_questions.h"
#include "shard/sharing/locks.h"
#include "shard/sharing/visitors.h"
#include "shard/sharing/watchers.h"
#include "shard/sharing/writers.h"
#include "shard/snapshots/pauses.h"
#include "shard/space/quotas.h"
#include "shard/space/reclaim.h"

namespace skua::shard {

// The leader's knowledge of what it is sending to one shard.
struct Sending {
    u64 sent = 0;              // the last number given to call()
    bool more = true;          // rows above `sent` may be there
    std::deque<u64> under_way; // given to call(), in order; all before are taken, and proposed as Delivered
    std::set<u64> heard;       // of those, taken
    Age first_since;           // the first of them is the first
    bool first_told = false;   // it said so itself (kNothingBefore)
};
// What a leader remembers, and a new one finds again.
struct Leading {
    std::map<ShardId, Sending> sending;
    std::map<u64, OutboxKey> calls; // token -> what was sent
    Age purge_asked, looked;
    std::optional<expiry::Earliest> earliest; // none: something was applied since it was looked for
    bool purging = false;
    // Counts what is applied, from the time at which leading began: no two leaders give the same number to different rows.
    u64 changes = 0;
    Repairs repairs;
    QuotaReports quotas;
    Reclaim reclaim;
    VolumeRanks ranks;
    VolumeTally tally;
    RootScheme root_scheme;
    locks::Contention contention;
    LockQuestions questions;
    GivenAccessTimes access_times;
    Writers writers;
    Visitors visitors;
    Watchers watchers;
    snapshots::Pauses pauses;
    bool recalled = false;        // since hasNews() was asked
    std::set<u64> expired_leases; // sessions that are in somebody's way
    std::set<InodeId> unordered;  // directories that somebody wants to list in order
};

class Shard final : public raft::StateMachine {
public:
    // Keys of the cluster: receipts are checked and read keys are made with them.
    // `disks`: see there; null: nothing is known of any.
    explicit Shard(const net::Keys& keys, std::shared_ptr<const Disks> disks = {}) : keys_(keys), disks_(std::move(disks)) {}

    Class classify(std::string_view body) const override;
    bool frees(std::string_view body) const override;
    bool background(std::string_view body) const override;
    bool routine(std::string_view body) const override;
    bool hasNews() override { return leading_ && std::exchange(leading_->recalled, false); }
    bool clientsMayAsk(std::string_view body) const override;
    bool anyMemberAnswers(std::string_view body) const override;
    bool waitsForRows(std::string_view body) const override;
    Prefetch prefetch(raft::Time, const raft::Command&) const override;
    void summarize(const store::Reader&, raft::GroupSummary&) const override;
    Result<> admit(const store::Reader&, raft::Time, const raft::Command&) override;
    void apply(store::Transaction&, raft::Time, const raft::Command&, raft::Outcome&) override;
    std::optional<raft::Answer> query(const store::Reader&, raft::Time, const raft::Command&, bool last) override;

    void started(const store::Reader&, raft::Time, raft::Leader&) override;
    void stopped() override;
    void lead(const store::Reader&, raft::Time, raft::Leader&) override;
    bool busy() const override { return leading_ && (leading_->repairs.surveying() || leading_->quotas.busy()); }
    void heard(const store::Reader&, raft::Time, u64 token, const Result<std::string>& reply, raft::Leader&) override;
    void format(store::Transaction&, raft::Time, std::string_view config) override;
    void recovered(store::Transaction&) override;
    void raiseNumbers(store::Transaction&) override;
    bool fits(const store::Reader&, Wall now, std::string_view body) override; // fits.cc

private:
    const ShardConfig* config(const store::Reader&);
    // Busy: the request has to wait for the end of a lease, and the holder is told.
    Result<> recallLeases(const Reading&, const Request&);
    void purgeWhatIsDue(const store::Reader&, raft::Time, raft::Leader&);
    void deliver(const OutboxKey& key, const OutboxMessage& message, bool nothing_before, raft::Leader& leader);
    void sendOutbox(const store::Reader&, raft::Time, raft::Leader&);

    net::Keys keys_;
    std::shared_ptr<const Disks> disks_;
    std::optional<ShardConfig> config_; // format()'s; never changes
    std::optional<Leading> leading_;
    u64 lastToken_ = 0; // never begins anew: an answer to an earlier leadership is none to this one
};

} // namespace skua::shard
