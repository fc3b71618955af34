#include "client/data/reader.h"

#include <algorithm>
#include <cstring>
#include "client/data/verified_row.h"
#include "core/base/backoff.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr u32 kSpansAtOnce = 64, kSpansInSequence = 256; // asked of the shard, and as many patched pages
constexpr int kLoads = 3;
constexpr u64 kOutOfOrder = 4u << 20;   // reads of a sequential reader may be
constexpr u64 kReadStep = 8u << 20;     // read() holds so much at a time
constexpr u64 kAheadAtOnce = 16u << 20; // of one large read, under way together
constexpr u64 kAheadLeast = 1u << 20, kAheadTimes = 4;
constexpr u64 kStretch = 4u << 20; // so much of a block is read from one disk in a row, which costs one seek
constexpr u64 kWholeFile = 1u << 20, kWholeFileTimes = 16; // a file up to this size is read at once if 1/16 of it is asked for
constexpr u64 kRetryMin = 50 * kMillisecond, kRetryMax = 1 * kSecond;
constexpr u64 kProbeAnswer = 100 * kMillisecond;

std::string missingOf(Client& client, const SpanRecord& span) {
    std::string missing;
    for (const BlockRef& b : span.blocks)
        if (b.service.value != 0 && client.services.doubtful(b.service))
            missing += (missing.empty() ? "" : ", ") + client.services.describe(b.service);
    return missing;
}

// What to say then; whoever comes next does not wait for them once more.
Error tooFew(Client& client, const SpanRecord& span, const Error& cause) {
    const std::string missing = missingOf(client, span);
    u32 there = 0, left = 0;
    for (const BlockRef& b : span.blocks) {
        if (b.service.value == 0) continue;
        there++;
        left += !client.services.doubtful(b.service);
        client.services.giveUp(b.service);
    }
    const std::string needed = "reading needs " + std::to_string(span.geometry.data) + " of " + std::to_string(there);
    const std::string why = left >= span.geometry.data ? " blocks, but " + cause.detail
                            : left == 0                ? " disks, but none respond"
                                                       : " disks, but only " + std::to_string(left) + " respond";
    return Error(Code::Io, needed + why + (missing.empty() ? "" : "; missing: " + missing) + "; `skua status` says what to do");
}

// How many bytes of the file lie before this offset in its stretch.
u64 inStretch(const SpanRecord& span, u64 offset) { return (offset - span.origin()) % (kStretch * span.geometry.data); }

void appendZeros(std::vector<Buffer>& out, u64 length) {
    static const Buffer zeros = Buffer::copyOf(std::string(256u << 10, '\0'));
    for (u64 at = 0; at < length; at += zeros.size()) out.push_back(zeros.slice(0, std::min<u64>(length - at, zeros.size())));
}

// `bytes` begin at `offset` of the file. They are shared, so patches go into a copy.
void layOver(const std::vector<Patch>& patches, u64 offset, std::vector<Buffer>& bytes) {
    auto first = patches.begin();
    for (Buffer& buffer : bytes) {
        const u64 end = offset + buffer.size();
        while (first != patches.end() && first->end() <= offset) ++first;
        for (auto patch = first; patch != patches.end() && patch->offset < end; ++patch) {
            if (patch == first) buffer = Buffer::copyOf(buffer.view());
            const u64 from = std::max(offset, patch->offset), to = std::min(end, patch->end());
            std::memcpy(buffer.data() + (from - offset), patch->bytes.value.data() + (from - patch->offset), to - from);
        }
        offset = end;
    }
}

} // namespace

// Some of a span, in rows; shared with the task that reads it.
struct FileReader::Chunk {
    struct Part {
        Row row;
        std::vector<Buffer> cells{};
    };
    Chunk(Client& c, const SpanRecord& of, u64 from, u64 to) : client(c), span(of), begin(from), end(to) {}
    ~Chunk() { client.readAheadBudget.give(budget); }

    Client& client;
    SpanRecord span;
    u64 begin, end; // of the file
    std::vector<Part> parts;
    bool started = false;
    Error error;
    u64 missing = 0;
    u64 budget = 0;
    Event done;

    // [offset, offset + length) of the file, which lies within.
    void slices(u64 offset, u64 length, std::vector<Buffer>& out) const {
        const auto in_span = static_cast<u32>(offset - span.origin());
        for (const auto& e : geometry::extents(span.geometry, span.length, in_span, static_cast<u32>(length)))
            for (u32 at = e.in_block, left = e.length; left > 0;) {
                const Part* part = nullptr;
                for (const auto& p : parts)
                    if (p.row.want & 1ull << e.block && p.row.from <= at && at < p.row.to) part = &p;
                CHECK(part);
                const u32 n = std::min(left, part->row.to - at);
                out.push_back(part->cells[e.block].slice(at - part->row.from, n));
                at += n;
                left -= n;
            }
    }
    Task<> read(Part& part) {
        auto got = co_await readRow(client, part.row);
        if (got) {
            part.cells = std::move(got->cells);
            missing |= got->missing;
        } else if (error.code == Code::Ok) {
            error = got.error();
        }
    }
    // The rows that have these bytes.
    void plan(const ReadKey& key, Monotonic until) {
        const auto in_span = static_cast<u32>(begin - span.origin());
        struct Range {
            u32 from = ~0u, to = 0;
        };
        std::vector<Range> ranges(span.geometry.data);
        for (const auto& e : geometry::extents(span.geometry, span.length, in_span, static_cast<u32>(end - begin))) {
            ranges[e.block].from = std::min(ranges[e.block].from, e.in_block / kPage * kPage);
            ranges[e.block].to = std::max(ranges[e.block].to, (e.in_block + e.length + kPage - 1) / kPage * kPage);
        }
        for (u32 b = 0; b < ranges.size(); b++)
            for (u32 from = ranges[b].from; from < ranges[b].to;) {
                const u32 to = std::min(ranges[b].to, from / kMaxPiece * kMaxPiece + kMaxPiece);
                auto same = std::ranges::find_if(parts, [&](const Part& p) { return p.row.from == from && p.row.to == to; });
                if (same == parts.end())
                    same = parts.insert(same, Part{{.span = span, .key = key, .from = from, .to = to, .until = until}});
                same->row.want |= 1ull << b;
                from = to;
            }
    }
};

FileReader::FileReader(Client& client, shard::Open::Reply opened)
    : client_(client), attributes_(opened.attributes), inline_(std::move(opened.inline_bytes)), key_(opened.read_key) {
    layout_.take(std::move(opened.spans), std::move(opened.patches));
    if (inline_) inlineBuffer_ = Buffer::copyOf(inline_->value);
}

bool FileReader::follow(const Attributes& now, const std::vector<Patch>& patches) {
    if (inline_ || patches.empty() || now.content != content() || now.generation.value != generation().value + 1) return false;
    attributes_ = now;
    layout_.add(patches);
    return true;
}

Task<Result<>> FileReader::loadSpans(u64 from, bool again) {
    const u32 limit = again ? 1 : from == loadedUntil_ ? kSpansInSequence : spansAtOnce_.value_or(kSpansAtOnce);
    CO_TRY(auto reply, co_await client_.metadata.contents.spans(content(), generation(), from, limit, exact_));
    key_ = reply.read_key;
    if (!reply.spans.empty()) loadedUntil_ = reply.spans.back().end();
    layout_.take(std::move(reply.spans), std::move(reply.patches));
    co_return Ok{};
}

Task<Result<const SpanRecord*>> FileReader::spanAt(u64 offset) {
    // Another read can make the layout forget the span before this one continues.
    for (int attempt = 0; attempt < kLoads && !layout_.spanAt(offset); attempt++) {
        CO_TRY_OK(co_await loadSpans(offset, false));
    }
    if (const SpanRecord* span = layout_.spanAt(offset)) co_return span;
    co_return Error(Code::Corrupt, "no valid span has offset " + std::to_string(offset));
}

Task<Result<Run>> FileReader::runAt(u64 offset) {
    Run run{size(), false};
    if (inline_) co_return run;
    while (!layout_.spanAt(offset)) { CO_TRY_OK(co_await spanAt(offset)); }
    run = layout_.runAt(*layout_.spanAt(offset), offset);
    run.end = std::min(run.end, size());
    co_return run;
}

Task<> FileReader::runChunk(std::shared_ptr<Chunk> chunk) {
    TaskGroup others;
    for (std::size_t n = 0; n + 1 < chunk->parts.size(); n++) others.spawn(chunk->read(chunk->parts[n]));
    co_await chunk->read(chunk->parts.back());
    if (others.running() > 0) co_await others.all();
    chunk->done.set();
}

// For a sequential reader, the choice is made once for each stretch.
void FileReader::chooseBlocks(Chunk& chunk) {
    if (streak_ == 0 && chunk.end >= next_) return;
    Row& row = chunk.parts[0].row;
    const bool goes_on =
        chunk.begin == chosen_.next && chunk.begin != chunk.span.offset && inStretch(chunk.span, chunk.begin) != 0;
    if (!goes_on || row.want != chosen_.want) {
        const u64 end =
            std::min<u64>((row.from / kStretch + 1) * kStretch, geometry::blockLength(chunk.span.geometry, chunk.span.length));
        chosen_.want = row.want;
        chosen_.blocks = blocksFor(client_, row, end - row.from);
    }
    chosen_.next = chunk.end;
    for (u32 i = 0; i < chunk.span.blocks.size() && i < 64; i++) {
        const BlockServiceId disk = chunk.span.blocks[i].service;
        if (chosen_.blocks & 1ull << i && (disk.value == 0 || client_.services.doubtful(disk))) chosen_.blocks = 0;
    }
    for (Chunk::Part& part : chunk.parts)
        if (part.row.want == chosen_.want) part.row.first = chosen_.blocks;
}

void FileReader::startChunk(std::shared_ptr<Chunk> chunk, Monotonic until) {
    chunk->started = true;
    chunk->plan(key_, until);
    chooseBlocks(*chunk);
    // Neither this reader nor a waiting read has the chunk, but only the task that reads it.
    for (Chunk::Part& part : chunk->parts) part.row.unwanted = [held = std::weak_ptr(chunk)] { return held.use_count() <= 1; };
    client_.services.background().spawn(runChunk(chunk));
}

// A chunk of a span that a fold has replaced lacks the folded patches.
std::shared_ptr<FileReader::Chunk> FileReader::knownChunk(const SpanRecord& span, u64 offset) const {
    for (const auto& c : chunks_)
        if (c->begin <= offset && offset < c->end && c->span.sameBlocks(span)) return c;
    return nullptr;
}

// The whole stripes around `offset` of a span: the unit of sequential reading. Known ones are found again.
std::shared_ptr<FileReader::Chunk> FileReader::chunkAt(const SpanRecord& span, u64 offset) {
    if (auto known = knownChunk(span, offset)) return known;
    const u64 stripe = static_cast<u64>(span.geometry.cell) * span.geometry.data;
    const u64 unit = stripe * std::max(1u, kMaxPiece / span.geometry.cell);
    const u64 begin = span.origin() + (offset - span.origin()) / unit * unit;
    const u64 end = std::min({begin + unit, span.end(), size()});
    return chunks_.emplace_back(std::make_shared<Chunk>(client_, span, std::max(begin, span.offset), end));
}

// Starts the chunks of [from, to), as far as spans are known and the budget of all readers goes. Beyond kAheadAtOnce, it starts
// whole stretches, and leaves as much of the budget to other readers as it uses.
void FileReader::readAhead(u64 from, u64 to) {
    const bool far = to > from + kAheadAtOnce + kReadStep;
    for (u64 at = from; at < size();) {
        if (!layout_.spanAt(at)) return;
        const SpanRecord& s = *layout_.spanAt(at);
        const bool border = s.geometry.hole() || at == s.offset || inStretch(s, at) < u64{kMaxPiece} * s.geometry.data;
        if (at >= to && (border || !far)) return;
        if (s.geometry.hole()) {
            at = s.end();
            continue;
        }
        auto chunk = chunkAt(s, at);
        if (!chunk->started) {
            if (streak_ == 0 && to - from < kAheadLeast) { // Only a short rest of one read is wanted.
                chunk->begin = at;
                chunk->end = std::min(chunk->end, to);
            }
            const u64 bytes = chunk->end - chunk->begin;
            const bool greedy = border && at - from >= kAheadAtOnce && !client_.readAheadBudget.has(at - from + kAheadAtOnce);
            if (greedy || !client_.readAheadBudget.tryTake(bytes)) {
                chunks_.remove(chunk);
                return;
            }
            chunk->budget = bytes;
            startChunk(chunk, Monotonic{client_.clock.now().value + client_.options.patience.silent_ns});
        }
        at = chunk->end;
    }
}

// At least one byte of what is asked, in buffers.
Task<Result<std::vector<Buffer>>> FileReader::some(u64 offset, u64 length, u64 ahead_to, const Gone* gone) {
    std::vector<Buffer> out;
    const bool hard = client_.services.hard();
    Monotonic until{client_.clock.now().value + client_.options.patience.silent_ns};
    DiskWait wait(client_.services);
    Backoff pauses(kRetryMin, kRetryMax);
    Error cause; // of the failed tries, for the message
    bool asked_again = false, probed = false;
    for (int wrong = 0;;) {
        while (!layout_.spanAt(offset)) { CO_TRY_OK(co_await spanAt(offset)); }
        const SpanRecord* span = layout_.spanAt(offset);
        const u64 n = std::min(length, span->end() - offset);
        const std::vector<Patch> patches = layout_.patchesIn(offset, offset + n);
        const bool hidden = patches.size() == 1 && patches[0].bytes.value.size() == n;
        if (span->geometry.hole() || hidden) {
            appendZeros(out, std::min(n, kReadStep));
            layOver(patches, offset, out);
            co_return out;
        }
        const u64 stripe = static_cast<u64>(span->geometry.cell) * span->geometry.data;
        std::shared_ptr<Chunk> chunk = knownChunk(*span, offset);
        const bool whole = offset == 0 && readAheadMost_ > 0 && size() <= std::min(kWholeFile, kWholeFileTimes * n);
        if (!chunk && (streak_ > 0 || n >= stripe || whole)) chunk = chunkAt(*span, offset);
        if (!chunk) chunk = std::make_shared<Chunk>(client_, *span, offset, offset + n);
        if (!chunk->started) {
            chunk->budget = chunk->end - chunk->begin;
            client_.readAheadBudget.take(chunk->budget);
            startChunk(chunk, until);
        }
        readAhead(chunk->end, ahead_to);
        auto waiting = chunk->done.wait();
        (void)co_await waiting;
        if (chunk->missing != 0) {
            // Blocks that were not where the span says: it may have moved. Those that have not are bad.
            const SpanRecord before = chunk->span;
            const u64 missing = std::exchange(chunk->missing, 0);
            auto loaded = co_await loadSpans(before.offset, true);
            if (const SpanRecord* now = layout_.spanAt(before.offset); loaded && now)
                for (u32 i = 0; i < before.blocks.size() && i < now->blocks.size(); i++)
                    if (missing & 1ull << i && now->blocks[i] == before.blocks[i])
                        client_.services.reportBad(before.blocks[i].service, before.blocks[i].id);
        }
        if (chunk->error.code == Code::Ok) {
            chunk->slices(offset, std::min(n, chunk->end - offset), out);
            layOver(patches, offset, out);
            co_return out;
        }
        chunks_.remove(chunk);
        const Error error = chunk->error;
        const SpanRecord before = chunk->span;
        chunk.reset();
        const bool passing = error.code == Code::Unavailable || error.code == Code::OutcomeUnknown || error.code == Code::Busy;
        const bool hopeless = hard ? tooFewLeft(client_, before, &Services::lost)
                                   : client_.clock.now() >= until || tooFewLeft(client_, before, &Services::away);
        // A try that the time limit has cut short says less than the one before it.
        if (cause.code == Code::Ok || client_.clock.now() < until) cause = error;
        if (passing && hopeless && generation().value != 0 && !std::exchange(asked_again, true)) {
            // The span may be so old that repairs and drains have moved it off these disks.
            (void)co_await loadSpans(before.offset, true);
            if (const SpanRecord* now = layout_.spanAt(offset); now && now->blocks != before.blocks) continue;
        }
        if (passing && hopeless && !hard && client_.clock.now() < until && !tooFewLeft(client_, before, &Services::lost) &&
            !std::exchange(probed, true)) {
            // The disks may have come back while nobody asked them. Services::away() has sent probes.
            co_await sleepFor(client_.clock, kProbeAnswer);
            if (!tooFewLeft(client_, before, &Services::away)) continue;
        }
        if (passing && hopeless) co_return tooFew(client_, before, cause);
        if (passing && hard) {
            if (gone && (*gone)()) co_return Error(Code::Unavailable, "nobody waits for these bytes any more");
            wait.waits(missingOf(client_, before));
        }
        if (!passing && wrong++ >= 2) {
            // Not there on any service that was asked: for the user that is damage, not a missing file.
            if (error.code == Code::NotFound) co_return Error(Code::Corrupt, error.detail);
            co_return error;
        }
        co_await sleepFor(client_.clock, pauses.next());
        (void)co_await client_.cluster.refresh();
        // What is not committed yet (generation 0) has no other spans than it was given.
        if (generation().value != 0) {
            auto again = co_await loadSpans(offset, true);
            if (again.code() == Code::Stale) co_return again.error();
        }
        if (hard) until = Monotonic{client_.clock.now().value + client_.options.patience.silent_ns};
    }
}

Task<Result<std::vector<Buffer>>> FileReader::pieces(u64 offset, u64 length, const Gone* gone) {
    std::vector<Buffer> out;
    if (offset >= size() || length == 0) co_return out;
    length = std::min(length, size() - offset);
    if (inline_) {
        const u64 have = inlineBuffer_.size();
        if (offset < have) out.push_back(inlineBuffer_.slice(offset, std::min(length, have - offset)));
        if (offset + length > have) appendZeros(out, offset + length - std::max(offset, have));
        co_return out;
    }
    const u64 end = offset + length;
    // Reads of several threads of one sequential reader come a little out of order.
    const bool near = streak_ > 0 && offset < next_ + kOutOfOrder && offset + kOutOfOrder > next_;
    if (offset > 0 && (offset == next_ || near)) {
        streak_++;
        streakBytes_ += length;
        next_ = std::max(next_, end);
    } else {
        streak_ = 0;
        streakBytes_ = length;
        next_ = end;
        if (length < (1u << 20)) release();
        else chunks_.remove_if([&](auto& c) { return c->begin >= end + kAheadAtOnce; });
    }
    u64 window = streak_ == 0 ? 0 : std::min(readAheadMost_, std::max(kAheadLeast, kAheadTimes * streakBytes_));
    if (window > kAheadAtOnce) window = std::clamp(client_.services.transfers().window(Way::kRead), kAheadAtOnce, window);
    for (u64 at = offset; at < end;) {
        // Besides what lies ahead of this read, the rest of it: a large read is under way in many places.
        const u64 ahead_to = std::max(window == 0 ? 0 : end + window, std::min(end, at + kAheadAtOnce));
        CO_TRY(auto got, co_await some(at, end - at, ahead_to, gone));
        for (auto& b : got) {
            at += b.size();
            out.push_back(std::move(b));
        }
    }
    // What lies a little behind may still be asked for by a read that is out of order.
    if (end == size()) release();
    else chunks_.remove_if([&](auto& c) { return c->end + kOutOfOrder <= end; });
    co_return out;
}

Task<Result<u64>> FileReader::read(u64 offset, std::span<u8> into) {
    u64 done = 0;
    while (done < into.size()) {
        CO_TRY(auto got, co_await pieces(offset + done, std::min<u64>(into.size() - done, kReadStep)));
        if (got.empty()) break;
        for (auto& b : got) {
            std::memcpy(into.data() + done, b.data(), b.size());
            done += b.size();
        }
    }
    co_return done;
}

Task<Result<u64>> FileReader::seekData(u64 offset) {
    if (offset >= size()) co_return Error(Code::NoAttribute, "behind the end");
    while (offset < size()) {
        CO_TRY(const Run run, co_await runAt(offset));
        if (!run.hole) co_return offset;
        offset = run.end;
    }
    co_return Error(Code::NoAttribute, "no data behind it");
}

Task<Result<u64>> FileReader::seekHole(u64 offset, u64 most) {
    if (offset >= size()) co_return Error(Code::NoAttribute, "behind the end");
    most = std::min(most, size());
    while (offset < most) {
        CO_TRY(const Run run, co_await runAt(offset));
        if (run.hole) co_return offset;
        offset = run.end;
    }
    co_return most;
}

} // namespace skua::client
