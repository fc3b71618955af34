// Room: the memory that the large transfers of one loop may use together. They wait for it in the order in which they came.
#pragma once

#include <list>
#include "client/client.h"
#include "core/async/sync.h"
#include "s3/protocol/fault.h"

namespace skua::s3 {

class Room {
public:
    static constexpr u64 kMostForOne = 48u << 20;

    Room(Clock& clock, u64 bytes, u64 wait_ns)
        : clock_(clock), all_(std::max(bytes, kMostForOne)), free_(all_), waitNs_(wait_ns) {}
    // Returns what the caller must give back.
    Task<Outcome<u64>> take(u64 bytes) {
        bytes = std::min(bytes, all_);
        const u64 until = clock_.now().value + waitNs_;
        Event turn;
        const auto place = queue_.insert(queue_.end(), &turn);
        const auto fits = [&] { return place == queue_.begin() && bytes <= free_; };
        for (u64 now = clock_.now().value; !fits() && now < until; now = clock_.now().value) {
            auto called = turn.wait(clock_, until - now);
            (void)co_await called;
        }
        const bool taken = fits();
        if (taken) free_ -= bytes;
        queue_.erase(place);
        give(0);
        if (taken) co_return bytes;
        co_return Fault(Why::SlowDown, "The gateway has no memory for another large transfer. Please try again.");
    }
    bool tryTake(u64 bytes) { return bytes <= free_ && (free_ -= bytes, true); }
    bool wanted() const { return !queue_.empty(); }
    void give(u64 bytes) {
        free_ += bytes;
        if (!queue_.empty()) queue_.front()->pulse();
    }

private:
    Clock& clock_;
    const u64 all_;
    u64 free_;
    const u64 waitNs_;
    std::list<Event*> queue_;
};

// An upload first gathers a span in the spool, and needs more memory only while it writes that span's blocks.
struct Rooms {
    static constexpr u64 kMostForUploads = 512u << 20, kPiece = 128u << 10;

    Rooms(Clock& clock, u64 bytes, std::string folder)
        : reading(clock, bytes - ofUploads(bytes), 20 * kSecond),
          writing(clock, ofUploads(bytes) / 8 * 5, 45 * kSecond),
          spool(clock, ofUploads(bytes) / 8 * 3, 0),
          pieces(kPiece, ofUploads(bytes) / 4 / kPiece),
          blocks(client::kPooledBlock, ofUploads(bytes) / 2 / client::kPooledBlock),
          spool_folder(std::move(folder)) {}
    static u64 ofUploads(u64 bytes) { return std::min(bytes / 2, kMostForUploads); }

    Room reading, writing, spool;
    BufferPool pieces,
        blocks; // They keep memory of `spool` and of `writing`, because fresh pages would cost a fifth of the time.
    const std::string spool_folder; // for what does not fit
};

} // namespace skua::s3
