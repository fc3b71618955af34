// SegmentFiles: the files in which the slots of a disk lie. It makes, opens, reads, writes, syncs and removes them.
//
// A disk has tens of thousands of them, so only those that were used last keep a descriptor. A file stays open while a
// SegmentFilePtr refers to it. A block that is being written holds one until its sync has ended, because the kernel may forget a
// write error of a file that nobody has open. part.h has the owner and the thread.
#pragma once

#include <fmt/format.h>
#include "blocks/store/health.h"
#include "blocks/store/owned_fd.h"
#include "blocks/store/slots.h"

namespace skua::blocks {

// The Error for an errno of a call on that file.
Error fileError(const std::string& path, int error);

// An open file. Only SegmentFiles looks inside.
struct SegmentFile {
    OwnedFd fd;
    Event opened; // fd or trouble is set
    Error trouble;
    u64 used = 0; // fileUses_ at its last use
    bool syncing = false, broken = false;
    bool written = false;     // since the last sync began
    u64 begun = 0, ended = 0; // syncs
    Event synced;
};
using SegmentFilePtr = std::shared_ptr<SegmentFile>;

class SegmentFiles : StorePart {
public:
    SegmentFiles(Context& context, Health& health) : StorePart(context), health_(health) {}

    // These four block, and are called in this order before all others.
    Result<> prepare();
    Result<> restore(u32 segment, const std::map<u64, Buffer>& by_offset); // writes and syncs what the journal has kept
    Result<std::optional<u64>> load(u32 segment); // the space that its file occupies; none: the file is lost
    Result<> removeUnused(const std::map<u32, bool>& known);

    std::string path(u32 segment) const { return fmt::format("{}/segments/{:06}", dir_, segment); }
    // The caller keeps the segment from being removed. Unavailable: the process has no descriptor left.
    Task<Result<SegmentFilePtr>> open(u32 segment);
    Task<Result<SegmentFilePtr>> openToChange(u32 segment); // a failure counts against the disk
    // These two transfer all bytes, or fail. The bytes and `at` are aligned to pages.
    Task<Result<>> read(const SegmentFile& file, std::vector<iovec> into, u64 at) {
        return io_.readAll(file.fd.get(), std::move(into), at);
    }
    Task<Result<>> write(SegmentFile& file, std::vector<Buffer> parts, u64 at);
    Task<Result<>> sync(SegmentFilePtr file);

    // Makes a durable, sparse file with a new number. Returns the number, and the space that the file occupies.
    Task<Result<std::pair<u32, u64>>> make();
    // Calls fallocate() for each range, if the file system has `needed` bytes left. Returns errno or 0, and the space that the
    // file occupies afterwards.
    Task<std::pair<int, u64>> changeAllocation(const SegmentFile& file, int mode, const std::vector<Slots::Range>& ranges,
                                               u64 needed);
    Task<> remove(u32 segment); // nothing may be under way on it

private:
    Result<OwnedFd> openBlocking(u32 segment) const;
    std::vector<OwnedFd> takeSurplusFiles();
    OwnedFd takeDescriptor(u32 segment); // if the file is open; the caller closes it on a thread of the disk

    Health& health_;
    OwnedFd folder_;
    bool direct_ = true;
    std::map<u32, SegmentFilePtr> files_; // open, or being opened
    u64 fileUses_ = 0;
    u32 lastSegment_ = 0;
};

} // namespace skua::blocks
