#include "client/vfs/commit/stream.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <utility>
#include "core/data/geometry.h"

namespace skua::vfs {

namespace {
constexpr u64 kFeed = 1u << 20; // fewer bytes wait for more

const Buffer& zeros() {
    static const Buffer all = [] {
        Buffer b = Buffer::allocate(256u << 10);
        std::memset(b.data(), 0, b.size());
        return b;
    }();
    return all;
}

void addZeros(u64 length, std::vector<Buffer>& out) {
    while (length > 0) {
        const u64 n = std::min<u64>(length, zeros().size());
        out.push_back(zeros().slice(0, n));
        length -= n;
    }
}
} // namespace

Task<Result<std::vector<Buffer>>> readPieces(std::vector<Overlay::Piece> pieces, client::FileReader* base, u64 kept,
                                             const client::FileReader::Gone* gone) {
    std::vector<Buffer> out;
    for (Overlay::Piece& p : pieces) {
        if (!p.bytes.empty()) {
            out.push_back(std::move(p.bytes));
        } else if (p.source) {
            CO_TRY(auto got, co_await p.source->read(p.from, p.to - p.from));
            for (Buffer& b : got) out.push_back(std::move(b));
        } else {
            const u64 of_base = p.written ? 0 : std::clamp(kept, p.from, p.to) - p.from; // zeros follow these bytes
            if (of_base > 0) {
                CO_TRY(auto got, co_await base->pieces(p.from, of_base, gone));
                for (Buffer& b : got) out.push_back(std::move(b));
            }
            addZeros(p.to - p.from - of_base, out);
        }
    }
    co_return out;
}

Stream::Stream(client::Client& client, Overlay& overlay, Policy policy, client::NewId id)
    : client_(client),
      overlay_(overlay),
      policy_(std::move(policy)),
      id_(std::move(id)),
      span_(geometry::maxSpan(policy_)),
      queue_(client, id_, id_.content(), policy_) {}

Stream::~Stream() { CHECK(!feeding_); }

bool Stream::anyInVain() const { return std::ranges::any_of(parts_, &Part::bad); }

u64 Stream::waiting() const { return overlay_.contiguous(sent_, sent_ + 64 * kFeed) - sent_; }

// The spans that were sent, as a file of their own.
class Stream::Sent final : public Source {
public:
    Sent(client::Client& client, ContentId content, ReadKey key) : client_(client), content_(content), key_(key) {}
    void add(const SpanRecord& span) { spans_[span.offset] = span; }

    Task<Result<std::vector<Buffer>>> read(u64 offset, u64 length) override {
        std::vector<Buffer> out;
        while (length > 0) {
            auto it = spans_.upper_bound(offset);
            if (it == spans_.begin() || std::prev(it)->second.end() <= offset)
                co_return Error(Code::Io, "bytes that were sent are not known any more");
            const SpanRecord& span = std::prev(it)->second;
            shard::Open::Reply one;
            one.attributes.content = content_;
            one.attributes.size = span.end();
            one.spans.push_back(span);
            one.read_key = key_;
            const u64 n = std::min(length, span.end() - offset);
            auto reader = std::make_unique<client::FileReader>(client_, std::move(one));
            const std::vector<BlockRef> blocks = span.blocks;
            auto got = co_await reader->pieces(offset, n);
            if (!got && span.blocks != blocks) continue; // it has moved meanwhile
            CO_TRY(auto some, std::move(got));
            for (Buffer& b : some) out.push_back(std::move(b));
            offset += n;
            length -= n;
        }
        co_return out;
    }

private:
    client::Client& client_;
    const ContentId content_;
    const ReadKey key_;
    std::map<u64, SpanRecord> spans_;
};

Task<Result<client::Run>> Stream::runAt(u64 offset) {
    const Overlay::Run ours = overlay_.at(offset, kMaxFileSize);
    const client::Run run{ours.end, !ours.extent || ours.extent->zero()};
    co_return run;
}

// The next bytes of a part. They count as sent at once, so touched() voids the span if a program changes them meanwhile.
Task<> Stream::fill(u64 index, u64 bytes) {
    const client::NewSpanPtr span = parts_[index].span;
    const u64 from = index * span_ + parts_[index].filled;
    parts_[index].filled += bytes;
    const auto got = co_await read(from, from + bytes);
    if (!got) span->cancel(); // finish() tries once more, and says so if it fails again
    if (span->filling())
        for (const Buffer& b : *got) CHECK(span->writer->fill(b) == b.size());
}

Task<> Stream::evict(u64 bytes) {
    if (keyRefused_) co_return;
    if (!sentSource_) {
        const Generation none;
        auto key = co_await client_.metadata.contents.spans(content(), none, 0, 0); // no span: the key alone
        keyRefused_ = !key;
        if (!key || sentSource_) co_return;
        sentSource_ = std::make_shared<Sent>(client_, content(), key->read_key);
    }
    for (u64 gone = 0; kept_ < parts_.size() && gone < bytes; kept_++) {
        const Part& part = parts_[kept_];
        if (part.bad()) continue;
        if (!part.ready() || part.filled != span_) break; // not yet
        sentSource_->add(part.span->made->span);
        overlay_.send(kept_ * span_, kept_ * span_ + part.filled, sentSource_);
        gone += part.filled;
    }
}

u64 Stream::durable() const {
    u64 sum = 0;
    for (u64 i = kept_; i < parts_.size() && parts_[i].ready() && !keyRefused_; i++) sum += parts_[i].filled;
    return sum;
}

Task<> Stream::feed() {
    CHECK(!feeding_);
    feeding_ = true;
    co_await sleepFor(client_.clock, 0); // the answer to the write leaves first
    while (!stopping_) {
        if (toCheck_) co_await moveNext();
        if (stopping_) break;
        const u64 index = sent_ / span_, border = (index + 1) * span_;
        const u64 until = overlay_.contiguous(sent_, std::min(border, sent_ + kFeed));
        if (until - sent_ < kFeed && until != border) {
            if (toCheck_) continue;
            break;
        }
        if (parts_.size() <= index) {
            auto opened = co_await queue_.open(index * span_, 0);
            if (!opened) break; // finish() writes what failed once more, and says so if it fails again
            if (stopping_ || sent_ / span_ != index) {
                (*opened)->cancel();
                continue;
            }
            parts_.resize(index + 1);
            parts_.back().span = *opened;
            continue; // the world may have changed
        }
        if (parts_[index].bad() || !parts_[index].span->filling()) {
            sent_ = border;
            continue;
        }
        if (!copies_)
            overlay_.each(sent_, until, [&](u64, u64, const Overlay::Extent* e, u64) { copies_ = copies_ || (e && e->sent()); });
        const u64 bytes = until - std::exchange(sent_, until);
        co_await fill(index, bytes);
        if (until == border && !parts_[index].bad()) parts_[index].span->complete();
        progress_.pulse();
        co_await sleepFor(client_.clock, 0);
    }
    if (copies_ && !stopping_) (void)co_await queue_.drain(); // so that evict() can forget their old place
    feeding_ = false;
    progress_.pulse();
}

bool Stream::checkDisks() {
    if (stopping_ || parts_.empty()) return false;
    if (!toCheck_) toCheck_ = 0;
    return !feeding_;
}

// Only if the new span can have all its blocks.
bool Stream::shouldMove(const SpanRecord& span) {
    const bool leaving = std::ranges::any_of(span.blocks, [&](const BlockRef& block) {
        if (block.service.value == 0) return false;
        const client::Service* disk = client_.cluster.service(block.service);
        return client_.services.lost(block.service) || (disk && disk->state == registry::DiskState::kDraining);
    });
    return leaving &&
           client_.services.shortage(geometry::blockLength(span.geometry, span.length)).with_room >= span.geometry.blocks();
}

// Below level 6, this would end the whole content, so the blocks are given back only after the commit.
Task<> Stream::abandon(SpanRecord span) {
    if (id_.written) id_.written->spare = true;
    if (!client_.metadata.features.has(Feature::kUncommittedMoves)) co_return;
    shard::AbandonBlocks request;
    request.reservation = id_.reservation();
    request.content = content();
    for (const BlockRef& block : span.blocks)
        if (block.service.value != 0 && !client_.cluster.wasRemoved(block.service)) request.blocks.push_back(block);
    (void)co_await client_.metadata.contents.abandonBlocks(std::move(request));
}

// Moves at most one span. What fails is tried again after the next checkDisks().
Task<> Stream::moveNext() {
    if (!queue_.busy()) (void)co_await queue_.drain(); // collects the receipts of a program that pauses
    u64 index = *toCheck_;
    while (index < parts_.size() && !(parts_[index].ready() && shouldMove(parts_[index].span->made->span))) index++;
    toCheck_ = index + 1;
    if (index >= parts_.size()) {
        toCheck_.reset();
        co_return;
    }
    const SpanRecord old = parts_[index].span->made->span;
    std::vector<client::NewSpanPtr> copy;
    (void)co_await queue_.write(*this, old.offset, old.end(), copy);
    for (bool drained = false; !drained;) {
        const auto done = co_await queue_.drain();
        drained = done.has_value();
    }
    // A program that changes the bytes meanwhile voids the part.
    const bool moved = !stopping_ && parts_[index].ready() && copy.size() == 1 && copy[0]->made;
    if (moved) {
        std::swap(parts_[index].span, copy[0]);
        if (index < kept_) sentSource_->add(parts_[index].span->made->span);
    }
    for (const client::NewSpanPtr& spare : copy)
        if (spare->made) co_await abandon(spare->made->span);
    progress_.pulse();
}

void Stream::touched(u64 from, u64 to) {
    if (from >= sent_ || from >= to) return;
    sequential_ = false;
    for (u64 index = from / span_; index < parts_.size() && index * span_ < to; index++) {
        const Part& part = parts_[index];
        if (part.bad() || index * span_ + part.filled <= from) continue;
        part.span->cancel();
        if (index == sent_ / span_) sent_ = (index + 1) * span_;
    }
}

void Stream::stop() {
    stopping_ = true;
    for (const Part& part : parts_)
        if (part.span && !part.ready()) part.span->cancel();
}

// A short rest follows what was sent already, unless it has a hole.
Task<> Stream::completeBegun(u64 size) {
    for (u64 index = 0; index < parts_.size(); index++) {
        const Part& part = parts_[index];
        if (part.bad() || !part.span->filling()) continue;
        const u64 from = index * span_, want = from < size ? std::min(span_, size - from) : 0;
        if (part.filled > want || want == 0) part.span->cancel();
        overlay_.each(from + part.filled, from + want, [&](u64 begin, u64 end, const Overlay::Extent* e, u64) {
            if ((!e || e->zero()) && end - begin >= client::kWorthAHole) part.span->cancel();
        });
        while (part.filled < want && !part.bad()) {
            co_await fill(index, std::min(kFeed, want - part.filled));
            co_await sleepFor(client_.clock, 0);
        }
        if (!part.bad()) part.span->complete();
    }
}

Task<Result<shard::NewContent>> Stream::finish(u64 size) {
    stopping_ = true;
    while (feeding_) {
        auto waiting = progress_.wait();
        (void)co_await waiting;
    }
    shard::NewContent content;
    content.content = id_.content();
    content.size = size;
    if (size <= client::inlineMost(policy_)) {
        content.inline_bytes = Bytes{overlay_.flat(size)};
        co_return content;
    }
    co_await completeBegun(size);
    // A span that failed while it was streamed is written once more, like one that was changed.
    for (;;) {
        auto drained = co_await queue_.drain();
        if (drained) break;
    }
    std::vector<client::NewSpanPtr> made;
    u64 done = 0;
    for (u64 index = 0; index < parts_.size() && index * span_ < size; index++) {
        const u64 from = index * span_;
        if (!parts_[index].ready() || parts_[index].filled != std::min(span_, size - from)) continue;
        CO_TRY_OK(co_await queue_.write(*this, done, from, made));
        made.push_back(parts_[index].span);
        done = from + parts_[index].filled;
    }
    CO_TRY_OK(co_await queue_.write(*this, done, size, made));
    CO_TRY(auto spans, co_await queue_.finish(made));
    content.span_count = static_cast<u32>(spans.size());
    CO_TRY_OK(co_await stage(spans));
    content.spans = std::move(spans);
    co_return content;
}

// All but the last few go ahead of the commit.
Task<Result<>> Stream::stage(std::vector<shard::SpanWithProofs>& spans) {
    std::size_t from = 0;
    while (spans.size() - from > kMaxSpansPerCommit) {
        shard::StageSpans request;
        request.reservation = id_.reservation();
        request.content = content();
        const std::size_t to = from + kMaxSpansPerCommit;
        for (; from < to; from++) request.spans.push_back(spans[from]);
        CO_TRY_OK(co_await client_.metadata.contents.stageSpans(std::move(request)));
    }
    spans.erase(spans.begin(), spans.begin() + static_cast<std::ptrdiff_t>(from));
    co_return Ok{};
}

} // namespace skua::vfs
