// Journal: the file that makes a group of commits durable with one write and one flush (its bytes: journal_format.h).
//
// A sync of a file that has grown, or of space that was only reserved, also commits the file system's own journal: that costs a
// seek and a second flush. So this file is overwritten. It starts small, and doubles up to its limit by writing zeros.
//
//   sealed --- beginPass() ---> takes records --- seal(), or a failed append() ---> sealed
//
// Between two passes the IndexQueue makes a checkpoint, after which no record is needed. One call may be under way at a time.
// part.h has the owner and the thread.
#pragma once

#include "blocks/store/health.h"
#include "blocks/store/index/journal_format.h"
#include "blocks/store/owned_fd.h"

namespace skua::blocks {

// Reads the journal of a disk, stages its rows in the index, and tells the index about lost records. It changes no file, and it
// blocks. None: the disk has no journal yet.
Result<std::optional<JournalContents>> replayJournal(const std::string& dir, Index& index);

class Journal : StorePart {
public:
    Journal(Context& context, Health& health) : StorePart(context), health_(health) {}

    // Opens the file for writing, and makes it if it is not there. It blocks, and may run on any thread while it is sealed.
    Result<> open();
    bool isOpen() const { return fd_.isOpen(); }
    void continueAt(u64 next) { next_ = next; } // as replayJournal() has found

    // Returns the number of the first record of the next pass. One number is left out, so that a replay sees a gap where rows
    // went directly into the index, and so that the number of a torn record is never used again.
    u64 seal();
    void beginPass(); // that number is durable in the index
    bool empty() const { return end_ == 0; }

    // True: the record is durable. False: there is no room or the disk has failed, and only a checkpoint can help.
    Task<bool> append(const JournalHead& head, const std::vector<Buffer>& bytes);

private:
    u64 mostBytes() const;
    Task<Result<>> write(Buffer record, u64 file_bytes);

    Health& health_;
    OwnedFd fd_;
    u64 fileBytes_ = 0;
    u64 end_ = 0, next_ = 1; // the place and the number of the next record
    bool sealed_ = true;
};

} // namespace skua::blocks
