#include "client/admin/check/scrub.h"

#include "client/admin/disks.h"
#include "core/data/fingerprint.h"

namespace skua::admin {

namespace {

constexpr u64 kAnswerLimit = 60 * kSecond; // a disk may need many seconds for a sector that it cannot read

// The shards have them written again.
Task<Result<>> report(Client& client, BlockServiceId disk, std::vector<BlockId> blocks) {
    std::map<ShardId, shard::ReportBad> reports;
    for (const BlockId& id : blocks) reports[id.content.shard()].blocks.push_back(id);
    for (auto& [shard, bad] : reports) {
        bad.service = disk;
        CO_TRY_OK(co_await client.metadata.caller.mutate(groupOf(shard), bad));
    }
    co_return Ok{};
}

Task<Result<>> readAll(Client& client, net::Pool& pool, Scrubbed& s, const std::function<void(u64, u64)>& progress) {
    blocks::VerifyBlocks ask;
    ask.service = s.disk.row.id;
    for (bool end = false; !end;) {
        const auto part = co_await askServer(pool, s.address, ask, kAnswerLimit);
        if (part.code() == Code::Invalid)
            co_return Error(Code::NotSupported, "its server runs an earlier release, which cannot do this");
        CO_TRY_OK(part);
        ask.after = part->last;
        end = part->end;
        s.blocks += part->blocks;
        s.bytes += part->bytes;
        s.damaged.insert(part->bad.begin(), part->bad.end());
        progress(part->blocks, part->bytes);
        CO_TRY_OK(co_await report(client, s.disk.row.id, part->bad));
    }
    co_return Ok{};
}

// The disk's server checks the parity that nobody has checked yet.
Task<Result<>> checkParity(net::Pool& pool, Scrubbed& s, ContentId content, const std::vector<SpanRecord>& spans) {
    for (const SpanRecord& span : spans) {
        if (span.repeats || parityIsKnownRight(span) || std::ranges::count(span.blocks, s.disk.row.id, &BlockRef::service) == 0)
            continue;
        const blocks::CheckParity ask{s.disk.row.id, content, span};
        const auto checked = co_await askServer(pool, s.address, ask, kAnswerLimit, blocks::CheckParity::kSince);
        if (checked) s.wrong_parity += checked->wrong;
        else if (checked.code() == Code::Unavailable || checked.code() == Code::NotSupported) s.unchecked++;
        else if (checked.code() != Code::NotFound) co_return checked.error();
    }
    co_return Ok{};
}

// Blocks that files have on this disk, and that are not there.
Task<Result<>> findMissingOf(Client& client, net::Pool& pool, Scrubbed& s, ContentId content) {
    shard::Spans ask;
    ask.content = content;
    ask.limit = 64;
    for (bool more = true; more;) {
        const auto spans = co_await client.metadata.caller.query(groupOf(content.shard()), ask);
        if (spans.code() == Code::Stale) break; // it is gone by now
        CO_TRY_OK(spans);
        more = spans->more && !spans->spans.empty();
        blocks::HaveBlocks have;
        have.service = s.disk.row.id;
        for (const SpanRecord& span : spans->spans) {
            ask.from = span.end();
            if (span.repeats) continue;
            for (const BlockRef& block : span.blocks)
                if (block.service == have.service && !block.bad) have.blocks.push_back(block.id);
        }
        CO_TRY_OK(co_await checkParity(pool, s, content, spans->spans));
        if (have.blocks.empty()) continue;
        CO_TRY(const auto there, co_await askServer(pool, s.address, have, kAnswerLimit));
        std::vector<BlockId> missing;
        for (std::size_t i = 0; i < std::min(there.have.size(), have.blocks.size()); i++)
            if (!there.have[i] && !s.damaged.contains(have.blocks[i])) missing.push_back(have.blocks[i]);
        s.missing += missing.size();
        CO_TRY_OK(co_await report(client, have.service, std::move(missing)));
    }
    co_return Ok{};
}

Task<Result<>> findMissing(Client& client, net::Pool& pool, Scrubbed& s) {
    for (u16 i = 0; i < client.cluster.shards(); i++) {
        const GroupId shard = groupOf(ShardId{i});
        shard::ServiceContents ask;
        ask.service = s.disk.row.id;
        ask.limit = 256;
        for (bool end = false; !end;) {
            CO_TRY(const auto found, co_await client.metadata.caller.query(shard, ask));
            end = found.end;
            for (const ContentId content : found.contents) {
                ask.after = content;
                CO_TRY_OK(co_await findMissingOf(client, pool, s, content));
            }
        }
    }
    co_return Ok{};
}

} // namespace

Task<Result<std::vector<Scrubbed>>> disksToScrub(Client& client, std::string text) {
    CO_TRY(const auto disks, co_await findDisks(client, text));
    std::vector<Scrubbed> all;
    for (const NamedDisk& disk : disks) {
        const client::Service* known = client.cluster.service(disk.row.id);
        const bool replaced = disks.size() > 1 && disk.row.state == registry::DiskState::kDead;
        if (replaced && (!all.empty() || &disk != &disks.back())) continue;
        if (!known || !known->up) co_return Error(Code::Unavailable, disk.text + " does not answer");
        all.push_back({disk, known->address, known->used});
    }
    co_return all;
}

Task<Result<>> scrub(Client& client, net::Pool& pool, Scrubbed& s, const std::function<void(u64, u64)>& progress) {
    Result<> done = co_await readAll(client, pool, s, progress);
    if (done) done = co_await findMissing(client, pool, s);
    if (!done) co_return Error(done.code(), s.disk.text + ": " + client::told(done.error()));
    co_return Ok{};
}

} // namespace skua::admin
