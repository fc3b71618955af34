// Backlog: applied entries that have left a replica's memory while a follower still lacks them. They wait in a temporary file,
// so that the follower can catch up without a snapshot of all rows. The other followers keep one, too, in case the leader
// changes.
//
//   | backlog, in parts of one Append each | GroupLog, in memory |
//   ^ start()                              ^ the log's base
//
// Nothing depends on the file: it is never synced, and after any failure the backlog is empty and the follower gets a snapshot.
#pragma once

#include <functional>
#include <map>
#include "raft/consensus/group_log.h"

namespace skua::raft {

inline constexpr u64 kBacklogFor = 30 * kMinute; // a follower that is silent for longer gets a snapshot

// Its destructor frees the space.
class BacklogFile {
public:
    virtual ~BacklogFile() = default;
    virtual bool append(std::string_view part) = 0;
    // Returns exactly what was appended, or nothing. The first part has number 0.
    virtual std::optional<std::string> read(std::size_t part) = 0;
    // The disk needs the space for more important things.
    virtual bool mustGo() { return false; }
};
// May return null.
using MakeBacklogFile = std::function<std::unique_ptr<BacklogFile>()>;

class Backlog {
public:
    bool empty() const { return !file_; }
    bool mustGo() const { return file_ && file_->mustGo(); }
    // The index before its first entry. It must not be empty.
    Index start() const { return terms_.begin()->first; }
    // From start() on.
    Term termAt(Index i) const { return std::prev(terms_.upper_bound(i))->second; }

    // Takes the log's entries up to `last`, which the caller then drops from the log.
    void add(const GroupLog& log, Index last, std::size_t part_bytes, const MakeBacklogFile& make);
    // The entries from `first` to the end of their part. If they cannot be read, the result and the backlog are empty.
    std::vector<Bytes> read(Index first);
    void clear() { *this = Backlog(); }

private:
    std::unique_ptr<BacklogFile> file_;
    std::vector<Index> ends_;     // the last entry of each part
    std::map<Index, Term> terms_; // where each term begins
};

} // namespace skua::raft
