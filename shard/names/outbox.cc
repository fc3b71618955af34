#include "shard/names/outbox.h"
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "shard/names/expiry.h"

namespace skua::shard::outbox {

void send(Context& ctx, ShardId to, const OutboxMessage& message, bool answer_waits) {
    SIM_CHECK(to != ctx.config.shard);
    OutboxHead head = OutboxHeads::get(ctx.rows, {to}).value_or(OutboxHead{});
    const OutboxKey key{to, ++head.last};
    OutboxHeads::put(ctx.rows, {to}, head);
    OutboxRow row;
    row.message = message;
    Outbox::put(ctx.rows, key, row);
    ctx.sent.push_back(to);
    if (answer_waits) ctx.waits_for = key;
}

void answerWhenTaken(Context& ctx, const OutboxKey& key, std::string reply) {
    auto row = Outbox::get(ctx.rows, key);
    if (!row) return;
    row->client = ctx.client;
    row->request = ctx.request;
    row->reply.value = std::move(reply);
    row->late =
        expiry::file(ctx, Due::at(Age{ctx.now.age.value + kAnswerAtMost}), ExpiryKind::kLateAnswer, key.to.value, key.number);
    Outbox::put(ctx.rows, key, *row);
}

void taken(Context& ctx, ShardId to, u64 number) {
    const auto is_taken = [&](const OutboxKey& key) { return key.number <= number; };
    for (auto& [key, row] : collectRowsWhile<Outbox>(ctx.rows, ShardKey{to}, is_taken)) {
        Outbox::erase(ctx.rows, key);
        if (row.client == ClientId{}) continue;
        expiry::unfile(ctx, row.late, ExpiryKind::kLateAnswer, key.to.value, key.number);
        ctx.late.push_back({row.client, row.request, {{}, std::move(row.reply.value)}});
    }
}

void answerLate(Context& ctx, const OutboxKey& at) {
    auto row = Outbox::get(ctx.rows, at);
    if (!row || row->client == ClientId{}) return;
    PROBE("a client hears of its change before another shard has counted");
    ctx.late.push_back({row->client, row->request, {{}, std::move(row->reply.value)}});
    row->client = ClientId{};
    row->request = RequestId{};
    row->reply.value.clear();
    Outbox::put(ctx.rows, at, *row);
}

} // namespace skua::shard::outbox
