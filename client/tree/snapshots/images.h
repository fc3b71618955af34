// Images: which inode of a target stands for which inode of a source, and which bytes it has got.
//
// A row is written after the change that it describes, and a crash may lose the latest rows. That only costs a comparison or a
// copy.
#pragma once

#include "core/async/clock.h"
#include "core/store/table.h"
#include "shard/messages.h"

namespace skua::client {

struct Image {
    InodeId target;
    shard::ContentVersion source, made; // The target's bytes `made` are the source's bytes `source`.
    SnapshotId round;                   // that made or found it
    FIELDS(target, source, made, round)
};

// A large file whose copy has not ended (copy_progress.h).
struct PartialCopy {
    shard::ContentVersion source, begun; // of the source, and of the copy before its first edit
    u64 done = 0;                        // The bytes before this offset are right.
    Generation since;                    // of the copy, from which on that holds
    FIELDS(source, begun, done, since)
};

class Images {
public:
    // `same_volume`: an inode without a row is its own image.
    Images(store::Kv& kv, Clock& clock, bool same_volume)
        : kv_(kv), clock_(clock), sameVolume_(same_volume), flushed_(clock.now()) {}

    std::optional<Image> find(InodeId source) const;
    InodeId sourceOf(InodeId target) const; // none: it is no image
    // These two also end a partial copy.
    void put(InodeId source, const Image& image);
    void forget(InodeId source);
    std::optional<PartialCopy> partialCopyOf(InodeId source) const;
    void putPartialCopy(InodeId source, const PartialCopy& copy);
    // Io: a row could not be read or written, at any time so far.
    Result<> flush();

private:
    void write(const store::Transaction& changes);

    store::Kv& kv_;
    Clock& clock_;
    const bool sameVolume_;
    Monotonic flushed_;
    bool failed_ = false;
};

} // namespace skua::client
