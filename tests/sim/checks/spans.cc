#include "tests/sim/checks/spans.h"

#include <algorithm>
#include "core/net/security/rights.h"
#include "raft/rows/replica_rows.h"
#include "registry/schema.h"
#include "shard/schema.h"
#include "tests/sim/machines/cluster.h"

namespace skua::sim {

namespace {

std::string show(const BlockId& id) {
    return fmt::format("block {}/{} of content {:x}", id.reservation.value, id.n, id.content.value);
}

} // namespace

bool Spans::good(const BlockRef& block) const {
    return block.service.value != 0 && std::ranges::any_of(cluster_.services, [&](const auto& m) {
               return m->service == block.service && m->has(block.id, block.sum);
           });
}

void Spans::applied(GroupId group, const raft::Command& command, const raft::Outcome& outcome, const store::Batch& writes) {
    if (kindOf(group) == GroupKind::kCoordinator) return;
    if (outcome.answer && outcome.answer->error.code != Code::Ok && !outcome.keep) return;
    const bool of_shard = kindOf(group) == GroupKind::kShard;
    const bool changes = of_shard && net::isOneOf<shard::ReplaceBlock, shard::ReportBad>(command.body);
    shard::Request request;
    if (changes && shard::decodeRequest(command.body, request))
        if (const auto* replace = std::get_if<shard::ReplaceBlock>(&request)) replaces(*replace);
    const std::string spans = raft::prefixOf(group) + shard::SpanRows::kTable;
    for (const auto& [key, value, fresh] : writes) {
        SpanRecord span;
        if (of_shard && !changes && value && key.starts_with(spans) && wire::decodeRow(*value, span)) comes(span);
    }
    (void)rows_.write(writes);
    (void)rows_.flush();
}

void Spans::comes(const SpanRecord& span) {
    const auto any = std::ranges::find_if(span.blocks, [](const BlockRef& b) { return b.service.value != 0; });
    if (any == span.blocks.end()) return;
    const Place place{any->id.content, span.origin()};
    if (std::ranges::count_if(span.blocks, [&](const BlockRef& b) { return good(b); }) >= span.geometry.data) late_.erase(place);
    else if (late_.insert(place).second) cluster_.world.count("a span comes whose disks were lost before");
}

void Spans::replaces(const shard::ReplaceBlock& op) const {
    const store::Prefixed rows(rows_, raft::prefixOf(groupOf(op.content.shard())));
    const auto span = shard::SpanRows::get(rows, {op.content, op.offset});
    if (!span || op.index >= span->blocks.size()) return cluster_.world.fail("a repair replaces a block of no span");
    const BlockRef& old = span->blocks[op.index];
    if (old.id != op.old_id)
        cluster_.world.fail(fmt::format("a repair replaces {} on disk {}, and was to replace {}", show(old.id), old.service.value,
                                        show(op.old_id)));
    // It may have been lost since there was a receipt for it.
    const bool lost = std::ranges::none_of(
        cluster_.services, [&](const auto& m) { return m->service == op.block.service && !m->damaged.contains(op.block.id); });
    if (good(old) && !good(op.block) && !lost)
        cluster_.world.fail(fmt::format("a repair replaces {}, which is good, and the new one is not there", show(old.id)));
    cluster_.world.count("blocks repaired");
}

void Spans::erases(const BlockModel& by, const BlockId& id) const {
    const store::Prefixed rows(rows_, raft::prefixOf(groupOf(id.content.shard())));
    shard::SpanRows::scan(rows, shard::ContentPrefix{id.content}, [&](const shard::SpanKey& key, const SpanRecord& span) {
        for (const BlockRef& b : span.blocks)
            if (b.service == by.service && b.id == id && good(b))
                cluster_.world.fail(
                    fmt::format("{} erases {}, which is good, and which the span at {} has", by.name, show(id), key.offset));
        return true;
    });
}

std::string Spans::trouble(const SpanRecord& span) const {
    std::set<std::string> domains, all;
    for (const auto& m : cluster_.services) all.insert(m->domain);
    std::size_t index = 0;
    for (const BlockRef& b : span.blocks) {
        const std::string which = fmt::format("block {} of the span at {}", index++, span.offset);
        if (b.service.value == 0) return which + " was left out";
        const std::string named = fmt::format("{} ({}, disk {})", which, show(b.id), b.service.value);
        if (late_.contains({b.id.content, span.origin()})) return {};
        if (b.bad) return named + " is bad";
        if (!good(b)) return named + " is not there";
        if (state(b.service) != registry::DiskState::kUp) return named + " is on a disk that is not up";
        for (const auto& m : cluster_.services)
            if (m->service == b.service) domains.insert(m->domain);
    }
    if (domains.size() < std::min(span.blocks.size(), all.size()))
        return fmt::format("the span at {} has two blocks in one failure domain, and another one has none: {}", span.offset,
                           show(span.blocks[0].id));
    return {};
}

std::string Spans::trouble() const {
    std::string found;
    for (u16 s = 0; s < cluster_.config.shards && found.empty(); s++)
        shard::SpanRows::scan(store::Prefixed(rows_, raft::prefixOf(groupOf(ShardId{s}))), shard::SpanRows::All{},
                              [&](const shard::SpanKey&, const SpanRecord& span) {
                                  found = trouble(span);
                                  return found.empty();
                              });
    return found;
}

std::set<BlockId> Spans::on(ShardId shard, BlockServiceId disk) const {
    std::set<BlockId> there;
    shard::SpanRows::scan(store::Prefixed(rows_, raft::prefixOf(groupOf(shard))), shard::SpanRows::All{},
                          [&](const shard::SpanKey&, const SpanRecord& span) {
                              for (const BlockRef& b : span.blocks)
                                  if (b.service == disk) there.insert(b.id);
                              return true;
                          });
    return there;
}

std::optional<registry::DiskState> Spans::state(BlockServiceId disk) const {
    const auto row = registry::Disks::get(store::Prefixed(rows_, raft::prefixOf(kRegistryGroup)), {disk});
    return row ? std::optional(row->disk.state) : std::nullopt;
}

} // namespace skua::sim
