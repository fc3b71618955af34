// CopyProgress: lets a mirror go on with a large file after an interruption.
//
// The file is copied from its front in many edits, each of which applies only over the result of the one before. A row says how
// far they have come, but a crash loses the latest rows. So each edit also leaves a mark in the copy's modification time, which
// depends on the source's version, on the copy's version at the beginning, and on its generation now. If the mark fits, nobody
// else has edited the copy, and the bytes that the row counts are right.
#pragma once

#include "client/data/edit.h"
#include "client/tree/snapshots/images.h"

namespace skua::client {

class CopyProgress {
public:
    CopyProgress(Images& images, InodeId source, shard::ContentVersion wanted)
        : images_(images), source_(source), row_{wanted, {}, 0, {}} {}

    // False: `copy` is not what an earlier attempt at these bytes has left.
    bool resume(const Attributes& copy);
    Result<> begin(const Attributes& copy);
    u64 done() const { return row_.done; }

    void prepare(Edit& edit) const;
    // The edit has succeeded, and all bytes before `offset` are right.
    void reached(u64 offset, const Attributes& copy);

private:
    Images& images_;
    const InodeId source_;
    PartialCopy row_;
    shard::ContentVersion now_; // of the copy
};

} // namespace skua::client
