// File: an open regular file.
//
//   kUnopened ── open(), create() ──► kOpen ── close(), release(), abandon() ──► kClosed
//
// Any other order is a fault of the caller, and ends the process. A file belongs to the thread of its Vfs. All its tasks must end
// before it is closed, except those whose Call is gone: these hold the node, and may go on after the object has ended.
//
// NotPermitted: the file was not opened for that. Writes are durable, and other clients see them, after sync() or close(). These
// also report errors that are noticed late. The policy `commit` can make that happen sooner (commit/timed_commits.h).
#pragma once

#include <fcntl.h>
#include "client/vfs/front.h"

namespace skua::vfs {

class File {
public:
    enum class State : u8 { kUnopened, kOpen, kClosed };
    struct Write {
        u64 offset = 0;
        std::span<const u8> bytes; // readable until the call has ended; they may change once it is gone
        bool append = false, sync = false;
        bool continues = false; // This may be a part of a program's write, and not the last one.
    };

    explicit File(Vfs& vfs) : vfs_(vfs) {}
    File(const File&) = delete;
    ~File() { CHECK(state_ != State::kOpen); }

    // `flags` are those of open(2). Stale: the file was removed, or its name refers to another one by now.
    Task<Result<>> open(Call& call, NodePtr node, int flags);
    // Counts one lookup of the node. An empty name makes a file without a name (O_TMPFILE). Without O_EXCL, only this client
    // sees the file until it is committed; if another client makes the name meanwhile, the bytes go into that file.
    Task<Result<>> create(const Call& call, NodePtr dir, std::string name, int flags, u32 mode);
    // Says that the front end keeps no copy of the bytes. Those of a new file are then forgotten as soon as they are stored.
    void bypassCache();

    // Returns fewer bytes only at the end of the file.
    Task<Result<std::vector<Buffer>>> pread(const Call& call, u64 offset, u64 size);
    // The same with the flags that the descriptor has by now. `check`: it looks for changes by other clients first.
    // `former`: the bytes are for a cache, see Content::readFormer().
    Task<Result<std::vector<Buffer>>> read(const Call& call, u64 offset, u64 size, int flags, bool check, bool former = false);
    // Writes all of the bytes. With O_APPEND they go to the end, as on Linux.
    Task<Result<>> pwrite(const Call& call, u64 offset, std::span<const u8> bytes, bool continues = false) {
        return write(call, {offset, bytes, appends(), (flags_ & O_DSYNC) != 0, continues});
    }
    Task<Result<>> write(const Call& call, Write what);
    Task<Result<>> truncate(Call& call, u64 size);
    // `mode` is that of fallocate(2).
    Task<Result<>> fallocate(const Call& call, int mode, u64 offset, u64 length);
    // SEEK_DATA or SEEK_HOLE. NoAttribute: there is none behind the offset.
    Task<Result<u64>> seek(u64 offset, bool data);
    // Sets or releases a lock (locks/waiting.h has the errors). It ends with this file at the latest.
    Task<Result<>> lock(Call& call, FileLock wanted, bool waits);
    Task<Result<>> sync(const Call& call);

    // Commits, and ends the file. It is closed also if that fails.
    Task<Result<>> close(const Call& call);
    // The two halves of close(), for a front end whose programs close one file several times.
    bool needsFlush() const;
    Task<Result<>> flush(const Call& call, bool commit);
    Task<> release(bool drop = false); // `drop`: a file that was never committed is removed
    // In place of release(), if no program has got the file.
    Task<> abandon();

    State state() const { return state_; }
    const NodePtr& node() const { return node_; }
    u64 number() const { return number_; } // no other file has it
    pid_t opener() const { return opener_; }
    bool direct() const { return direct_; }
    bool cacheIsValid() const { return cacheIsValid_; } // when it was opened (Front::opened)
    // Or may have changed it just by opening it.
    bool writes() const { return (flags_ & O_ACCMODE) != O_RDONLY || (flags_ & (O_CREAT | O_TRUNC)); }
    bool edits() const { return (flags_ & O_ACCMODE) == O_RDWR; }
    bool appends() const { return flags_ & O_APPEND; }

private:
    void begin(const Call& call, NodePtr node, int flags);
    const NodePtr& opened() const;
    bool readOnly() const { return (flags_ & O_ACCMODE) == O_RDONLY; }
    NodePtr end();

    Vfs& vfs_;
    NodePtr node_;
    State state_{};
    int flags_ = 0;
    pid_t opener_ = 0; // the thread
    u64 number_ = 0;
    bool direct_ = false, cacheIsValid_ = true, created_ = false, madeHere_ = false;
};

} // namespace skua::vfs
