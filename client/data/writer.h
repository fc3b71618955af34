// FileWriter: bytes become erasure-coded, durable blocks (docs/internals/architecture.md, "How a file is written").
//
//   FileWriter writer(client, policy, dir.shard());
//   CO_TRY_OK(co_await writer.append(bytes));  ...  writer.skip(n) for holes
//   CO_TRY(shard::NewContent content, co_await writer.finish());
//   CommitFile{..., reservation: writer.reservation(), inode: writer.id().inode(InodeType::kFile), content}
//
// Bytes are copied. Up to the policy's `inline` they stay in the NewContent. Else spans: cells are encoded
// and sent as stripes fill, to services in distinct failure domains; two spans in flight. A block whose
// service fails or is slow (over 3 x the median of its peers and 500 ms) is written again elsewhere under a
// new id. Where there are too few domains a span has at least min(data + parity, data + 1) blocks, a warning
// is logged and the rest is owed by repair; with fewer, finish() and append() say NoSpace. Past 64 spans they
// are staged. After an error every call repeats it. A writer may be destroyed at any time between calls:
// what it wrote and nobody commits is swept by the cluster, a day after its reservation has ended. Until then a writer
// that slept or was cut off for so long goes on: what it wrote is written anew under another reservation (renew()).
#pragma once

#include <deque>
#include <memory>
#include <span>
#include "client/data/span_writer.h"

namespace skua::client {

// Bytes that a file may keep inline under this (resolved) policy.
u32 inlineMost(const Policy& policy);

class FileWriter {
public:
    // The content will live in `shard`: that of the directory (new file) or of the inode (SetContent).
    FileWriter(Client& client, Policy policy, ShardId shard);
    // For a part of a content that exists, from `offset` on. It keeps nothing inline, stages nothing, and cannot renew().
    struct Part {
        ContentId content;
        u64 offset = 0;
    };
    FileWriter(Client& client, Policy policy, Part part);
    FileWriter(const FileWriter&) = delete;

    // Exactly so many bytes will come. Then a short span takes no more memory than it needs.
    void expect(u64 size) { expected_ = size; }
    u64 spanLength() const; // of a full span
    // Waits until the full spans are written, and have given back their memory.
    Task<Result<>> drain();

    Task<Result<>> append(std::span<const u8> bytes);
    // As append() of `bytes` bytes from `at` on of something that can be read from any thread at any time until this
    // call returns: how many were taken, which may be 0; the rest is the caller's.
    Task<Result<u64>> appendFrom(const StripeRead& read, u64 at, u64 bytes);
    Task<Result<>> skip(u64 bytes); // zeros that cost nothing
    Task<Result<shard::NewContent>> finish();
    // The commit was Expired: the reservation has ended. True: finish() once more, the content is another one now.
    Task<Result<bool>> renew();
    // It is not committed, for whatever reason: gives back what was written. Nothing is called after it.
    Task<> giveUp();

    u64 size() const { return size_; }
    const NewId& id() const { return id_; } // of the content; after the first await
    ContentId content() const { return part_ ? part_->content : id_.content(); }
    ReservationId reservation() const { return id_.reservation(); }

private:
    Task<Result<>> begin();
    Task<Result<>> put(std::span<const u8> bytes);
    Task<Result<>> checkSpace();
    Task<Result<>> openSpan(u64 length_known);
    Task<Result<>> stage(std::size_t keep);
    Task<Result<>> beginStreaming();
    Error fail(const Error& error) { return failed_ = error; } // every later call repeats it
    void closeSpan();
    SpanQueue& queue();

    Client& client_;
    Policy policy_;
    ShardId shard_;
    NewId id_;
    std::optional<Part> part_;
    u64 expected_ = 0;
    bool streaming_ = false;
    std::string head_;                          // while it may still be inline
    u64 size_ = 0, inSpans_ = 0, admitted_ = 0; // inSpans_: without holes; admitted_: of those, checked against claims and quota
    std::optional<SpanQueue> queue_;            // under id_
    NewSpanPtr current_;
    std::deque<NewSpanPtr> parts_;  // in order of offset
    std::vector<SpanRecord> given_; // staged, or with the last finish(): before those in parts_
    u32 staged_ = 0, renewals_ = 0;
    Error failed_;
};

} // namespace skua::client
