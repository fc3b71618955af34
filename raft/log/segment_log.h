// SegmentLog: the write-ahead log of all groups of a process, on disk (format: segment_format.h).
//
//   TRY(auto log, SegmentLog::open(ring, offload, dir, options, [&](const Record& r) { … }));
//   CO_TRY_OK(co_await log->append(records));       durable, in order, when it returns
//
// Several appends may be under way; each is one write with one fdatasync, and durability counts in order.
// Segments are made whole ahead of need (written once with zeros, so that an append changes no metadata of
// the file system). A start never writes into an old segment: it begins a new one, which cuts what was torn.
// An append that fails leaves the log closed: every later one fails too (the process ends and starts anew; a write or
// fdatasync that failed is never tried again as if the pages were still there).
//
// Only a new segment needs room. Without any the log goes on to the end of the segment it has (cramped()), then an
// append waits, with nothing written and nothing durable, until there is room: full(). Segments that are dropped while it is
// cramped are used again.
// Belongs to the ring's thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include "core/async/offload.h"
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/base/result.h"
#include "raft/log/extent_file.h"
#include "raft/log/segment_writer.h"

namespace skua::raft {

inline constexpr u64 kSegmentBytes = 64u << 20;

struct SegmentLogOptions {
    u64 segment_bytes = kSegmentBytes;
    // If not 0, segments have this size until the log is busy: a quarter of one is written within kLogBusyNs, or a write needs
    // more.
    u64 idle_segment_bytes = 0;
    u64 log_id = 0;           // drawn when the store was made
    bool was_written = false; // The store has rows, so a log without any write is damaged.
    // What a group may never forget, for the head of a segment: an encoded VoteRow.
    std::function<std::string(GroupId)> state;
    // Goes on behind damage (LogRest): what was promised there is lost, by a human's word.
    bool in_spite_of_damage = false;
    // Gives a new file its blocks; 0 or an errno. For tests; none: posix_fallocate.
    std::function<int(int fd, u64 bytes)> allocate;
    // Reads segments at the start. For tests; none: pread.
    std::function<i64(int fd, char* to, std::size_t bytes, u64 at)> read;
};
inline constexpr u64 kLogRoomRetryNs = 1 * kSecond, kLogBusyNs = 5 * kSecond;

class SegmentLog {
public:
    // Reads all there is; visits every good record in order. Fails where a file cannot be read or made.
    // trouble() says what was damaged.
    static Result<std::unique_ptr<SegmentLog>> open(Ring& ring, Offload& offload, std::string dir, SegmentLogOptions options,
                                                    const std::function<void(const Record&)>& visit);
    // Nothing is under way any more; before it is destroyed. What waits for room fails.
    Task<> settled();
    ~SegmentLog();
    SegmentLog(const SegmentLog&) = delete;

    const std::string& trouble() const { return trouble_; }

    // `running` is filled in here. Returns when this and every earlier append is durable.
    Task<Result<>> append(std::vector<RecordToWrite> records);
    // A mark of what is synced, if nothing was appended since the last write; 100 ms after the last append.
    Task<Result<>> markSynced();
    bool wantsMark() const { return writer_.wantsMark() && underWay_ == 0; }
    // Notes in the background how far the log is durable (LogExtent), so that a start notices if its end is lost. The owner calls
    // this with every tick; no append waits for it.
    void noteProgress();

    // No room for another segment. full(): nor is there much left of this one; give it nothing more.
    bool cramped() const { return cramped_; }
    bool full() const { return cramped_ && nextFd_ < 0 && writer_.nearlyFull(); }

    // Segments that nothing is appended to any more; may be dropped once all their entries' rows are flushed.
    std::vector<u64> closedSegments() const;
    // The segment that is written now begins with every group's vote, durably: the closed ones may go, as far as that goes.
    Task<Result<>> begin();
    // Returns when they are gone for good, the oldest first. One call at a time.
    Task<> drop(std::vector<u64> segments);
    // The same, and they stay for who wants to look: there.
    Result<> setAside(const std::vector<u64>& segments, const std::string& dir);

private:
    SegmentLog(Ring& ring, Offload& offload, std::string dir, SegmentLogOptions options)
        : ring_(ring),
          offload_(offload),
          dir_(std::move(dir)),
          options_(std::move(options)),
          writer_(options_.log_id, options_.segment_bytes, options_.state),
          extentFile_(dir_ + ".newest", options_.log_id) {}
    std::string pathOf(u64 segment) const;
    std::string sparePath() const { return dir_ + "/spare.new"; }
    std::vector<u64> forget(std::vector<u64> segments); // those that were closed, sorted; their files are still there
    void removeFiles(const std::vector<u64>& segments, bool keep_spare) const; // blocking
    Result<int> makeSegment(const std::string& path, u64 bytes) const;         // blocking: laid out, synced, open; the fd
    Task<Result<>> nextSegment(const std::vector<RecordToWrite>& records);
    Task<> prepareNext();
    Task<Result<>> storeExtent();
    Task<> storeProgress();
    Task<Result<>> write(SegmentWriter::Laid laid);

    Ring& ring_;
    Offload& offload_;
    std::string dir_;
    SegmentLogOptions options_;
    std::string trouble_;
    SegmentWriter writer_;
    ExtentFile extentFile_;
    Semaphore storing_{1};         // An older extent must not overwrite a newer one.
    u64 noted_ = 0, syncedIn_ = 0; // the last write that storeProgress() has noted, and the segment for which it has synced
    bool noting_ = false;
    int fd_ = -1, nextFd_ = -1;
    bool preparing_ = false, failed_ = false, cramped_ = false, closing_ = false;
    std::vector<int> retired_;         // fds that writes may still be under way on
    u64 newBytes_ = 0, nextBytes_ = 0; // of segments that are made from now on, and of the one that nextFd_ is
    Monotonic opened_;                 // the current segment
    u64 underWay_ = 0;
    Monotonic said_;                  // that there is no room
    Event changed_, prepared_, room_; // room_: a segment was dropped
    Semaphore laying_{1};             // one at a time takes its place in the log
    TaskGroup tasks_;
};

} // namespace skua::raft
