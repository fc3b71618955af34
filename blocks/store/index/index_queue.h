// IndexQueue: the disk's Index for coroutines. It owns the Index and the Journal, and lets all commits that wait share one flush.
//
// A group of commits becomes durable in one of two ways:
//   a record       in the journal. Its rows are only staged in the Index, and the slots of its images are not synced yet.
//   a checkpoint   syncs those slots, and then writes the staged rows and the group's own as one synced batch of the Index.
//                  No record is needed after that, so the journal starts again at its first byte.
// A group takes the second way when the journal is full or has failed, and always on a disk below kJournalFormat. A start
// replays the journal and makes a checkpoint.
//
// Commits are applied in the order of the calls. A failed one makes the disk read-only, because its rows may or may not be there
// after a restart. part.h has the owner and the thread.
#pragma once

#include "blocks/store/index/journal.h"
#include "blocks/store/segment_files.h"

namespace skua::blocks {

// A block that has been written to its slot, and that its commit makes durable.
struct UnsyncedBlock {
    SlotImage image;
    SegmentFilePtr file;
    std::vector<Buffer> bytes; // of the image
};

class IndexQueue : StorePart {
public:
    IndexQueue(Context& context, Health& health, SegmentFiles& files)
        : StorePart(context), health_(health), files_(files), journal_(context, health) {}
    Result<> open();     // it blocks
    void allowJournal(); // the disk's FORMAT has just risen to kJournalFormat
    // The Index itself, whose calls block. It is null until open() has succeeded.
    Index* blocking() const { return index_.get(); }
    // Rows of the index were lost: blocks may be missing that the shards count on. Nothing can be erased.
    bool lostRows() const { return !index_->damage().empty(); }
    bool hasJournal() const { return hasJournal_; }

    // The changes are atomic, and they and the block are durable when it returns. ReadOnly: rows were lost.
    Task<Result<>> commit(std::vector<IndexChange> changes, std::optional<UnsyncedBlock> block);
    Task<Result<>> commit(std::vector<IndexChange> changes) { return commit(std::move(changes), std::nullopt); }
    // Moves all earlier commits out of the journal, and into the files of the index.
    Task<Result<>> checkpoint();
    // The erasure of all its blocks is durable, so no later checkpoint touches its file.
    void forgetSegment(u32 segment) { unsynced_.erase(segment); }
    Task<Result<std::vector<BlockInfo>>> list(BlockId after, u32 limit);

private:
    struct Commit {
        std::vector<IndexChange> changes;
        std::optional<UnsyncedBlock> block;
        bool checkpoint = false;
        Result<> result = Ok{};
        Event done;
    };
    struct Group {
        std::vector<Commit*> commits;
        JournalHead head;
        std::vector<Buffer> bytes;
        bool checkpoint = false;
    };
    Result<> recover(const JournalContents& contents);
    Task<Result<>> enqueue(Commit& commit);
    Group takeGroup();
    u64 lingerNs() const;
    Task<> commitLoop();
    Task<Result<>> makeDurable(Group& group);
    Task<Result<>> syncSlots();
    Result<> writeCheckpoint(std::vector<IndexChange> changes, u64 first_record, bool make_journal);

    Health& health_;
    SegmentFiles& files_;
    std::unique_ptr<Index> index_;
    Journal journal_;
    bool allowed_ = options_.format >= kJournalFormat, hasJournal_ = false;
    std::map<u32, SegmentFilePtr> unsynced_; // segments with images in the journal
    std::optional<Error> unrecovered_;       // the journal has what the start could not save, so it must stay as it is
    std::deque<Commit*> commits_;
    bool committing_ = false;
    u64 recordNs_ = 0;     // a moving average of the time that a record takes
    u32 lonelyGroups_ = 0; // how many in a row had one commit, with no other waiting
    bool warned_ = false;  // that the journal cannot be made
};

} // namespace skua::blocks
