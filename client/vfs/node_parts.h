// The parts of a Node (nodes.h). Each owns one side of what this client knows about an inode. They are plain values that never
// wait, and belong to the thread of their Vfs. Times are nanoseconds of the client's monotonic clock.
#pragma once

#include <algorithm>
#include <utility>
#include "shard/messages.h"

namespace skua::vfs {

// Uses: who still needs the node.
class Uses {
public:
    void lookedUp() { lookups_++; } // The front end remembers the node once more.
    void forget(u64 lookups) { lookups_ -= std::min(lookups_, lookups); }
    void open() { handles_++; }
    // Returns true if this was the last handle.
    bool close() {
        CHECK(handles_ > 0);
        return --handles_ == 0;
    }
    void countDirect(int change) { direct_ += change; }
    u32 handles() const { return handles_; } // open files and directories
    u32 direct() const { return direct_; }   // those of them that bypass the cache of the front end
    bool any() const { return lookups_ > 0 || handles_ > 0; }

private:
    u64 lookups_ = 0;
    u32 handles_ = 0, direct_ = 0;
};

// Errors: what has gone wrong with the file, until a program has heard of it.
class Errors {
public:
    // The last commit has failed. close() and fsync() report that, and it is not tried again once a program was told.
    void commitFailed(Error why) {
        failure_ = std::move(why);
        told_ = false;
    }
    void forgetFailure() { failure_ = Error(); }
    bool failed() const { return failure_.code != Code::Ok; }
    const Error& failure() const { return failure_; }
    void setTold(bool told) { told_ = told; }
    bool told() const { return told_; }

    // Changes were given up. Every fsync() and close() reports that, until the last close() takes it.
    void lose(Error why) { kept_ = std::move(why); }
    const Result<>& kept() const { return kept_; }
    Result<> takeLoss() { return std::exchange(kept_, Ok{}); }

    // A commit has failed after close() had returned. fsync(), rename() and link() fail until the file is rewritten.
    void leftIncomplete(Error why) { complete_ = std::move(why); }
    void rewritten() { complete_ = Ok{}; }
    const Result<>& complete() const { return complete_; }

private:
    Error failure_;
    Result<> kept_ = Ok{}, complete_ = Ok{};
    bool told_ = false;
};

// WriteParts: whether a program may be in the middle of a write that reaches the library in parts.
class WriteParts {
public:
    static constexpr u64 kNextPartWithin = kSecond;

    void begin(bool continues) { until_ = continues ? ~u64{0} : 0; }
    void end(u64 now) { until_ = std::min(until_, now + kNextPartWithin); }
    bool unfinished(u64 now) const { return now < until_; }

    bool overdue = false; // A timed commit waits for the last part.

private:
    u64 until_ = 0;
};

// Sets the mode, the owner and the times that `set` gives.
void applyTo(Attributes& attributes, const shard::SetAttr& set);

// Deferred: attributes that go to the servers with the next commit of the file.
class Deferred {
public:
    // `set` was applied here. Its times are given, not "now".
    void add(const shard::SetAttr& set);
    void setCtime(Wall ctime) { set_.ctime = ctime; } // of the commit; it alone does not count for any()
    void dropMtime() { set_.mtime.reset(); }
    bool any() const { return set_.mode || set_.uid || set_.gid || set_.atime || set_.mtime; }
    const shard::SetAttr& request() const { return set_; }

private:
    shard::SetAttr set_;
};

// OwnXattrs: the extended attributes of a file that no server knows.
class OwnXattrs {
public:
    void inherit(std::vector<shard::Xattr> acls) { all_ = std::move(acls); }
    // NoSpace: all of them together would be too long.
    Result<> set(const std::string& name, const std::string& value);
    void remove(const std::string& name);
    const std::string* find(const std::string& name) const; // null: there is none
    const std::vector<shard::Xattr>& all() const { return all_; }

private:
    std::vector<shard::Xattr> all_;
};

} // namespace skua::vfs
