// OfferBlocks, AdoptBlocks: a shard that was restored from a backup takes back blocks that have moved since. So does one that was
// recovered from an old copy, but only from disks that notice that they miss blocks.
//
// Repair, drains and rebalancing write a block again under a new id, but with the same content, length and checksum. So a block
// that no span refers to can stand for any block of its content that has this length and checksum, and disks need to remember
// nothing. Block servers offer such blocks (blocks/work/adopter.h), and the shard puts them where spans have lost theirs.
//
// A shard adopts no block that it is about to have erased. Until a restore is confirmed it erases nothing, so then it also
// replaces blocks of disks that are merely silent. If such a disk comes back, it offers its block in turn.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include "core/data/geometry.h"
#include "raft/replica/backup.h"
#include "shard/content/reservations.h"
#include "shard/content/span_rows.h"
#include "shard/ops/apply.h"

namespace skua::shard {
namespace {

using LengthAndSum = std::pair<u32, u64>; // of a block

LengthAndSum lengthAndSumOf(const SpanRecord& span, const BlockRef& block) {
    return {geometry::blockLength(span.geometry, span.length), block.sum};
}

Error tooManyOffered() { return {Code::Invalid, "at most 1024 blocks can be offered in one request"}; }

// Removes the blocks that the shard knows from `blocks`: those of spans, and those that will be erased. A writer may still commit
// a block of a living reservation, unless a restore has cut that writer off.
void dropKnown(const store::Reader& rows, BlockServiceId service, ContentId content, std::set<BlockId>& blocks) {
    const bool restored = raft::Restored::has(rows, {});
    const CounterRow counters = Counters::get(rows, {}).value_or(CounterRow{});
    std::erase_if(blocks, [&](const BlockId& id) {
        return Garbage::has(rows, {service, id}) || reservations::isToCome(counters, id.reservation) ||
               (!restored && Reservations::has(rows, {id.reservation}));
    });
    const auto drop = [&](const auto&, const auto& row) {
        for (const BlockRef& block : row.blocks) blocks.erase(block.id);
        return !blocks.empty();
    };
    Replaced::scan(rows, ContentPrefix{content}, drop);
    SpanRows::scan(rows, ContentPrefix{content}, drop);
}

// Finds places for the blocks that one disk offers.
class Matcher {
public:
    Matcher(const Reading& r, const OfferBlocks& offer) : r_(r), service_(offer.service) {
        if (raft::Restored::has(r.rows, {})) silent_.insert(offer.silent.begin(), offer.silent.end());
        silent_.erase(service_);
    }

    void match(ContentId content, const std::vector<OfferedBlock>& offered, OfferBlocks::Reply& reply) const {
        std::set<BlockId> unknown;
        for (const OfferedBlock& block : offered) unknown.insert(block.id);
        dropKnown(r_.rows, service_, content, unknown);
        Spare spare;
        for (const OfferedBlock& block : offered)
            if (unknown.erase(block.id) > 0) spare[{block.length, block.sum}].push_back(block);
        if (spare.empty()) return;

        std::set<LengthAndSum> used;
        std::vector<std::pair<int, u64>> needy; // how many more blocks the span can lose, and its offset
        forEachRow<SpanRows>(r_.rows, ContentPrefix{content}, [&](const SpanKey&, const SpanRecord& span) {
            if (span.repeats) return;
            for (const BlockRef& block : span.blocks)
                if (spare.contains(lengthAndSumOf(span, block))) used.insert(lengthAndSumOf(span, block));
            if (placeIn(span, spare)) needy.emplace_back(margin(span), span.offset);
        });
        std::ranges::sort(needy);
        for (const auto& [_, offset] : needy) {
            if (spare.empty()) break;
            const auto span = SpanRows::get(r_.rows, {content, offset});
            const auto index = span ? placeIn(*span, spare) : std::nullopt;
            if (!index) continue;
            const auto same = spare.find(lengthAndSumOf(*span, span->blocks[*index]));
            reply.wanted.push_back({same->second.back(), offset, *index, span->blocks[*index].id});
            same->second.pop_back();
            if (same->second.empty()) spare.erase(same);
        }
        for (const auto& [kind, blocks] : spare)
            for (const OfferedBlock& block : blocks)
                if (used.contains(kind)) reply.later.push_back(block.id);
    }

private:
    using Spare = std::map<LengthAndSum, std::vector<OfferedBlock>>;

    bool gone(const BlockRef& block) const {
        return block.service.value == 0 || block.bad || r_.disks->standing(block.service) == Standing::kLost;
    }
    bool readable(const BlockRef& block) const { return !gone(block) && !silent_.contains(block.service); }
    int margin(const SpanRecord& span) const {
        const auto left = std::ranges::count_if(span.blocks, [&](const BlockRef& block) { return readable(block); });
        return static_cast<int>(left) - span.geometry.data;
    }

    // The block of the span that one of `spare` should replace. A span that cannot be read accepts a second block in a failure
    // domain, but never on one disk.
    std::optional<u8> placeIn(const SpanRecord& span, const Spare& spare) const {
        const u32 domain = r_.disks->domain(service_);
        std::optional<u8> best;
        for (std::size_t i = 0; i < span.blocks.size(); i++) {
            const BlockRef& block = span.blocks[i];
            if (block.service == service_ && !block.bad) return std::nullopt;
            if (readable(block)) {
                if (r_.disks->domain(block.service) == domain && margin(span) >= 0) return std::nullopt;
            } else if (spare.contains(lengthAndSumOf(span, block))) {
                // In a file that repeats itself, parity fits fewer places than data, so it is placed first.
                const bool rarer = best && block.sum != span.blocks[*best].sum && *best < span.geometry.data;
                if (!best || rarer || (gone(block) && !gone(span.blocks[*best]))) best = static_cast<u8>(i);
            }
        }
        return best;
    }

    const Reading& r_;
    const BlockServiceId service_;
    std::set<BlockServiceId> silent_;
};

// False: the span has changed since the match. Adds the blocks that must be erased later to `replaced`.
bool adoptOne(Context& ctx, BlockServiceId service, const Adoption& one, SpanRowsOf& rows, std::vector<BlockRef>& replaced) {
    const BlockId& id = one.block.id;
    const auto span = SpanRows::get(ctx.rows, {id.content, one.offset});
    if (!span || one.index >= span->blocks.size() || span->blocks[one.index].id != one.old_id) return false;
    if (lengthAndSumOf(*span, span->blocks[one.index]) != LengthAndSum{one.block.length, one.block.sum}) return false;
    if (std::ranges::any_of(span->blocks, [&](const BlockRef& b) { return b.service == service && !b.bad; })) return false;
    std::vector<BlockRef> blocks = span->blocks;
    for (std::size_t i = 0; i < blocks.size(); i++) {
        // Another block of the span has moved away from this disk. Its place stays empty until its new disk offers it.
        if (i != one.index && blocks[i].service != service) continue;
        // A block that is not bad is on a disk that is away. That disk offers or sweeps it when it first joins the restored
        // cluster. If it has done so already, the block keeps its space until the disk asks about all its blocks again.
        if (blocks[i].bad) replaced.push_back(blocks[i]);
        blocks[i] = {{}, {}, blocks[i].sum, false};
    }
    blocks[one.index] = {id, service, one.block.sum, false};
    rows.setBlocks(*span, blocks);
    // The server that wrote the block must not abandon it now.
    if (Reservations::has(ctx.rows, {id.reservation}))
        (void)reservations::useTheRest(ctx, id.reservation, id.content, {blocks[one.index]});
    return true;
}

} // namespace

// The leader knows the disks. Spans that have lost most are served first.
template <>
Result<OfferBlocks::Reply> read(const Reading& r, const OfferBlocks& op) {
    if (op.blocks.size() > kMostOffered) return tooManyOffered();
    std::map<ContentId, std::vector<OfferedBlock>> by_content;
    for (const OfferedBlock& block : op.blocks) {
        TRY_OK(checkIsHere(r.config, block.id.content));
        by_content[block.id.content].push_back(block);
    }
    OfferBlocks::Reply reply;
    if (!Raised::has(r.rows, {})) return reply; // this shard has never forgotten a move
    if (!r.disks || r.disks->standing(op.service) == Standing::kLost || r.disks->domain(op.service) == 0) {
        for (const OfferedBlock& block : op.blocks) reply.later.push_back(block.id); // the shard's map may be old
        return reply;
    }
    const Matcher matcher(r, op);
    for (const auto& [content, offered] : by_content) matcher.match(content, offered, reply);
    return reply;
}

template <>
Result<AdoptBlocks::Reply> apply(Context& ctx, const AdoptBlocks& op) {
    if (!ctx.server) return Error(Code::Denied, "only servers may say which blocks a disk has");
    if (op.service.value == 0) return Error(Code::Invalid, "no service is named");
    if (op.adoptions.size() > kMostOffered) return tooManyOffered();
    std::map<ContentId, std::vector<Adoption>> by_content;
    for (const Adoption& one : op.adoptions) {
        TRY_OK(checkIsHere(ctx.config, one.block.id.content));
        by_content[one.block.id.content].push_back(one);
    }
    AdoptBlocks::Reply reply;
    for (const auto& [content, adoptions] : by_content) {
        std::set<BlockId> unknown;
        for (const Adoption& one : adoptions) unknown.insert(one.block.id);
        dropKnown(ctx.rows, op.service, content, unknown);
        SpanRowsOf rows(ctx, content);
        std::vector<BlockRef> replaced;
        for (const Adoption& one : adoptions)
            if (unknown.erase(one.block.id) > 0 && adoptOne(ctx, op.service, one, rows, replaced))
                reply.adopted.push_back(one.block.id);
        rows.finish();
        deferErasure(ctx, content, replaced, 0); // nearly all of them were erased long ago, so they will free no space
    }
    return reply;
}

} // namespace skua::shard
