// RowBuffer: a Kv in front of another one that gathers what many turns write, hands it down as one sorted batch, and remembers
// rows that were read or written lately.
//
//   write() ──▶ now_ (some of it gathered) ── settle() ──▶ below
//   find():     now_, then before_, then below; what is found is put into now_
//
// Rows that every entry changes (applied index, a client's row, a directory, totals) go down once for thousands of entries,
// and rows that come and go in between (remembered answers, temporary names) never do. It costs nothing in durability: what is
// below is in memory too, until it is flushed, and the replicated log brings all of it back.
//
// Whole batches only go down, in order: what is below is always a prefix of what was written, as of a Kv itself. Who owns it
// settles when answers have left and wantsSettling(), and before below is flushed; write() and walk() do it where too much is
// gathered. Everything that writes goes through here. Thread-safety: none.
#pragma once

#include <memory>
#include <string>
#include <vector>
#include "core/store/kv.h"

namespace skua::store {

class RowBuffer final : public Kv {
public:
    explicit RowBuffer(Kv& below) : below_(below) {}

    std::optional<std::string_view> find(std::string_view key, std::string& room) const override;
    void walk(std::string_view from, std::string_view to, const Visit& visit) const override;
    // False: below is full, or refused what was gathered before.
    using Kv::write;
    bool write(std::span<const RowView> rows) override;
    bool replace(std::string_view from, std::string_view to, const Batch& batch) override;
    bool full() const override { return below_.full(); }
    bool refusedForRoom() const override { return refusedForRoom_; }
    // False: below refused. It stays gathered, is seen as before, and may be settled later.
    bool settle() const;
    bool settled() const { return gathered_.empty(); }
    bool wantsSettling() const { return gathered_.size() >= kEnough || gatheredBytes_ >= kEnoughBytes; }
    bool flush() override { return settle() && below_.flush(); }
    std::unique_ptr<Reader> snapshot() const override;
    void beginCachedOnly() override { below_.beginCachedOnly(); }
    bool endCachedOnly() override;

private:
    static constexpr std::size_t kEnough = 2048, kEnoughBytes = 1u << 20;
    static constexpr std::size_t kMostGathered = 2 * kEnough, kMostGatheredBytes = 4 * kEnoughBytes;
    static constexpr std::size_t kFewForWalks = 256;                            // more are settled before a walk
    static constexpr std::size_t kMostRemembered = 8192, kMostBytes = 8u << 20; // of one generation
    static constexpr std::size_t kLargestRemembered = 1024;                     // bytes of a row

    enum class Mark : u8 {
        kKnown,     // as it is below
        kGathered,  // not below yet
        kNew,       // gathered, and there is no such row below: where it is erased again, nothing need go down
        kForgotten, // too large to be remembered: look below
    };
    struct Generation {
        Batch rows;
        std::vector<Mark> marks; // by position
        u32 add(std::string_view key, std::optional<std::string_view> value, Mark mark);
    };
    static bool isGathered(Mark m) { return m == Mark::kGathered || m == Mark::kNew; }
    void turnOver() const;

    Kv& below_;
    // Reads move rows too: from before_ to now_, and down before a walk.
    mutable bool refusedForRoom_ = false;
    mutable u32 walks_ = 0; // under way: nothing is written below them
    // When the younger generation is full it becomes the older, which is forgotten.
    mutable Generation now_, before_;
    mutable std::vector<u32> gathered_; // positions in now_, each once
    mutable std::size_t gatheredBytes_ = 0;
};

} // namespace skua::store
