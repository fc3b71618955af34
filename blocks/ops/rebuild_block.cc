// RebuildBlock: a block of a span is made anew from others of it, or copied from where it is, and is durable when the receipt
// says so.
#include <algorithm>
#include "blocks/service.h"
#include "blocks/source.h"
#include "core/data/erasure.h"
#include "core/data/receipt.h"

namespace skua::blocks {
namespace {

Result<> check(const RebuildBlock& r) {
    if (r.data < 1 || r.data > kMaxData || r.parity > kMaxParity || r.index >= r.data + r.parity)
        return Error(Code::Invalid, "no such place in a span");
    if (!possibleLength(r.length)) return Error(Code::Invalid, "an impossible length");
    if (r.sources.size() > kMaxData + kMaxParity) return Error(Code::Invalid, "too many sources");
    u64 seen = 0;
    for (const RebuildSource& s : r.sources) {
        if (s.index >= r.data + r.parity || (seen >> s.index & 1))
            return Error(Code::Invalid, "sources that are not of this span");
        seen |= 1ull << s.index;
    }
    return Ok{};
}

// Where the bytes of the new block come from.
struct Sources {
    net::Transport& transport;
    ReadKey key;
    std::vector<Source> others{};
    std::optional<Source> old{}; // the block itself, where it still is: it is copied
};

// `data` right sources for this piece, those that failed before last of all; false: there are no more.
Task<bool> gather(Sources& sources, const RebuildBlock& r, u32 offset, u32 length) {
    u32 right = 0;
    std::vector<Source*> order; // one that failed may have had a single bad page
    for (const bool failed : {false, true})
        for (Source& s : sources.others)
            if (s.failed == failed) order.push_back(&s);
    for (Source& s : sources.others) s.right = false;
    for (std::size_t next = 0; right < r.data;) {
        TaskGroup reads;
        u32 begun = 0;
        for (; next < order.size() && right + begun < r.data; next++) {
            reads.spawn(readSource(sources.transport, *order[next], sources.key, offset, length));
            begun++;
        }
        if (begun == 0) co_return false;
        co_await reads.all();
        right = static_cast<u32>(std::ranges::count_if(sources.others, &Source::right));
    }
    co_return true;
}

// [offset, offset + length) of the block; none: too few sources can be read.
Task<Buffer> make(Sources& sources, const RebuildBlock& r, u32 offset, u32 length) {
    if (sources.old && !sources.old->failed) {
        co_await readSource(sources.transport, *sources.old, sources.key, offset, length);
        if (sources.old->right) co_return std::move(sources.old->bytes);
    }
    const bool enough = co_await gather(sources, r, offset, length);
    if (!enough) co_return Buffer{};
    std::array<u8*, kMaxData + kMaxParity> cells{};
    u64 have = 0;
    for (const Source& s : sources.others) {
        if (!s.right) continue;
        cells[s.from.index] = s.bytes.data();
        have |= 1ull << s.from.index;
    }
    Buffer made = net::plainBuffer(length); // from a pool: fresh memory costs more than the decoding
    cells[r.index] = made.data();
    CHECK(Erasure::of(r.data, r.parity).decode(have, 1ull << r.index, cells.data(), length));
    co_return made;
}

Task<Result<Stored>> rebuild(Service& service, Served& disk, const RebuildBlock& r, u64 owner) {
    Store& store = *disk.store;
    Sources sources{.transport = *service.transport(), .key = readKeyOf(service.readKeyKey(), r.id.content)};
    for (const RebuildSource& s : r.sources) {
        Source& source = s.index == r.index ? sources.old.emplace() : sources.others.emplace_back();
        source.from = s;
    }
    CO_TRY(const bool whole, co_await store.writer().open(r.id, r.length, owner));
    for (u32 offset = 0; !whole && offset < r.length; offset += kMaxPiece) {
        const u32 length = std::min(kMaxPiece, r.length - offset);
        // The permit bounds the memory of the sources. It is returned before the write, which may hang.
        co_await service.rebuilds().acquire();
        Buffer made;
        if (!service.stopping()) made = co_await make(sources, r, offset, length);
        for (Source& s : sources.others) s.bytes = Buffer();
        service.rebuilds().release();
        if (made.size() == 0 || service.stopping()) {
            store.writer().drop(r.id);
            if (service.stopping()) co_return Error(Code::Unavailable, "stopping");
            co_return Error(Code::Unavailable, "too few of the span's other blocks can be read");
        }
        std::vector<u64> sums(length / kPage);
        makePageSums(r.id, offset / kPage, made.data(), sums);
        co_await disk.background.turn();
        const auto taken = co_await store.writer().piece(r.id, offset, std::move(made), std::move(sums));
        disk.background.done();
        if (!taken) {
            store.writer().drop(r.id);
            co_return taken.error();
        }
    }
    // Its sum is the one that the span's row has had since the commit: else the sources are not what they say.
    co_await disk.background.turn();
    auto stored = co_await store.writer().finish(r.id, r.length, r.sum);
    disk.background.done();
    co_return stored;
}

} // namespace

Task<Result<Receipt>> Service::rebuildHere(RebuildBlock request, u64 owner) {
    if (!transport()) co_return Error(Code::NotSupported, "this process reads from nobody");
    CO_TRY_OK(check(request));
    CO_TRY(Served* const disk, forWriting(request.service, request.incarnation));
    if (stopping_) co_return Error(Code::Unavailable, "stopping");
    co_await disk->rebuilds.acquire();
    Result<Stored> stored = Error(Code::Unavailable, "stopping");
    if (!stopping_) stored = co_await rebuild(*this, *disk, request, owner);
    disk->rebuilds.release();
    CO_TRY_OK(stored);
    co_return co_await receiptOf(*disk, request.id, *stored, false);
}

Task<Result<RebuildBlock::Reply>> Service::handle(RebuildBlock request, Call& call) {
    if (call.peer.role != net::Role::kServer) co_return Error(Code::Denied, "only servers repair");
    CO_TRY(const Receipt receipt, co_await rebuildHere(std::move(request), call.peer.connection));
    co_return RebuildBlock::Reply{receipt};
}

} // namespace skua::blocks
