#include "blocks/store/index/index_queue.h"

#include "core/base/log.h"

namespace skua::blocks {

namespace {

constexpr std::size_t kGroupBytes = 4u << 20; // a group takes no further commit beyond this
constexpr std::size_t kEnoughCommits = 4;
constexpr u64 kLongestLingerNs = 50 * kMillisecond;
constexpr u32 kLonelyGroups = 8;           // in a row: then the disk has only one writer
constexpr u64 kMostStagedBytes = 4u << 20; // of memory

Task<> syncInto(SegmentFiles& files, SegmentFilePtr file, Result<>& all) {
    const auto synced = co_await files.sync(std::move(file));
    if (!synced) all = synced;
}

Task<> commitNothing(IndexQueue& queue) {
    std::vector<IndexChange> none;
    (void)co_await queue.commit(std::move(none)); // Health knows of a failure
}

} // namespace

Result<> IndexQueue::open() {
    TRY(index_, Index::open(dir_, options_.new_disk ? Index::For::kNewDisk : Index::For::kServing, options_.open_index_files));
    TRY(const auto contents, replayJournal(dir_, *index_));
    allowed_ |= contents.has_value();
    if (lostRows()) health_.noteDamage("its index has lost rows: " + index_->damage());
    if (!allowed_) return Ok{};
    if (const auto recovered = recover(contents.value_or(JournalContents())); !recovered) {
        unrecovered_ = recovered.error();
        health_.noteTrouble("journal not replayed", recovered.error());
        health_.becomeReadOnly("the journal cannot be replayed");
    }
    return Ok{};
}

// If the process was killed, a record may be readable that is not durable. So nothing is served before this checkpoint.
Result<> IndexQueue::recover(const JournalContents& contents) {
    std::map<u32, std::map<u64, Buffer>> images; // by segment and offset
    for (const auto& [where, bytes] : contents.images) images[where.segment][where.offset] = bytes;
    Result<> restored = Ok{};
    for (const auto& [segment, some] : images)
        if (const auto one = files_.restore(segment, some); !one) restored = one;
    if (!restored || lostRows()) return restored;
    journal_.continueAt(contents.next);
    // A journal that the index knows must get its new number, so it must be open.
    TRY(const auto row, index_->journalRow());
    if (row) TRY_OK(journal_.open());
    TRY_OK(writeCheckpoint({}, journal_.seal(), true));
    hasJournal_ = journal_.isOpen();
    if (hasJournal_) journal_.beginPass();
    return Ok{};
}

// The next checkpoint makes the file.
void IndexQueue::allowJournal() {
    if (!std::exchange(allowed_, true) && !stopping_.isSet()) tasks_.spawn(commitNothing(*this));
}

Task<Result<>> IndexQueue::commit(std::vector<IndexChange> changes, std::optional<UnsyncedBlock> block) {
    Commit mine;
    mine.changes = std::move(changes);
    mine.block = std::move(block);
    co_return co_await enqueue(mine);
}

Task<Result<>> IndexQueue::checkpoint() {
    if (!committing_ && journal_.empty()) co_return Ok{};
    Commit mine;
    mine.checkpoint = true;
    co_return co_await enqueue(mine);
}

Task<Result<>> IndexQueue::enqueue(Commit& commit) {
    if (lostRows()) co_return Error(Code::ReadOnly, dir_ + " has lost rows of its index, so nothing on it is changed");
    if (unrecovered_)
        co_return Error(Code::ReadOnly,
                        dir_ + " cannot replay its journal, so nothing on it is changed: " + unrecovered_->message());
    commits_.push_back(&commit);
    if (!std::exchange(committing_, true)) tasks_.spawn(commitLoop());
    auto done = commit.done.wait();
    (void)co_await done;
    co_return commit.result;
}

IndexQueue::Group IndexQueue::takeGroup() {
    Group group;
    for (std::size_t bytes = 0; !commits_.empty() && bytes < kGroupBytes; commits_.pop_front()) {
        Commit& c = *group.commits.emplace_back(commits_.front());
        group.checkpoint |= c.checkpoint;
        for (IndexChange& change : c.changes) {
            bytes += stagedBytesOf(change);
            group.head.changes.push_back(std::move(change));
        }
        if (!c.block) continue;
        bytes += c.block->image.bytes;
        group.head.images.push_back(c.block->image);
        group.bytes.insert(group.bytes.end(), c.block->bytes.begin(), c.block->bytes.end());
        unsynced_.emplace(c.block->image.segment, c.block->file);
    }
    return group;
}

// While several writers use the disk, a small group waits for more commits, for as long as a record takes.
u64 IndexQueue::lingerNs() const {
    if (lonelyGroups_ == kLonelyGroups || commits_.size() >= kEnoughCommits) return 0;
    return std::min(recordNs_, kLongestLingerNs);
}

Task<> IndexQueue::commitLoop() {
    while (!commits_.empty()) {
        const u64 patience = lingerNs();
        co_await sleepFor(ring_, patience); // even 0 lets all blocks of a shared sync come
        Group group = takeGroup();
        const Result<> result = co_await makeDurable(group);
        lonelyGroups_ = group.commits.size() + commits_.size() > 1 ? 0 : std::min(lonelyGroups_ + 1, kLonelyGroups);
        if (!result && !io_.closed()) {
            health_.noteTrouble("index failed", result.error());
            health_.becomeReadOnly("the index cannot be written");
        }
        for (Commit* c : group.commits) {
            c->result = result;
            c->done.set();
        }
    }
    committing_ = false;
}

Task<Result<>> IndexQueue::makeDurable(Group& group) {
    // Files with images stay open, and readers need the other half of the descriptors.
    const bool room = unsynced_.size() <= std::max(options_.open_segments / 2, 4u) && index_->stagedBytes() < kMostStagedBytes;
    if (room && !group.checkpoint && !io_.closed()) {
        const u64 began = ring_.now().value;
        const bool recorded = co_await journal_.append(group.head, group.bytes);
        if (recorded) {
            recordNs_ = (7 * recordNs_ + ring_.now().value - began) / 8;
            index_->stage(std::move(group.head.changes));
            co_return Ok{};
        }
    }
    const u64 first_record = journal_.seal();
    CO_TRY_OK(co_await syncSlots());
    const bool make_journal = allowed_ && health_.fileSystemFree() >= kLeastFileSystemFree;
    auto job =
        io_.run(Access::kWrite, [&] { return writeCheckpoint(std::move(group.head.changes), first_record, make_journal); });
    CO_TRY_OK(co_await std::move(job));
    hasJournal_ = journal_.isOpen();
    if (hasJournal_) journal_.beginPass();
    co_return Ok{};
}

// A file whose sync has failed fails again, so no checkpoint gives up the records that have its blocks.
Task<Result<>> IndexQueue::syncSlots() {
    Result<> all = Ok{};
    TaskGroup syncs;
    for (const auto& [segment, file] : unsynced_) syncs.spawn(syncInto(files_, file, all));
    co_await syncs.all();
    if (all) unsynced_.clear();
    co_return all;
}

// It blocks. The journal's file is durable before its row is. A disk that cannot make the file only works more slowly.
Result<> IndexQueue::writeCheckpoint(std::vector<IndexChange> changes, u64 first_record, bool make_journal) {
    if (make_journal && !journal_.isOpen()) {
        const auto made = journal_.open();
        if (!made && !std::exchange(warned_, true)) log::warn("no journal yet dir={} error=\"{}\"", dir_, made.error().message());
    }
    if (journal_.isOpen()) changes.push_back({std::string(1, kJournalTable), wire::encode(JournalRow{first_record})});
    return index_->commit(changes);
}

Task<Result<std::vector<BlockInfo>>> IndexQueue::list(BlockId after, u32 limit) {
    return io_.run<std::vector<BlockInfo>>(Access::kRead, [this, after, limit] { return index_->list(after, limit); });
}

} // namespace skua::blocks
