// SpanJob: one span on its way to the block services. Shared by the SpanWriter that fills it and by the
// tasks that send it; inner part of writer.h.
//
//   fill() ──► stripe whole: encode, sums ──► `ready` grows ──► attempts send pieces
//   read() ──► (a coder thread) stripe read, encode, sums ──► the same
//   complete() ──► last stripe, shorter ──► attempts finish ──► receipts ──► finished
//
// Each block has one driver, which starts attempts (a service and a block id each): the next one when the
// last failed, or when it is slow and another disk would be clearly sooner; the first receipt wins. Attempts that lose
// send nothing more. If they still get a receipt, their block is never committed, and swept.
#pragma once

#include <memory>
#include <set>
#include <vector>
#include "client/client.h"
#include "client/data/writer.h"
#include "core/data/geometry.h"

namespace skua::client {

struct Attempt {
    BlockServiceId service;
    Incarnation incarnation;
    BlockId id;
    bool finished = false;
    bool unwanted = false; // its block is settled without it
    bool all_sent = false; // its last request has left
    bool pinged = false;   // a question was sent after that request
    Monotonic arrived;     // when that question was answered, so that the server had the whole block; 0: not yet
    Error error;
    Receipt receipt;
};

struct BlockJob {
    Buffer bytes;
    std::vector<u64> plain; // plain sums of its pages; of the ready ones they are final
    BlockServiceId first;   // placed at the start; 0: none
    std::vector<std::shared_ptr<Attempt>> attempts;
    bool settled = false;                   // a receipt, or left out
    std::shared_ptr<Attempt> won;           // null when settled: left out
    std::optional<Fingerprint> fingerprint; // once the span is finished, if it is checked()
    u64 took_ns = 0;                        // from completion to the receipt
};

struct SpanJob : std::enable_shared_from_this<SpanJob> {
    SpanJob(Client& c, NewId id, ContentId content, const Policy& policy, u64 offset, u64 length_known);

    // `owner`: the buffer of these bytes, if they will not change, so that the coder can copy them later. It may be empty.
    std::size_t fill(std::span<const u8> bytes, const Buffer& owner);
    void complete();
    // The next full stripe, straight from where its bytes are; as SpanWriter::read().
    u32 read(const StripeRead& from, u64 at);
    void abandon(); // nobody wants it any more: attempts end where they are
    void release(); // calls `released`, once
    u64 room() const { return completed ? 0 : most - filled; }
    u64 blockSum(u32 index) const; // of the ready pages
    std::string diskClass() const; // that the policy wants; it is final once the geometry is chosen
    bool checked() const { return id.from && id.from->has(Feature::kCheckedParity); }
    bool sealedAll() const { return completed && sealing.empty(); }

    Client& client;
    const NewId id;
    const ContentId content;
    const Policy policy;
    const u64 offset;
    const u64 ticket; // older spans are sent first
    std::function<void()> released;
    u32 most = 0; // bytes that it takes
    u32 filled = 0;
    Geometry geometry;
    bool chosen = false;   // the geometry is, and buffers are there
    std::string head;      // bytes until then
    u32 sealed = 0;        // stripes, or given to the coder
    std::set<u32> sealing; // those that the coder still has, by their offset in the blocks
    u32 ready = 0;         // bytes of each block that are encoded; whole pages
    u32 block_length = 0;  // final once completed, else the most it can be
    bool completed = false, finished = false, abandoned = false;
    Monotonic completed_at;
    std::vector<BlockJob> blocks;
    std::vector<BlockServiceId> avoid; // failed for this span
    Error error;
    Event changed;

private:
    struct Copy {
        Buffer from;
        u8* to = nullptr;
    };
    using Copies = std::vector<Copy>;
    static void make(const Copies& copies);
    void choose(u32 length);
    void keepInHead(std::span<const u8> bytes);
    void lay(std::span<const u8> bytes, const Buffer& owner);
    void seal(u32 block_offset, u32 cell);
    void encode(u32 block_offset, u32 cell);
    void encoded(u32 block_offset, u32 cell);
    void giveToCoder(u32 block_offset, u32 cell, const StripeRead& from, u64 at);
    static Task<> sealByCoder(std::shared_ptr<SpanJob> job, u32 block_offset, u32 cell, Copies copies, StripeRead read, u64 at);

    Copies toCopy_;     // the bytes of the current stripe that are not in the blocks yet
    u32 encodedTo_ = 0; // the end of the last stripe that is encoded
};

// Places and sends it; ends when every block is settled. Spawned once, when the geometry is chosen.
Task<> runSpan(std::shared_ptr<SpanJob> job);

} // namespace skua::client
