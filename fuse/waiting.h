// Waiting: what programs on this mount wait for, in the log and in a file for `skua status`, which must not ask the mount
// itself: that may wait, too. The file is there while somebody waits; a line for each kind:
//
//   1700000000 disks: disk 2 (blocks-2), disk 4 (blocks-4)          since when (Unix time), for what, which of them
//   1700000004 metadata servers: shard 0
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>
#include "core/base/types.h"

namespace skua::fuse {

class Waiting {
public:
    explicit Waiting(std::string file) : file_(std::move(file)) {}
    void disks(const std::string& missing) { set("disks", missing); } // empty: nobody waits any more
    void space(bool waits);
    void group(GroupId group, bool waits);
    // Whether anybody is there who waits: a program, or bytes to be committed. What a program asked for that was interrupted is
    // asked on, for nobody.
    void anybody(bool there);
    bool any() const { return !kinds_.empty(); }
    std::vector<std::string> sentences() const; // the same for people; empty: nobody waits

private:
    struct Kind {
        long since = 0;
        std::string which;
    };
    void set(const std::string& kind, const std::string& which);
    void write() const;

    const std::string file_;
    std::map<std::string, Kind> kinds_;
    std::set<GroupId> groups_;
    bool anybody_ = true;
};

// Replaces the file as a whole; no text: no file. No file's name: nothing. Where it cannot be written whole what was there stays.
void leaveWord(const std::string& file, const std::string& text);
// An empty file, which finds room on a full disk too.
void leaveMark(const std::string& file);

} // namespace skua::fuse
