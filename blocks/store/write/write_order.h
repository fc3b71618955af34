// WriteOrder: which of the pieces that wait for a disk are written next. It is pure, and belongs to one thread.
//
// Pieces of several blocks arrive interleaved, and a hard disk needs as long for a seek as for a whole piece. So the disk stays
// with one block as long as its pieces continue each other, and the other blocks gather theirs. It changes to another block
// when that one is complete, when it would be idle and that one has kWorthASeek, or when too many pieces wait.
#pragma once

#include <map>
#include <optional>
#include <vector>
#include "core/async/buffer.h"

namespace skua::blocks {

class WriteOrder {
public:
    static constexpr u32 kWorthASeek = 4u << 20;
    static constexpr u32 kRunBytes = 2u << 20; // a longer run is cut, but not directly before the end of its block

    // Pieces that follow each other in one block.
    struct Run {
        u64 block = 0;
        u32 offset = 0, bytes = 0;
        std::vector<Buffer> pieces;
    };
    enum class Disk : u8 {
        kBusy,
        kIdle,
        kCrowded // pieces must leave, so that others can come
    };

    // A block with a lower number goes first. The pieces of a block do not overlap.
    void add(u64 block, u32 offset, Buffer piece);
    // The block waits for nothing more, and is forgotten with its last piece. Every block that had add() needs this call after
    // it.
    void complete(u64 block);
    // None: nothing should be written now.
    std::optional<Run> next(Disk disk);
    u64 bytes() const { return bytes_; }

private:
    struct Block {
        std::map<u32, Buffer> pieces; // by offset
        u32 end = 0;                  // of its last run
        u32 bytes = 0;
        bool complete = false;
        bool continues() const { return !pieces.empty() && (complete || pieces.begin()->first == end); }
    };
    using Blocks = std::map<u64, Block>;
    Blocks::iterator choose(Disk disk);

    Blocks blocks_;
    std::optional<u64> current_; // the block of the last run
    u64 bytes_ = 0;
};

} // namespace skua::blocks
