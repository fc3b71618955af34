// ReplicaRows: what one replica of a group has applied: the rows of its state machine, and those of the host beside them
// (entry.h): how far they are, the remembered answers, the group's level. Each entry is one batch: effect, remembered answer,
// applied index.
//
// Nothing else writes these rows but a snapshot that is installed (rows_receiver.h).
// Thread-safety: none; pure.
#pragma once

#include <memory>
#include <string>
#include "raft/consensus/entry.h"
#include "raft/rows/remembered.h"

namespace skua::raft {

// Begins every key of the group's rows.
std::string prefixOf(GroupId group);
// Whether no key with this prefix exists from `prefix + from` on. Rows that cannot be read count as present.
bool isEmpty(const store::Kv& kv, const std::string& prefix, const std::string& from = {});
// The keys of AppliedRow and InstallingRow, behind that prefix.
inline const std::string kAppliedKey(1, '\x01'), kInstallingKey(1, '\x05');

class ReplicaRows {
public:
    ReplicaRows(store::Kv& kv, GroupId group, std::unique_ptr<StateMachine> machine);

    StateMachine& machine() const { return *machine_; }
    store::Kv& kv() const { return kv_; } // of the group's loop
    const store::Reader& reader() const { return reader_; }
    const Applied& applied() const { return applied_; }
    // What Time::level is for the next entry.
    u32 level() const { return level_; }
    bool has(Feature feature) const { return level_ >= levelFor(feature); }

    enum class Done : u8 {
        kYes,
        kUnread,  // a row could not be read (Kv::failed): nothing was written
        kCold,    // a row was not in the cache: nothing was written
        kNoRoom,  // the disk is full: the same entry may be tried again
        kRefused, // the disk refused the write for another reason
    };
    struct Effect {
        Outcome outcome;
        Result<std::string> formatted = std::string(); // of an entry that makes the group
    };
    // Entries are applied in their order, each once. `cached_only`: a command's machine does not wait for the disk.
    Done apply(const Entry& entry, Effect& effect, bool cached_only = false);

    // A snapshot's rows have taken the place of ours.
    void installed(const Applied& applied);

private:
    // False: a row was not in the cache.
    bool applyCommand(store::Transaction& t, const Entry& entry, bool cached_only, Outcome& outcome);

    store::Kv& kv_;
    const std::unique_ptr<StateMachine> machine_;
    const store::Prefixed reader_;
    Applied applied_;
    u32 level_ = kOldestLevel;
    std::string appliedBytes_; // the encoded row, whose first fields change with every entry; empty: to be encoded
    RememberedAnswers answers_;
};

} // namespace skua::raft
