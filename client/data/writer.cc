#include "client/data/writer.h"

#include <algorithm>
#include <utility>
#include "client/data/mend.h"
#include "client/data/span_job.h"
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr u64 kGiveUpFor = 1 * kSecond, kGiveUpLook = 10 * kMillisecond;
constexpr std::size_t kBreath = 1u << 20; // bytes that are taken before others run
constexpr u32 kRenewals = 100;            // each takes an hour in which the shard heard nothing
} // namespace

FileWriter::FileWriter(Client& client, Policy policy, ShardId shard)
    : client_(client), policy_(std::move(policy)), shard_(shard) {}

FileWriter::FileWriter(Client& client, Policy policy, Part part)
    : client_(client), policy_(std::move(policy)), shard_(part.content.shard()), part_(part), streaming_(true) {}

SpanQueue& FileWriter::queue() { return queue_ ? *queue_ : queue_.emplace(client_, id_, content(), policy_); }

u64 FileWriter::spanLength() const { return geometry::maxSpan(policy_); }

Task<Result<>> FileWriter::drain() {
    CO_TRY_OK(co_await begin());
    const auto drained = co_await queue().drain();
    if (!drained) co_return fail(drained.error());
    co_return Ok{};
}

u32 inlineMost(const Policy& policy) { return policy.inline_most == 0 ? 0 : std::min(policy.inline_most - 1, kMaxInline); }

Task<Result<>> FileWriter::begin() {
    if (failed_.code != Code::Ok) co_return failed_;
    if (id_.from) co_return Ok{};
    CO_TRY(id_, co_await client_.metadata.reservations.take(shard_));
    co_return Ok{};
}

Task<Result<>> FileWriter::append(std::span<const u8> bytes) {
    CO_TRY_OK(co_await begin());
    if (bytes.size() > kMaxFileSize - size_) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    if (!streaming_) {
        if (size_ + bytes.size() <= inlineMost(policy_)) {
            head_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
            size_ += bytes.size();
            co_return Ok{};
        }
        CO_TRY_OK(co_await beginStreaming());
    }
    co_return co_await put(bytes);
}

// The file is too long to stay inline.
Task<Result<>> FileWriter::beginStreaming() {
    streaming_ = true;
    size_ = 0;
    const std::string head = std::exchange(head_, {});
    const std::span<const u8> bytes(reinterpret_cast<const u8*>(head.data()), head.size());
    co_return co_await put(bytes);
}

Task<Result<>> FileWriter::put(std::span<const u8> bytes) {
    while (!bytes.empty()) {
        if (!current_) {
            const u64 length = std::min(spanLength(), expected_ - std::min(expected_, size_));
            const auto opened = co_await openSpan(length);
            if (!opened) co_return fail(opened.error());
        }
        const std::size_t taken = current_->writer->fill(bytes.first(std::min(bytes.size(), kBreath)));
        CHECK(taken > 0);
        size_ += taken;
        bytes = bytes.subspan(taken);
        if (current_->writer->room() == 0) closeSpan();
        if (taken == kBreath) {
            // What was just encoded leaves now, not when the caller waits for something else.
            Sleep breath(client_.clock, 0);
            co_await breath;
        }
    }
    co_return Ok{};
}

Task<Result<u64>> FileWriter::appendFrom(const StripeRead& read, u64 at, u64 bytes) {
    CO_TRY_OK(co_await begin());
    const u64 span = geometry::maxSpan(policy_);
    const Geometry g = geometry::choose(policy_, static_cast<u32>(span));
    const u64 stripe = static_cast<u64>(g.cell) * g.data;
    if (!client_.coder || (size_ > 0 && !streaming_) || current_ || bytes > kMaxFileSize - size_ || span % stripe != 0)
        co_return u64{0};
    u64 taken = 0;
    Result<> opened = Ok{};
    while (bytes - taken >= span) {
        opened = co_await openSpan(span);
        if (!opened) break;
        streaming_ = true;
        while (current_->writer->room() > 0) {
            const u32 n = current_->writer->read(read, at + taken);
            CHECK(n == stripe);
            taken += n;
            size_ += n;
        }
        closeSpan();
    }
    // The reader is the caller's: nothing may call it after this.
    for (auto& p : parts_)
        if (p->writer) co_await p->writer->sealed();
    if (!opened) co_return fail(opened.error());
    co_return taken;
}

// A file that is larger than its whole quota need not be written to its end.
Task<Result<>> FileWriter::checkSpace() {
    const u64 more = inSpans_ - std::exchange(admitted_, inSpans_);
    if (more == 0) co_return Ok{};
    const FullSpan span(policy_);
    CO_TRY_OK(co_await client_.spaceWait.admit(more, span));
    if (policy_.quota_root.none()) co_return Ok{};
    CO_TRY(shard::Quota quota, co_await client_.metadata.quotas.get(policy_.quota_root));
    quota.used = {};
    co_return shard::checkQuota(quota, {inSpans_, 0});
}

Task<Result<>> FileWriter::openSpan(u64 length_known) {
    if (id_.from->gone) { CO_TRY_OK(co_await renew()); }
    CO_TRY_OK(co_await checkSpace());
    CO_TRY_OK(co_await stage(2 * kMaxSpansPerCommit));
    const u64 offset = size_ + (part_ ? part_->offset : 0);
    CO_TRY(current_, co_await queue().open(offset, length_known));
    co_return Ok{};
}

void FileWriter::closeSpan() {
    if (!current_) return;
    inSpans_ += current_->writer->filled();
    current_->complete();
    parts_.push_back(std::move(current_));
}

// Ids cannot be taken over: blocks belong to the reservation and the content that they were written for.
Task<Result<bool>> FileWriter::renew() {
    if (part_ || renewals_++ >= kRenewals) co_return false;
    CO_TRY_OK(co_await begin());
    auto drained = co_await queue().drain();
    if (!drained) co_return fail(drained.error());
    queue_.reset();
    std::vector<SpanRecord> before = std::exchange(given_, {});
    for (const NewSpanPtr& p : parts_) before.push_back(std::move(p->made->span));
    parts_.clear();
    staged_ = 0;
    const NewId old = id_;
    client_.metadata.reservations.drop(shard_, old.reservation());
    CO_TRY(id_, co_await client_.metadata.reservations.take(shard_));
    if (before.empty()) co_return true;
    log::warn("written anew: the reservation of what was written has ended content={} spans={}", old.content().value,
              before.size());
    const Generation none;
    CO_TRY(const auto key, co_await client_.metadata.contents.spans(old.content(), none, 0, 0)); // no span: the key alone
    for (SpanRecord& span : before) {
        if (span.geometry.hole()) {
            parts_.push_back(NewSpan::hole(span.offset, span.end()));
            continue;
        }
        OldSpan written{old.content(), key.read_key, std::move(span)};
        CO_TRY(auto anew, co_await writtenAnew(client_, id_, id_.content(), std::move(written)));
        parts_.push_back(std::make_shared<NewSpan>(std::move(anew)));
    }
    co_return true;
}

// Stages finished spans from the front until at most `keep` are left.
Task<Result<>> FileWriter::stage(std::size_t keep) {
    while (!part_ && parts_.size() > keep) {
        shard::StageSpans request{id_.reservation(), id_.content(), {}};
        while (request.spans.size() < kMaxSpansPerCommit && request.spans.size() < parts_.size() &&
               parts_[request.spans.size()]->made)
            request.spans.push_back(*parts_[request.spans.size()]->made);
        if (request.spans.empty()) break;
        const std::size_t n = request.spans.size();
        auto told = co_await client_.metadata.contents.stageSpans(std::move(request));
        if (told.code() == Code::Expired) {
            CO_TRY(const bool again, co_await renew());
            if (again) continue;
        }
        if (!told) co_return told.error();
        for (std::size_t i = 0; i < n; i++) given_.push_back(std::move(parts_[i]->made->span));
        parts_.erase(parts_.begin(), parts_.begin() + static_cast<std::ptrdiff_t>(n));
        staged_ += static_cast<u32>(n);
    }
    co_return Ok{};
}

Task<Result<>> FileWriter::skip(u64 bytes) {
    CO_TRY_OK(co_await begin());
    if (bytes > kMaxFileSize - size_) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    if (bytes < kWorthAHole) {
        const std::vector<u8> zeros(bytes);
        co_return co_await append(zeros);
    }
    if (!streaming_) { CO_TRY_OK(co_await beginStreaming()); }
    closeSpan();
    if (!parts_.empty() && parts_.back()->made && parts_.back()->made->span.geometry.hole())
        parts_.back()->made->span.hole_length += bytes;
    else parts_.push_back(NewSpan::hole(size_, size_ + bytes));
    size_ += bytes;
    co_return Ok{};
}

Task<> FileWriter::giveUp() {
    if (!id_.from) co_return;
    if (current_) current_->cancel();
    // What is under way has its receipts soon, or ends by itself and is given back then.
    const u64 until = client_.clock.now().value + kGiveUpFor;
    while (queue().busy() && client_.clock.now().value < until) co_await sleepFor(client_.clock, kGiveUpLook);
    queue_.reset();
    parts_.clear();
    (void)co_await client_.giveUp(id_);
}

Task<Result<shard::NewContent>> FileWriter::finish() {
    CO_TRY_OK(co_await begin());
    shard::NewContent content;
    content.size = size_;
    content.content = id_.content();
    if (!streaming_) {
        content.inline_bytes = Bytes{head_};
        co_return content;
    }
    closeSpan();
    auto settled = co_await checkSpace();
    if (settled) settled = co_await queue().drain();
    if (settled) settled = co_await stage(kMaxSpansPerCommit);
    if (!settled) co_return fail(settled.error());
    content.content = id_.content(); // staging may have renewed it
    for (auto& p : parts_) {
        given_.push_back(p->made->span);
        content.spans.push_back(std::move(*p->made));
    }
    content.span_count = staged_ + static_cast<u32>(content.spans.size());
    parts_.clear();
    co_return content;
}

} // namespace skua::client
