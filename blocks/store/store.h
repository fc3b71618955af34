// Store: the blocks of one disk (rows: schema.h; room: slots.h; on disk: docs/formats.md, "A disk of blocks").
//
//                 open()              piece()...            finish()
//   nothing ------------> being written ------> ... ------------------> published
//                             | drop(), a minute of silence,               | erase(): durable, and the
//                             v a sum that does not fit                    v last read of it is over
//                         nothing; the slot is free                    nothing; the slot is free
//
// finish() writes the page sums, syncs data and sums (one fdatasync for several blocks), then commits the
// row to the index (one synced batch for several blocks): the row is the publication. A crash at any
// moment leaves a whole block or a free slot. start() reads the index and nothing else.
//
// Everything runs on the ring's thread, and only DiskIo touches the disk, so that a slow
// disk is slow alone. I/O errors count against the disk: 3 in a minute, a failed sync or a failed index
// make it read-only.
//
// Where rows of the index or segment files are lost, all that is left is served, nothing is removed, and no new blocks are
// taken: a slot that seems free may hold a block whose row was lost.
#pragma once

#include <sys/stat.h>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include "blocks/store/disk_io.h"
#include "blocks/store/index.h"
#include "blocks/store/slots.h"
#include "core/async/buffer.h"
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/data/checksum.h"

namespace skua::blocks {

struct StoreOptions {
    u64 capacity = 0, segment = 0; // bytes
    u64 expire_ns = kMinute;       // of an open block that nothing is heard of
    u32 max_open = 1024;           // blocks being written
    u32 max_open_per_owner = 256;
    u32 max_writes = 64, max_reads = 64; // pieces on their way to and from the disk
    u32 max_waiting = 4096;              // requests that wait for one of these: then Busy
    u64 ahead = 32u << 20;               // bytes to have ready, in all classes together; 0: none
    u64 quiet_ns = kSecond;              // a disk is idle after so long without a request
    u64 compact_ns = 20 * kSecond;       // the shortest pause between two compactions of small blocks
    bool new_disk = true;                // its index is made if it is not there
    u64 silent_ns = kMinute;             // a disk that cannot be read, or hangs, for so long counts as missing
    bool only_disk = true;               // of its process: no other disk needs protection from it
    u64 stall_ns = 5 * kSecond;          // see stalls()
    u32 open_segments = 64;              // files that stay open; more only while they are in use
    u32 open_index_files = Index::kOpenFiles;
};

class Store {
public:
    struct Stored {
        u32 length = 0;
        u64 sum = 0;
    };
    struct Read {
        Buffer data;
        std::vector<u64> sums;
    };
    struct Entry {
        Place place; // segment 0: small
        u32 length = 0;
        u64 sum = 0;
        bool bad = false;
    };

    Store(Ring& ring, std::string dir, StoreOptions options, BufferPool& pieces);
    ~Store(); // after stop()
    Store(const Store&) = delete;

    Result<> prepare(); // reads the index; it blocks, and may run on any thread
    void begin();       // after prepare(): starts the tasks on the ring
    Result<> start();   // both
    Task<> stop();      // nothing may be under way any more but what it waits for
    Task<> close();     // after stop(): closes the index, so that another process can open it

    // --- writing; errors as in messages.h -----------------------------------------------------------
    Task<Result<bool>> open(BlockId id, u32 most, u64 owner); // true: it is here, whole
    Task<Result<>> piece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums);
    Task<Result<Stored>> finish(BlockId id, u32 length, u64 sum);
    Task<Result<Stored>> write(BlockId id, u64 sum, Buffer data, std::vector<u64> sums, u64 owner);
    void drop(BlockId id);

    // --- reading ------------------------------------------------------------------------------------
    Task<Result<Read>> read(BlockId id, u32 offset, u32 length) { return read(id, offset, length, Buffer()); }
    // May use `into` for the data, if that has `length` bytes.
    Task<Result<Read>> read(BlockId id, u32 offset, u32 length, Buffer into);
    const Entry* find(const BlockId& id) const;
    Task<Result<std::vector<BlockInfo>>> list(BlockId after, u32 limit);
    // Reads all of it and compares: false, and marked bad, if a page is not what was written. A mark of before is cleared if
    // all of it is right.
    Task<Result<bool>> verify(BlockId id);
    const std::set<BlockId>& bad() const { return bad_; }

    // --- erasing and the sweep ----------------------------------------------------------------------
    Task<Result<>> erase(std::vector<BlockId> ids);  // durable; unknown ones are no error
    Task<Result<>> settle(std::vector<BlockId> ids); // referenced: not asked about again
    // Shards are to be asked about every block again: they may have forgotten files that they had (a restore from a backup).
    Task<Result<>> unsettleAll();
    // No commit can name these any more, says their shard: those of them that have waited for `keep_ns` since it first said so,
    // in equal steps that are counted while the process runs, whatever the clocks do. The rest may still be read by a writer
    // that slept or was cut off, and writes its file anew.
    Task<Result<std::vector<BlockId>>> unclaimed(std::vector<BlockId> ids, u64 keep_ns);
    // Unsettled blocks to ask about now, at most `limit`; they are asked about again after a while.
    std::vector<BlockId> toAsk(u64 first_after_ns, u64 again_after_ns, std::size_t limit);

    std::vector<BlockId> unsettled() const; // all blocks that no shard has confirmed yet

    void fillInfo(DiskInfo& info) const;
    // What new blocks of any size can use. A block in a slot uses storedBytes() of its length.
    u64 freeBytes() const;
    bool readOnly() const { return readOnly_; }
    // What is damaged or missing on the disk, for `skua status`; empty: nothing that is known. Then it takes no new blocks.
    const std::string& damage() const { return damage_; }
    // What somebody should look at although the disk takes blocks; empty: nothing.
    const std::string& notice() const { return notice_; }
    // Rows of the index were lost: blocks may be missing that the shards count on. Nothing can be erased.
    bool lostRows() const { return !index_->damage().empty(); }
    // The disk's folder was there a second ago.
    bool present() const { return present_; }
    // The disk has not answered for stall_ns, so a request of this kind would wait too. The only disk of a process never stalls.
    bool stalls(Access access) const;
    // Called every second while the disk stalls.
    void onStall(std::function<void()> told) { onStall_ = std::move(told); }
    // For the other files in the disk's folder.
    DiskIo& io() { return io_; }
    const std::string& dir() const { return dir_; }
    bool direct() const { return direct_; }

private:
    struct IdHash {
        std::size_t operator()(const BlockId& id) const noexcept { return static_cast<std::size_t>(BlockMix(id)(0)); }
    };
    struct SegmentFile {
        int fd = -1;
        Event opened; // fd or trouble is set
        Error trouble;
        u64 used = 0; // fileUses_ at its last use
        bool syncing = false, broken = false;
        u64 begun = 0, ended = 0; // syncs
        Event synced;
        ~SegmentFile();
    };
    using FilePtr = std::shared_ptr<SegmentFile>;
    struct Writing {
        Writing(const BlockId& i, u32 m, u64 o) : id(i), most(m), owner(o), summer(i), have(m / kPage) {}
        const BlockId id;
        const u32 most;
        const u64 owner;
        std::optional<Place> place;
        FilePtr file;       // of the place
        bool ready = false; // has its room
        Buffer small;
        BlockSummer summer;
        std::vector<bool> have; // pages
        u32 pages = 0;          // how many
        u32 under_way = 0;
        Event idle; // under_way became 0
        bool dropped = false, finishing = false;
        Event finished;
        Error trouble;
        Monotonic heard;
    };
    using WritingPtr = std::shared_ptr<Writing>;
    struct Commit {
        std::vector<IndexChange> changes;
        Result<> result = Ok{};
        Event done;
    };
    struct Asked {
        Monotonic since;
        bool asked = false;
        u8 steps = 0;      // that it has waited, unclaimed
        Monotonic counted; // the last of them; 0: nobody has said yet that it is unclaimed
    };
    struct Failing {
        Monotonic first, last;
    };
    struct Sums { // of a block that is being read
        std::vector<u64> all;
        Error trouble;
        Event there;
    };

    // store.cc
    Result<> load();
    Result<std::optional<u64>> loadSegment(u32 segment); // the space that its file occupies; none: the file is lost
    Result<> removeUnusedSegment(const std::map<u32, bool>& known);
    void noteDamage(const std::string& what);
    Task<> maintain();
    Task<> lookAtDisk();
    void noteTrouble(const char* what, const Error& error);
    void becomeReadOnly(const std::string& why);
    Task<Result<>> commit(std::vector<IndexChange> changes);
    Task<> commitLoop();

    // store_files.cc
    std::string segmentPath(u32 segment) const;
    Result<> openSegmentFolder();                          // blocks
    Result<int> openSegment(u32 segment) const;            // blocks
    Result<struct stat> examineSegment(u32 segment) const; // blocks
    // The caller keeps the segment from being removed. Unavailable: the process has no descriptor left.
    Task<Result<FilePtr>> fileOf(u32 segment);
    Task<Result<FilePtr>> fileToChange(u32 segment); // a failure counts against the disk
    std::vector<int> takeSurplusFiles();
    int takeDescriptor(u32 segment); // the caller closes it; -1: the file is not open

    // store_write.cc
    Task<> writeTo(WritingPtr w, Buffer data, u32 offset);
    Task<Result<>> makeDurable(WritingPtr w, u32 length, u64 sum);
    Task<Result<>> sync(FilePtr file);
    void leave(WritingPtr w); // forget it; its room is free once nothing is under way
    void giveBack(Writing& w);
    Error notOpen(const BlockId& id) const;

    // store_space.cc
    u64 reserve() const;
    u64 fileSystemReserve() const;
    u64 roomWith(u64 spare) const;
    u64 aheadBytes() const;
    u64 mostSpare() const;
    u32 slotsToAllocateBehind(Place place) const;
    bool fitsIntoIndex(u32 length) const;
    std::optional<Place> takeReadySlot(u32 length);
    Task<Result<Place>> takeSlot(u32 length);
    Task<Result<Place>> allocateSlot(u32 length, bool for_block);
    Task<Result<>> backSlot(Place place, u32 bytes, u32 more_slots);
    Task<Result<>> makeSegment(u32 size_class);
    Task<Result<>> trim(u32 segment);
    Task<Result<>> removeSegment(u32 segment);
    Task<> returnSpareSpace();
    Task<> compactSmallBlocks();
    Task<> fill(); // writes zeros ahead of need
    Task<> waitUntilIdle();
    Task<Result<>> fillClass(u32 size_class);
    Task<Result<>> fillSlot(Place place);
    bool busyNow() const;

    // store_read.cc
    void pin(Place place);
    void unpin(Place place);
    void releaseWhenUnread(Place place);
    Task<Result<Read>> readSlot(BlockId id, Entry entry, u32 offset, u32 length, Buffer into);
    Task<Result<Read>> readSmall(BlockId id, Entry entry, u32 offset, u32 length);
    Task<> loadSums(BlockId id, std::shared_ptr<Sums> sums, Entry entry, FilePtr file);
    Task<Result<>> readAll(int fd, u8* into, u32 size, u64 at);
    Task<Result<bool>> looksWhole(BlockId id, Entry entry);
    Task<Result<>> mark(BlockId id, bool bad);
    bool failsForLong(const BlockId& id, const Error& error);
    void remember(const BlockId& id, std::shared_ptr<Sums> sums);
    void forgetSums(const BlockId& id);

    Ring& ring_;
    const std::string dir_;
    StoreOptions options_;
    BufferPool& pieces_;
    DiskIo io_;
    std::function<void()> onStall_;
    std::unique_ptr<Index> index_;
    Slots slots_;
    int segmentFolder_ = -1;
    std::map<u32, FilePtr> files_; // open, or being opened
    u64 fileUses_ = 0;
    u32 lastSegment_ = 0;
    std::unordered_map<BlockId, Entry, IdHash> blocks_;
    std::unordered_map<BlockId, Asked, IdHash> unsettled_;
    std::deque<BlockId> askQueue_; // unsettled ones, the longest unasked first
    std::unordered_map<BlockId, WritingPtr, IdHash> open_;
    std::map<u64, u32> owners_; // open blocks of each
    std::map<Place, u32> pins_; // reads under way
    std::set<Place> dying_;     // erased, but still read
    std::unordered_map<BlockId, std::shared_ptr<Sums>, IdHash> sums_;
    std::deque<BlockId> sumsOrder_; // oldest first
    u64 sumsPages_ = 0;
    std::unordered_map<BlockId, Failing, IdHash> unreadable_; // could not be read lately, and are not marked

    std::deque<Commit*> commits_;
    bool committing_ = false;
    Semaphore writes_, reads_;
    Semaphore making_{1}; // held while a segment file is made, grows, is trimmed or is removed
    u32 waiting_ = 0, readsNow_ = 0;
    TaskGroup tasks_;
    Event stopping_, fillWanted_;
    bool direct_ = true, readOnly_ = false, present_ = true, started_ = false;
    bool looking_ = false, mounted_ = true;
    Monotonic answered_; // when the disk itself was last read
    u64 smallBytes_ = 0, usedBytes_ = 0;
    u64 erasedSmallBytes_ = 0;           // still in the index's files
    std::array<u64, kClasses> demand_{}; // bytes of each class that writers have taken since the last fill
    std::set<BlockId> bad_;
    u64 fileSystemFree_ = 0;
    bool punches_ = true; // the file system can punch holes, as far as is known
    u64 writtenBytes_ = 0, readBytes_ = 0, erased_ = 0;
    u32 errors_ = 0;
    std::string damage_, notice_;
    std::deque<Monotonic> recentErrors_;
    Monotonic lastUse_; // of the disk by others than fill()
};

} // namespace skua::blocks
