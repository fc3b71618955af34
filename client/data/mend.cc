#include "client/data/mend.h"

#include "client/data/reader.h"
#include "client/data/writer.h"
#include "core/base/log.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr u64 kStep = 1u << 20;
constexpr int kLooks = 5; // at the map, until it says what the shard knows
constexpr u64 kLookAgain = 200 * kMillisecond, kReceiptLimit = 2 * kSecond;

bool outdated(Client& client, const shard::SpanWithProofs& s) {
    u32 alive = 0;
    for (std::size_t i = 0; i < s.span.blocks.size() && i < s.proofs.size(); i++) {
        const BlockServiceId id = s.span.blocks[i].service;
        const Service* service = id.value != 0 ? client.cluster.service(id) : nullptr;
        if (id.value != 0 && (!service || service->state == registry::DiskState::kRemoved)) return true;
        if (service && s.proofs[i].incarnation < service->incarnation) return true;
        alive += service && service->state != registry::DiskState::kDead;
    }
    return alive < s.span.geometry.data && !s.span.geometry.hole();
}

// A receipt stops being valid when the cluster key that sealed it is retired. True: a disk has given another one. The spans of
// disks that gave none are added to `failed`.
Task<bool> renewReceipts(Client& client, std::vector<shard::SpanWithProofs>& spans, std::vector<std::size_t>& failed) {
    bool changed = false;
    for (std::size_t s = 0; s < spans.size(); s++) {
        const SpanRecord& span = spans[s].span;
        bool all = true;
        for (std::size_t i = 0; all && i < span.blocks.size() && i < spans[s].proofs.size(); i++) {
            const BlockRef block = span.blocks[i];
            if (block.service.value == 0) continue;
            blocks::FinishBlock again{block.service, block.id, geometry::blockLength(span.geometry, span.length), block.sum};
            again.fingerprint = span.checked;
            const auto answer = co_await client.services.ask(block.service, again, Buffer(), kReceiptLimit);
            shard::Proof& proof = spans[s].proofs[i];
            all = answer && answer->reply.receipt.incarnation == proof.incarnation;
            if (all && std::exchange(proof.mac, answer->reply.receipt.mac) != answer->reply.receipt.mac) changed = true;
        }
        if (!all) failed.push_back(s);
    }
    co_return changed;
}

// A shard knows the volume of a content without spans only by its file.
Task<Result<ReadKey>> keyOf(Client& client, ContentId content, InodeId edited) {
    const Generation none;
    const auto alone = co_await client.metadata.contents.spans(content, none, 0, 0); // no span: the key alone
    if (alone) co_return alone->read_key;
    if (alone.code() != Code::Stale || edited.none()) co_return alone.error();
    CO_TRY(const auto opened, co_await client.metadata.contents.open(edited));
    if (opened.attributes.content != content) co_return alone.error();
    co_return opened.read_key;
}

// Under which a span of that geometry and length is one span.
Policy policyOf(const SpanRecord& span) {
    const u64 stripe = static_cast<u64>(span.geometry.cell) * span.geometry.data;
    Policy policy;
    policy.scheme.push_back({~0ull, span.geometry.data, span.geometry.parity});
    policy.cell = span.geometry.cell;
    policy.span = static_cast<u32>((span.length + stripe - 1) / stripe * stripe);
    return policy;
}

} // namespace

Task<Result<shard::SpanWithProofs>> writtenAnew(Client& client, NewId id, ContentId to, OldSpan old) {
    const SpanRecord& span = old.span;
    shard::Open::Reply alone; // the span, as a file of its own
    alone.attributes.content = old.content;
    alone.attributes.size = span.end();
    alone.spans.push_back(span);
    alone.read_key = old.key;
    FileReader reader(client, std::move(alone));
    const Policy policy = policyOf(span);
    SpanWriter writer(client, id, to, policy, span.offset, span.length);
    while (writer.filled() < span.length) {
        const u64 step = std::min<u64>(kStep, span.length - writer.filled());
        CO_TRY(auto some, co_await reader.pieces(span.offset + writer.filled(), step));
        for (const Buffer& b : some) CHECK(writer.fill(b.span()) == b.size());
    }
    co_return co_await writer.finish();
}

Task<Result<>> mendSpans(Client& client, ReservationId reservation, ContentId content, InodeId edited,
                         std::vector<shard::SpanWithProofs>& spans) {
    NewId id;
    id.from = client.metadata.reservations.find(content.shard(), reservation);
    if (!id.from) co_return Error(Code::Expired, "the reservation of these blocks is gone");
    std::vector<std::size_t> which;
    for (int look = 0; which.empty() && look < kLooks; look++) {
        if (look > 0) co_await sleepFor(client.clock, kLookAgain);
        (void)co_await client.cluster.refresh();
        for (std::size_t i = 0; i < spans.size(); i++)
            if (outdated(client, spans[i])) which.push_back(i);
        if (look > 0 || !which.empty()) continue;
        const bool rotated = co_await renewReceipts(client, spans, which);
        if (!rotated) which.clear();
        else if (which.empty()) co_return Ok{};
    }
    if (which.empty()) co_return Error(Code::Stale, "a disk has appeared elsewhere, and the map does not say which");
    log::warn("written anew: disks have moved or are lost content={} spans={}", content.value, which.size());
    CO_TRY(const ReadKey key, co_await keyOf(client, content, edited));
    for (const std::size_t i : which) {
        OldSpan before{content, key, spans[i].span};
        auto anew = co_await writtenAnew(client, id, content, std::move(before));
        if (anew.code() == Code::Io || anew.code() == Code::Corrupt)
            co_return Error(Code::Stale, "disks were lost while the file was written; write it again: " + anew.error().detail);
        CO_TRY(spans[i], std::move(anew));
    }
    co_return Ok{};
}

} // namespace skua::client
