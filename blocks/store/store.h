// Store: the blocks of one disk (rows: schema.h; on disk: docs/internals/formats.md, "A disk of blocks"). It owns these parts,
// starts and stops them, and erases blocks, which concerns them all. Each part uses only those before it, column by column.
//
//   health.h          whether the disk responds and may be written     space.h       free space, slots, a full disk
//   segment_files.h   the files that hold the slots                    unsettled.h   blocks that no shard has confirmed
//   index_queue.h     the index, its journal and group commit          reader.h      reading, the cache, verifying
//   catalog.h         the published blocks, in memory                  writer.h      writing and publishing
//
// Everything runs on the ring's thread (part.h). A start reads the index and the journal, and no block.
//
// Where rows of the index or segment files are lost, all that is left is served, nothing is removed, and no new blocks are
// taken: a slot that seems free may hold a block whose row was lost.
#pragma once

#include "blocks/store/read/reader.h"
#include "blocks/store/write/writer.h"

namespace skua::blocks {

class Store {
public:
    Store(Ring& ring, std::string dir, StoreOptions options) : context_{ring, std::move(dir), options} {}
    ~Store() { CHECK(context_.tasks.running() == 0); } // after stop()

    Result<> prepare(); // reads the index; it blocks, and may run on any thread
    void begin();       // after prepare(): starts the tasks on the ring
    Result<> start();   // both
    Task<> stop();      // nothing may be under way any more but what it waits for
    Task<> close();     // after stop(): closes the index, so that another process can open it

    Task<Result<>> erase(std::vector<BlockId> ids); // durable; unknown ones are no error
    void fillInfo(DiskInfo& info) const;

    Health& health() { return health_; }
    IndexQueue& index() { return index_; }
    const Catalog& catalog() const { return catalog_; }
    const Space& space() const { return space_; }
    Unsettled& unsettled() { return unsettled_; }
    BlockReader& reader() { return reader_; }
    BlockWriter& writer() { return writer_; }
    DiskIo& io() { return context_.io; } // for the other files in the disk's folder

private:
    Result<> load();
    Task<> maintain();

    StorePart::Context context_;
    Health health_{context_};
    SegmentFiles files_{context_, health_};
    IndexQueue index_{context_, health_, files_};
    Catalog catalog_;
    Space space_{context_, health_, index_, files_, catalog_};
    Unsettled unsettled_{context_, index_, catalog_};
    BlockReader reader_{context_, health_, index_, files_, catalog_, space_};
    BlockWriter writer_{context_, health_, index_, files_, catalog_, space_, unsettled_};
};

} // namespace skua::blocks
