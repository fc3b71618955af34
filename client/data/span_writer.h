// SpanWriter and SpanQueue: the one way in which new files, the mount's streams, edits and folds write spans.
//
// A SpanWriter encodes one span and sends its blocks (span_job.h). A SpanQueue starts writers as the client's memory budget
// allows, collects their receipts, and cuts longer ranges into spans and holes.
#pragma once

#include <sys/uio.h>
#include <functional>
#include <memory>
#include <span>
#include "client/client.h"
#include "client/data/ranges.h"

namespace skua::client {

inline constexpr u64 kWorthAHole = 64u << 10; // fewer zeros are written

// Reads exactly what `into` takes, from `at` on; called on the coder's threads, several times at once. The Error names the
// object.
using StripeRead = std::function<Result<>(u64 at, std::span<const iovec> into)>;

struct SpanJob; // a span on its way to the services; shared with its tasks

// One span. fill() may be called until room() is 0; then finish(). May be destroyed
// while finish() waits, which then ends: what is under way with a service is let go on, nothing is begun or waited for any more.
class SpanWriter {
public:
    // `id` gives block ids under its reservation; `policy` is resolved; `offset` in the file.
    // `length_known`: the span's length if it is known (its scheme is then chosen at once), else 0.
    SpanWriter(Client& client, NewId id, ContentId content, const Policy& policy, u64 offset, u64 length_known = 0);
    ~SpanWriter();
    SpanWriter(const SpanWriter&) = delete;

    // Calls this once, when the span needs its memory no longer: it is done, or this writer is destroyed.
    void onRelease(std::function<void()> released);
    u64 room() const;
    u64 filled() const;
    // Takes up to room() bytes: how many. Starts sending what is whole.
    std::size_t fill(std::span<const u8> bytes) { return fill(bytes, Buffer()); }
    // The same, but the bytes may be copied later on another thread. They must not change while anybody holds their buffer.
    std::size_t fill(const Buffer& bytes) { return fill(bytes.span(), bytes); }
    // The next stripe of so many bytes is read to its place by the client's coder, without a copy: on an empty
    // writer made with `length_known`, then again and again; not mixed with fill(). 0: use fill(). What read() says
    // wrong is finish()'s Error.
    u32 read(const StripeRead& from, u64 at);
    void complete();                              // nothing follows; idempotent
    Task<> sealed();                              // waits until no read() is under way or to come
    bool done() const;                            // finish() would not wait
    Task<Result<shard::SpanWithProofs>> finish(); // complete(), and waits for the receipts

private:
    std::size_t fill(std::span<const u8> bytes, const Buffer& owner);
    std::shared_ptr<SpanJob> job_;
};

// A span from its first byte until its commit. It has a share of the memory budget until its blocks are written.
class NewSpan {
public:
    explicit NewSpan(shard::SpanWithProofs written) : made(std::move(written)) {}
    NewSpan(std::unique_ptr<SpanWriter> with, u64 memory) : writer(std::move(with)), bytes_(memory) {}
    NewSpan(const NewSpan&) = delete;
    static std::shared_ptr<NewSpan> hole(u64 from, u64 to);

    void complete(); // no more bytes follow
    void cancel();   // nobody wants it
    bool filling() const { return writer && !complete_; }
    bool failed() const { return !writer && !made; } // or cancelled

    std::unique_ptr<SpanWriter> writer;
    std::optional<shard::SpanWithProofs> made;

private:
    friend class SpanQueue;
    u64 bytes_ = 0;
    bool complete_ = false;
};
using NewSpanPtr = std::shared_ptr<NewSpan>;

// What a file is going to contain.
class SpanSource {
public:
    virtual ~SpanSource() = default;
    virtual Task<Result<Run>> runAt(u64 offset) = 0;
    virtual Task<Result<std::vector<Buffer>>> read(u64 from, u64 to) = 0; // all of it; they do not change any more
};

// One task uses it at a time. Others may cancel its spans meanwhile.
class SpanQueue {
public:
    // `policy` is resolved.
    SpanQueue(Client& client, NewId id, ContentId content, Policy policy);

    // Waits until the spans under way fit the window, and the budget has room. The window is two full spans, or what keeps all
    // disks busy (Transfers::window). With no span under way it overdraws the budget, so it never waits for other queues.
    // `length`: 0 if it is not known yet. An error is that of an earlier span.
    Task<Result<NewSpanPtr>> open(u64 offset, u64 length);
    // Starts the spans of [from, to), with holes for long runs of zeros.
    Task<Result<>> write(SpanSource& source, u64 from, u64 to, std::vector<NewSpanPtr>& into);
    // Waits for the receipts of all complete spans. An error is that of one span; call it again for the others.
    Task<Result<>> drain();
    // The records of these spans, which are complete and in order. Holes that touch are joined.
    Task<Result<std::vector<shard::SpanWithProofs>>> finish(const std::vector<NewSpanPtr>& spans);
    bool busy() const { return underWay() > 0; }

private:
    Task<Result<>> collect(); // the spans that are done
    Task<Result<>> writeData(SpanSource& source, u64 from, u64 to, std::vector<NewSpanPtr>& into);
    u64 underWay() const; // bytes
    u64 memoryOf(u64 length) const;

    Client& client_;
    const NewId id_;
    const ContentId content_;
    const Policy policy_;
    const u64 full_; // bytes of the file in a full span
    std::vector<NewSpanPtr> open_;
    std::shared_ptr<Event> released_ = std::make_shared<Event>(); // pulses when a span is done or cancelled
};

} // namespace skua::client
