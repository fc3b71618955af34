#include "blocks/store/read/piece_memory.h"

#include <sys/mman.h>
#include "core/data/rows.h"

namespace skua::blocks {

namespace {
constexpr std::size_t kExtraPieces = 256; // for those that have left the cache, and are still being read or sent
constexpr u64 kSlackBytes = 16u << 20;    // memory that was returned is slow at its next use, so this much more is kept
} // namespace

PieceMemory::PieceMemory(u64 usual_bytes) : pool_(kMaxPiece, usual_bytes / kMaxPiece + kExtraPieces) {}

Buffer PieceMemory::takeUnused() {
    const std::lock_guard hold(unused_->lock);
    if (unused_->buffers.empty()) return {};
    Buffer piece = std::move(unused_->buffers.back());
    unused_->buffers.pop_back();
    return piece;
}

Buffer PieceMemory::take() {
    Buffer piece = takeUnused();
    if (piece.empty()) {
        piece = pool_.take();
        residentBytes_ += kMaxPiece;
    }
    u8* const bytes = piece.data();
    auto keep = [unused = unused_, piece = std::move(piece)](void*) mutable {
        const std::lock_guard hold(unused->lock);
        unused->buffers.push_back(std::move(piece));
    };
    return {std::shared_ptr<void>(bytes, std::move(keep)), bytes, kMaxPiece};
}

void PieceMemory::shrinkTo(u64 bytes) {
    while (residentBytes_ > bytes + kSlackBytes) {
        const Buffer piece = takeUnused();
        if (piece.empty()) return;
        ::madvise(piece.data(), piece.size(), MADV_DONTNEED); // the pool keeps only its addresses
        residentBytes_ -= kMaxPiece;
    }
}

} // namespace skua::blocks
