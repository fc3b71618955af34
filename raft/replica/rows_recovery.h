// RowsRecovery: how a replica loses its rows and gets others, by a snapshot (rows_sender.h, rows_receiver.h).
//
// A read error is never an answer. The replica steps down, applies nothing more and asks for the group's rows anew; its log, with
// its votes and what it acknowledged, stays. What is here is kept until another member offers rows, because perhaps it is all
// there is.
//
// Thread-safety: none; pure.
#pragma once

#include <optional>
#include "raft/replica/shared.h"
#include "raft/rows/applier.h"

namespace skua::raft {

inline constexpr u32 kMaxRowLosses = 3; // of a group, within kRowLossesNs: then it stays down
inline constexpr u64 kRowLossesNs = kHour;
inline constexpr u64 kTryRowsAgainNs = 20 * kSecond; // where no other member offers rows

class RowsRecovery {
public:
    RowsRecovery(Replica& replica, ReplicaRows& rows, Applier& applier, Shared& shared)
        : replica_(replica), rows_(rows), applier_(applier), shared_(shared) {}

    // A read has failed in an open group that has other members.
    void lose(Moment now, Effects& out);
    // Tries the lost rows of an open group again when it is time. Perhaps all copies failed at once, and nobody has rows to
    // offer.
    void tryAgain(Moment now, Effects& out);
    // The registry says that the group has these members since entry `configuration`. If we have not been one of them for
    // `after_ns`, the rows are dropped. The log and the vote stay, so the group can come back like one whose rows were lost.
    void freeIfLeft(Moment now, const Members& mapped, Index configuration, u64 after_ns, Effects& out);

    std::optional<RowsSender::Offer> offerTo(const Member& to) const;
    void offered(Moment now, const SnapshotMessage& message, const OfferRows& offer, Effects& out);
    void gotRows(Moment now, const SnapshotMessage& message, RowsPart& part, Effects& out);
    void installed(Moment now, const RowsReceiver::Installation& rows, Effects& out);

private:
    // Returns whether the write was done, and stops the replica if the disk has refused it.
    bool succeeded(RowsReceiver::Written written, Effects& out);

    Replica& replica_;
    ReplicaRows& rows_;
    Applier& applier_;
    Shared& shared_;
    u32 losses_ = 0;                  // of rows that could not be read, since lossesSince_
    Monotonic lossesSince_, lostAt_;  // lostAt_ 0: what is there is not what was lost
    std::optional<Monotonic> leftAt_; // since then, the group has gone on without us
};

} // namespace skua::raft
