#include "blocks/work/parity.h"

#include "blocks/source.h"
#include "core/base/features.h"
#include "core/base/log.h"
#include "core/data/checksum.h"
#include "core/data/erasure.h"
#include "core/data/fingerprint.h"
#include "core/data/geometry.h"
#include "core/data/receipt.h"
#include "shard/messages.h"

namespace skua::blocks {

namespace {

using PlainSums = std::vector<std::vector<u64>>; // by block and page

Error miscomputed() { return {Code::Io, "this server has computed parity wrongly; test the memory of its machine"}; }

// Adds the sums of one piece of every block.
Result<> addPiece(const Geometry& geometry, const std::vector<Source>& data, u32 length, PlainSums& sums) {
    std::vector<Buffer> parity;
    std::vector<u8*> cells;
    for (const Source& source : data) {
        if (!source.right) return Error(Code::Unavailable, nameOf(source.from.id) + " cannot be read");
        cells.push_back(source.bytes.data());
    }
    for (u32 i = 0; i < geometry.parity; i++) cells.push_back(parity.emplace_back(net::plainBuffer(length)).data());
    Erasure::of(geometry.data, geometry.parity).encode(cells.data(), cells.data() + geometry.data, length);
    std::vector<Fingerprint> prints;
    for (std::size_t i = 0; i < cells.size(); i++) {
        for (u32 at = 0; at < length; at += kPage) sums[i].push_back(plainSum(cells[i] + at, kPage));
        prints.push_back(fingerprintOf({cells[i], length}));
    }
    if (!parityFits(geometry.data, prints)) return miscomputed();
    return Ok{};
}

// The sums that the blocks of the span should have.
Task<Result<std::vector<u64>>> rightSums(Service& service, Cluster& cluster, ContentId content, const SpanRecord& span) {
    std::vector<Source> data(span.geometry.data);
    for (const RebuildSource& source : cluster.sourcesOf(span))
        if (source.index < data.size()) data[source.index].from = source;
    if (std::ranges::any_of(data, [](const Source& source) { return source.from.service.value == 0; }))
        co_return Error(Code::Unavailable, "a data block must be repaired first");
    const ReadKey key = readKeyOf(service.readKeyKey(), content);
    const u32 block_length = geometry::blockLength(span.geometry, span.length);
    PlainSums pages(span.blocks.size());
    for (u32 offset = 0; offset < block_length; offset += kMaxPiece) {
        if (service.stopping()) co_return Error(Code::Unavailable, "stopping");
        const u32 length = std::min(kMaxPiece, block_length - offset);
        co_await service.rebuilds().acquire(); // It bounds the memory.
        TaskGroup reads;
        for (Source& source : data) reads.spawn(readSource(*service.transport(), source, key, offset, length));
        co_await reads.all();
        const Result<> added = addPiece(span.geometry, data, length, pages);
        for (Source& source : data) source.bytes = Buffer();
        service.rebuilds().release();
        CO_TRY_OK(added);
    }
    std::vector<u64> sums;
    for (const std::vector<u64>& block : pages) sums.push_back(plainSum(block.data(), block.size() * sizeof(u64)));
    co_return sums;
}

} // namespace

bool needsParityCheck(const Served& disk, const SpanRecord& span) {
    return disk.disk.info().version >= levelFor(Feature::kCheckedParity) && !parityIsKnownRight(span);
}

Task<Result<u32>> checkParity(Service& service, Cluster& cluster, ContentId content, SpanRecord span) {
    if (!service.transport() || !geometry::valid(span.geometry, span.length) || span.blocks.size() != span.geometry.blocks())
        co_return Error(Code::Invalid, "this is no span with blocks");
    shard::RecordParity record{content, span.offset, span.geometry, {}};
    CO_TRY(record.sums, co_await rightSums(service, cluster, content, span));
    // A wrong result would cost the span its parity, so one that differs is computed twice.
    if (!std::ranges::equal(record.sums, span.blocks, {}, {}, &BlockRef::sum)) {
        CO_TRY(const std::vector<u64> again, co_await rightSums(service, cluster, content, span));
        if (again != record.sums) co_return miscomputed();
    }
    CO_TRY(const auto recorded, co_await cluster.shards().mutate(groupOf(content.shard()), record));
    if (recorded.wrong > 0)
        log::error("a client has stored wrong parity, which repair replaces content={} offset={} blocks={}", content.value,
                   span.offset, recorded.wrong);
    co_return recorded.wrong;
}

} // namespace skua::blocks
