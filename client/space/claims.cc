#include "client/space/claims.h"

#include <algorithm>
#include <utility>
#include "client/client.h"

namespace skua::client {

namespace {
constexpr u64 kTellChangesEvery = kSecond, kAskForClaims = kSecond, kWaitForClaims = 200 * kMillisecond;
constexpr u64 kReportedWithin = 4 * kSecond; // from a write until the free space that a client sees shows it
constexpr u64 kWritesTogether = 250 * kMillisecond;
} // namespace

Claims::Claims(Client& client)
    : client_(client),
      session_(client.clock, stop_,
               {.trusted_ns = shard::kClaimLives / 3,
                .renew_ns = kTellChangesEvery,
                .needed = [this] { return active(); },
                .renew = [this] { return renew(); }}) {}

FullSpan Claims::common() const { return FullSpan(client_.cluster.defaultPolicy()); }

u64 Claims::own(const FullSpan& span) const {
    u64 sum = 0;
    for (const Amount& claim : own_) sum += inSameSpace(claim.bytes, claim.span, span);
    return sum;
}

u64 Claims::total(const FullSpan& span) const { return own(span) + inSameSpace(others_, common(), span); }

void Claims::release(u64 bytes, const FullSpan& span) {
    const auto claim = std::ranges::find(own_, span, &Amount::span);
    if (claim != own_.end() && (claim->bytes -= bytes) == 0) own_.erase(claim);
}

Task<Result<>> Claims::refresh() {
    const shard::GetClaims ask{client_.options.client};
    const auto reply = co_await client_.metadata.caller.query(groupOf(kRoot.shard()), ask);
    if (reply) others_ = reply->bytes;
    askAgain_ = {client_.clock.now().value + kAskForClaims};
    co_return Ok{};
}

// Writers do not depend on the shard that keeps the claims.
Task<> Claims::freshenOthers() {
    if (client_.clock.now() < askAgain_ || othersAsked_.underWay()) co_return;
    auto answer = othersAsked_.ask(client_.clock, client_.services.background(), kWaitForClaims, refresh());
    (void)co_await std::move(answer);
}

u64 Claims::writtenLately(const FullSpan& span) {
    while (!written_.empty() && written_.front().first.value + kReportedWithin < client_.clock.now().value) written_.pop_front();
    u64 sum = 0;
    for (const auto& [_, bytes] : written_) sum += bytes;
    return inSameSpace(sum, common(), span);
}

void Claims::wrote(u64 bytes, const FullSpan& span) {
    const Monotonic now = client_.clock.now();
    if (written_.empty() || written_.back().first.value + kWritesTogether < now.value) {
        (void)writtenLately(span);
        written_.emplace_back(now, 0);
    }
    written_.back().second += inSameSpace(bytes, span, common());
}

u64 Claims::freeOnDisks(const FullSpan& span) {
    const u64 edition = client_.cluster.edition();
    if (std::exchange(freeEdition_, edition) != edition || !free_ || free_->span != span)
        free_ = Amount{span, spaceOnDisks(client_.cluster, span).free_logical};
    return free_->bytes;
}

// Blocks are padded, and the last span needs room for a full one while it is written.
u64 Claims::needed(u64 bytes, const FullSpan& span) const {
    const u64 claimed = total(span);
    return claimed + claimed / 32 + span.length + bytes;
}

Task<Result<>> Claims::waitForRoom(u64 bytes, FullSpan span) {
    const Monotonic until{client_.clock.now().value + 2 * kReportedWithin};
    for (;;) {
        co_await client_.services.freshenRoom(0);
        const u64 wanted = needed(bytes, span), free = freeOnDisks(span);
        if (wanted > free)
            co_return Error(Code::NoSpace, "the disks are full, or fallocate has reserved the rest for other files");
        if (wanted + writtenLately(span) <= free || client_.clock.now() >= until) co_return Ok{};
        co_await sleepFor(client_.clock, kWritesTogether);
    }
}

Task<Result<>> Claims::admit(u64 bytes, FullSpan span) {
    co_await freshenOthers();
    if (!own_.empty() || others_ > 0) {
        auto room = co_await waitForRoom(bytes, span);
        // If too many disks are away, the writer waits for them or names them.
        if (!room && spaceOnDisks(client_.cluster, span).capacity_logical > 0) co_return room;
    }
    wrote(bytes, span);
    co_return Ok{};
}

Task<bool> Claims::takeSpare(u64 bytes, FullSpan span) {
    co_await freshenOthers();
    co_await client_.services.freshenRoom(0);
    if (needed(bytes, span) + writtenLately(span) > freeOnDisks(span)) co_return false;
    wrote(bytes, span);
    co_return true;
}

Task<Result<>> Claims::tell(u64 bytes, u64 free) {
    const shard::ClaimSpace request{bytes, free};
    const auto reply = co_await client_.metadata.caller.mutate(groupOf(kRoot.shard()), request);
    if (!reply && reply.code() != Code::NotSupported) co_return reply.error();
    told_ = bytes;
    session_.confirm(client_.clock.now()); // This only times the next renewal, so it may count from the answer.
    co_return Ok{};
}

Task<Result<>> Claims::claim(u64 bytes, FullSpan span) {
    auto turn = telling_.acquire();
    co_await turn;
    co_await freshenOthers();
    auto granted = co_await waitForRoom(bytes + bytes / 32, span);
    if (granted) {
        const u64 all = own(common()) + inSameSpace(bytes, span, common());
        const u64 free = inSameSpace(freeOnDisks(span), span, common());
        granted = co_await tell(all, free);
    }
    if (granted) {
        const auto claim = std::ranges::find(own_, span, &Amount::span);
        if (claim == own_.end()) own_.push_back({span, bytes});
        else claim->bytes += bytes;
        session_.keep(client_.services.background());
    }
    telling_.release();
    co_return granted;
}

Task<> Claims::renew() {
    auto turn = telling_.acquire();
    co_await turn;
    const u64 all = own(common());
    if (all != told_ || !session_.valid()) (void)co_await tell(all, ~0ull);
    telling_.release();
}

} // namespace skua::client
