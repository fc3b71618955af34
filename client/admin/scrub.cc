// admin scrub --now: reads a whole disk at once. Servers do the same slowly all the time (blocks/work/scrub.cc).
#include <fmt/format.h>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include "blocks/messages.h"
#include "client/cli/admin/admin.h"
#include "client/cli/all.h"
#include "client/cli/progress.h"
#include "core/net/group_caller.h"
#include "core/net/pool.h"

namespace skua::cli {

namespace {

constexpr u64 kAnswerLimit = 60 * kSecond; // a disk may need many seconds for a sector that it cannot read

struct Scrubbed { // of one disk
    NamedDisk disk;
    net::Address address;
    u64 blocks = 0, bytes = 0, missing = 0;
    std::set<BlockId> damaged;
};

template <class R>
Task<Result<typename R::Reply>> askDisk(net::Pool& pool, net::Address to, R request) {
    net::Message message;
    message.kind = net::Kind::kBlocks;
    message.body = net::encodeRequest(request);
    CO_TRY(net::Message answer, co_await pool.call(std::move(to), std::move(message), kAnswerLimit));
    typename R::Reply reply;
    if (!wire::decode(answer.body, reply)) co_return Error(Code::Invalid, "the answer does not decode");
    co_return reply;
}

// The shards have them written again.
Task<Result<>> report(Client& client, BlockServiceId disk, std::vector<BlockId> blocks) {
    std::map<ShardId, std::vector<BlockId>> by_shard;
    for (const BlockId& id : blocks) by_shard[id.content.shard()].push_back(id);
    for (auto& [shard, some] : by_shard) {
        const GroupId group = groupOf(shard);
        shard::ReportBad bad;
        bad.service = disk;
        bad.blocks = std::move(some);
        CO_TRY_OK(co_await client.metadata.caller().mutate(group, std::move(bad)));
    }
    co_return Ok{};
}

Task<Result<>> readAll(Client& client, net::Pool& pool, Scrubbed& s, Progress& progress) {
    blocks::VerifyBlocks ask;
    ask.service = s.disk.row.id;
    for (bool end = false; !end;) {
        const auto part = co_await askDisk(pool, s.address, ask);
        if (part.code() == Code::Invalid)
            co_return Error(Code::NotSupported, "its server runs an earlier release, which cannot do this");
        CO_TRY_OK(part);
        ask.after = part->last;
        end = part->end;
        s.blocks += part->blocks;
        s.bytes += part->bytes;
        s.damaged.insert(part->bad.begin(), part->bad.end());
        progress.files += part->blocks;
        progress.bytes += part->bytes;
        CO_TRY_OK(co_await report(client, s.disk.row.id, part->bad));
    }
    co_return Ok{};
}

// Blocks that files have on this disk, and that are not there.
Task<Result<>> findMissingOf(Client& client, net::Pool& pool, Scrubbed& s, ContentId content) {
    shard::Spans ask;
    ask.content = content;
    ask.limit = 64;
    for (bool more = true; more;) {
        const auto spans = co_await client.metadata.caller().query(groupOf(content.shard()), ask);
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
        if (have.blocks.empty()) continue;
        CO_TRY(const auto there, co_await askDisk(pool, s.address, have));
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
            CO_TRY(const auto found, co_await client.metadata.caller().query(shard, ask));
            end = found.end;
            for (const ContentId content : found.contents) {
                ask.after = content;
                CO_TRY_OK(co_await findMissingOf(client, pool, s, content));
            }
        }
    }
    co_return Ok{};
}

Task<Result<>> scrub(Client& client, net::Pool& pool, std::string text, std::vector<Scrubbed>& all) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const registry::ClusterMap& map = client.cluster.map();
    CO_TRY(const auto disks, disksNamed(map, text));
    Progress progress(client.clock);
    progress.counted = "blocks";
    for (const NamedDisk& disk : disks) {
        const client::Service* known = client.cluster.service(disk.row.id);
        const bool replaced = disks.size() > 1 && disk.row.state == registry::DiskState::kDead;
        if (replaced && (!all.empty() || &disk != &disks.back())) continue;
        if (!known || !known->up) co_return Error(Code::Unavailable, disk.text + " does not answer");
        progress.bytes_total += known->used;
        all.push_back({.disk = disk, .address = known->address, .damaged = {}});
    }
    progress.start();
    Result<> done = Ok{};
    for (Scrubbed& s : all) {
        done = co_await readAll(client, pool, s, progress);
        if (done) done = co_await findMissing(client, pool, s);
        if (done) continue;
        done = Error(done.code(), s.disk.text + ": " + told(done.error()));
        break;
    }
    co_await progress.stop();
    co_return done;
}

int show(const std::vector<Scrubbed>& all, bool as_json) {
    bool fine = true;
    nlohmann::json json = nlohmann::json::array();
    for (const Scrubbed& s : all) {
        fine = fine && s.damaged.size() + s.missing == 0;
        if (as_json) {
            json.push_back({{"disk", s.disk.row.id.value},
                            {"blocks", s.blocks},
                            {"bytes", s.bytes},
                            {"damaged", s.damaged.size()},
                            {"missing", s.missing}});
            continue;
        }
        std::string text = fmt::format("{}: {} blocks read, {}", s.disk.text, s.blocks, humanBytes(s.bytes));
        if (s.damaged.size() + s.missing == 0) text += "; all blocks are there, and whole\n";
        else text += fmt::format("; {} damaged, {} missing\n", s.damaged.size(), s.missing);
        print(text);
    }
    if (as_json) print(json);
    else if (!fine) print("The cluster writes these blocks again from the others of their files; `skua status` shows it.\n");
    return fine ? kFine : kFailed;
}

} // namespace

void addAdminScrub(Commands& all) {
    struct Options {
        std::string disk;
        bool now = false, json = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("admin scrub", "Reads all blocks of a disk and verifies them", "skua admin scrub --now 3", [&all, o] {
        if (!o->now) return usage("servers read all their blocks in the background; --now reads those of one disk at once");
        std::vector<Scrubbed> found;
        const int code = withProcess(all.settings, [&](client::Process& process) {
            return withClusterKey(process, [&](Client& client, net::Pool& pool) { return scrub(client, pool, o->disk, found); });
        });
        return code == kFine ? show(found, o->json) : code;
    });
    f.positional("DISK", o->disk, "Its number, as in `skua admin servers`; or a server: all its disks");
    f.flag("--now", o->now, "Read it at once, as fast as the disk allows");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
