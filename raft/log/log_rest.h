// LogRest: what is left of a damaged log, for groups that have no other member: the entries that follow their flushed rows
// without a gap, and their votes. Behind the first that is missing nothing can be applied. Pure.
//
// Thread-safety: a value.
#pragma once

#include <functional>
#include <map>
#include "raft/consensus/group_log.h"
#include "raft/log/segment_format.h"

namespace skua::raft {

class LogRest {
public:
    // How far a group's rows are.
    explicit LogRest(std::function<Index(GroupId)> rows) : rows_(std::move(rows)) {}
    // Every record that can be read, in order.
    void take(const Record& record);
    std::string vote(GroupId group) const; // an encoded VoteRow
    // What to write, at most so many bytes and one entry at a time; empty: that was all.
    std::vector<RecordToWrite> next(std::size_t bytes);

private:
    struct Rest {
        Index rows;
        VoteRow vote;
        std::deque<LoggedEntry> entries; // from rows + 1 on
    };
    static void put(Rest& rest, LoggedEntry entry);

    std::function<Index(GroupId)> rows_;
    std::map<GroupId, Rest> groups_;
};

} // namespace skua::raft
