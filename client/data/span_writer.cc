#include "client/data/span_writer.h"

#include <algorithm>
#include <utility>
#include "client/data/span_job.h"
#include "core/data/fingerprint.h"

namespace skua::client {

namespace {
constexpr u64 kFullSpansUnderWay = 2; // besides the one that is being filled
constexpr u64 kShortSpansInAFull = 16;
constexpr u64 kFilledAtOnce = 1u << 20; // then other tasks run

// Takes the receipts as soon as the span is done, so that its owner can let go of the bytes. An error waits for the SpanQueue.
Task<> takeReceipts(NewSpanPtr span) {
    if (!span || !span->writer || span->filling() || !span->writer->done()) co_return;
    auto made = co_await span->writer->finish(); // does not wait
    if (!made) co_return;
    span->made = std::move(*made);
    span->writer.reset();
}

} // namespace

SpanWriter::SpanWriter(Client& client, NewId id, ContentId content, const Policy& policy, u64 offset, u64 length_known)
    : job_(std::make_shared<SpanJob>(client, std::move(id), content, policy, offset, length_known)) {
    if (job_->chosen) client.services.background().spawn(runSpan(job_));
}

SpanWriter::~SpanWriter() {
    if (!job_->finished) job_->abandon();
    job_->release();
}

void SpanWriter::onRelease(std::function<void()> released) {
    job_->released = std::move(released);
    if (job_->finished) job_->release();
}

u64 SpanWriter::room() const { return job_->room(); }
u64 SpanWriter::filled() const { return job_->filled; }

std::size_t SpanWriter::fill(std::span<const u8> bytes, const Buffer& owner) {
    const bool before = job_->chosen;
    const std::size_t taken = job_->fill(bytes, owner);
    if (!before && job_->chosen) job_->client.services.background().spawn(runSpan(job_));
    return taken;
}

u32 SpanWriter::read(const StripeRead& from, u64 at) { return job_->read(from, at); }

Task<> SpanWriter::sealed() {
    std::shared_ptr<SpanJob> job = job_;
    while (!job->sealing.empty()) {
        auto waiting = job->changed.wait();
        (void)co_await waiting;
    }
}

void SpanWriter::complete() {
    const bool before = job_->chosen;
    job_->complete();
    if (!before && job_->chosen) job_->client.services.background().spawn(runSpan(job_));
}

bool SpanWriter::done() const { return job_->finished; }

Task<Result<shard::SpanWithProofs>> SpanWriter::finish() {
    complete();
    std::shared_ptr<SpanJob> job = job_;
    CHECK(job->filled > 0);
    while (!job->finished) {
        auto waiting = job->changed.wait();
        (void)co_await waiting;
    }
    if (job->error.code != Code::Ok) co_return job->error;
    shard::SpanWithProofs made;
    made.span.offset = job->offset;
    made.span.length = job->filled;
    made.span.geometry = job->geometry;
    made.span.checked = job->checked();
    std::vector<Fingerprint> prints;
    for (u32 i = 0; i < job->blocks.size(); i++) {
        const BlockJob& b = job->blocks[i];
        BlockRef ref;
        shard::Proof proof;
        ref.sum = job->blockSum(i);
        proof.fingerprint = b.fingerprint;
        if (b.won) {
            ref.id = b.won->id;
            ref.service = b.won->service;
            proof.incarnation = b.won->receipt.incarnation;
            proof.mac = b.won->receipt.mac;
        }
        made.span.blocks.push_back(ref);
        made.proofs.push_back(proof);
        if (b.fingerprint) prints.push_back(*b.fingerprint);
    }
    // The shard checks this, too. But the span may be read back before its commit.
    if (made.span.checked && !parityFits(job->geometry.data, prints)) co_return wrongParity(job->offset);
    co_return made;
}

// --- NewSpan ---------------------------------------------------------------------------------------------

NewSpanPtr NewSpan::hole(u64 from, u64 to) {
    shard::SpanWithProofs hole;
    hole.span.offset = from;
    hole.span.hole_length = to - from;
    return std::make_shared<NewSpan>(std::move(hole));
}

void NewSpan::complete() {
    writer->complete();
    complete_ = true;
}

void NewSpan::cancel() {
    writer.reset();
    made.reset();
}

// --- SpanQueue -------------------------------------------------------------------------------------------

SpanQueue::SpanQueue(Client& client, NewId id, ContentId content, Policy policy)
    : client_(client), id_(std::move(id)), content_(content), policy_(std::move(policy)), full_(geometry::maxSpan(policy_)) {}

u64 SpanQueue::memoryOf(u64 length) const {
    return geometry::storedBytes(geometry::choose(policy_, length), static_cast<u32>(length));
}

u64 SpanQueue::underWay() const {
    const u64 least = memoryOf(full_) / kShortSpansInAFull;
    u64 bytes = 0;
    for (const NewSpanPtr& span : open_)
        if (span->writer && span->complete_ && !span->writer->done()) bytes += std::max(span->bytes_, least);
    return bytes;
}

Task<Result<>> SpanQueue::collect() {
    std::erase_if(open_, [](const NewSpanPtr& span) { return !span->writer; });
    for (const NewSpanPtr& span : open_) {
        if (!span->writer || !span->complete_ || !span->writer->done()) continue;
        auto made = co_await span->writer->finish(); // does not wait
        span->writer.reset();
        if (made.code() == Code::NoSpace) { // spans that are still trying disks will know more about which are full
            const auto later = co_await drain();
            co_return later.code() == Code::NoSpace ? later.error() : made.error();
        }
        CO_TRY(span->made, std::move(made));
    }
    co_return Ok{};
}

Task<Result<>> SpanQueue::drain() {
    for (;;) {
        CO_TRY_OK(co_await collect());
        if (!busy()) co_return Ok{};
        auto released = released_->wait();
        (void)co_await released;
    }
}

Task<Result<NewSpanPtr>> SpanQueue::open(u64 offset, u64 length) {
    const u64 bytes = memoryOf(length == 0 ? full_ : length), least = kFullSpansUnderWay * memoryOf(full_);
    Budget& budget = client_.spanBudget;
    for (;;) {
        CO_TRY_OK(co_await collect());
        if (!busy()) {
            budget.take(bytes);
            break;
        }
        const u64 window = std::max(least, client_.services.transfers().window(Way::kWrite));
        if (underWay() <= window && budget.tryTake(bytes, window > least ? client_.options.span_budget_more : 0)) break;
        auto released = released_->wait();
        (void)co_await released;
    }
    auto writer = std::make_unique<SpanWriter>(client_, id_, content_, policy_, offset, length);
    open_.push_back(std::make_shared<NewSpan>(std::move(writer), bytes));
    open_.back()->writer->onRelease([&client = client_, bytes, released = released_, span = std::weak_ptr(open_.back())] {
        client.spanBudget.give(bytes);
        client.services.background().spawn(takeReceipts(span.lock()));
        released->pulse();
    });
    co_return open_.back();
}

Task<Result<>> SpanQueue::writeData(SpanSource& source, u64 from, u64 to, std::vector<NewSpanPtr>& into) {
    while (from < to) {
        const u64 end = std::min(to, from + full_);
        CO_TRY(const NewSpanPtr span, co_await open(from, end - from));
        into.push_back(span);
        while (from < end) {
            const u64 until = std::min(end, from + kFilledAtOnce);
            auto bytes = co_await source.read(from, until);
            if (!bytes) span->cancel();
            CO_TRY_OK(bytes);
            for (const Buffer& b : *bytes) CHECK(span->writer->fill(b) == b.size());
            from = until;
            if (from == end) span->complete();
            Sleep breath(client_.clock, 0);
            co_await breath;
        }
    }
    co_return Ok{};
}

Task<Result<>> SpanQueue::write(SpanSource& source, u64 from, u64 to, std::vector<NewSpanPtr>& into) {
    u64 zeros = from; // [zeros, at) has no data, and [from, at) is not written yet
    for (u64 at = from;;) {
        Run run{to, false};
        if (at < to) { CO_TRY(run, co_await source.runAt(at)); }
        if (!run.hole && at - zeros >= kWorthAHole) {
            CO_TRY_OK(co_await writeData(source, from, zeros, into));
            into.push_back(NewSpan::hole(zeros, at));
            from = at;
        }
        if (at == to) break;
        at = std::min(run.end, to);
        if (!run.hole) zeros = at;
    }
    co_return co_await writeData(source, from, to, into);
}

Task<Result<std::vector<shard::SpanWithProofs>>> SpanQueue::finish(const std::vector<NewSpanPtr>& spans) {
    CO_TRY_OK(co_await drain());
    std::vector<shard::SpanWithProofs> records;
    for (const NewSpanPtr& one : spans) {
        if (!one->made) co_return Error(Code::Io, "a part of the file was given up while it was written");
        const SpanRecord& span = one->made->span;
        SpanRecord* last = records.empty() ? nullptr : &records.back().span;
        if (last && last->geometry.hole() && span.geometry.hole() && last->end() == span.offset)
            last->hole_length += span.hole_length;
        else records.push_back(*one->made);
    }
    co_return records;
}

} // namespace skua::client
