#include "client/claims.h"

#include <utility>
#include "client/client.h"
#include "client/space.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {
constexpr u64 kAskForClaims = kSecond, kWaitForClaims = 200 * kMillisecond;
constexpr u64 kReportedWithin = 4 * kSecond; // from a write until the free space that a client sees shows it
constexpr u64 kWritesTogether = 250 * kMillisecond;
} // namespace

Task<u64> Claims::total() {
    const shard::GetClaims ask{client_.options.client};
    const auto reply = co_await client_.metadata.caller().query(groupOf(kRoot.shard()), ask);
    if (reply) others_ = reply->bytes;
    askAgain_ = {client_.clock.now().value + kAskForClaims};
    co_return own_ + others_;
}

Task<> Claims::askOthers() {
    (void)co_await total();
    asking_ = false;
    heard_.pulse();
    co_return Ok{};
}

// Writers do not depend on the shard that keeps the claims.
Task<> Claims::freshenOthers() {
    if (client_.clock.now() < askAgain_ || std::exchange(asking_, true)) co_return Ok{};
    client_.services.background().spawn(askOthers());
    if (!asking_) co_return Ok{};
    auto waiting = heard_.wait(client_.clock, kWaitForClaims);
    (void)co_await waiting;
    co_return Ok{};
}

u64 Claims::writtenLately() {
    while (!written_.empty() && written_.front().first.value + kReportedWithin < client_.clock.now().value) written_.pop_front();
    u64 sum = 0;
    for (const auto& [_, bytes] : written_) sum += bytes;
    return sum;
}

void Claims::wrote(u64 bytes) {
    const Monotonic now = client_.clock.now();
    if (written_.empty() || written_.back().first.value + kWritesTogether < now.value) {
        (void)writtenLately();
        written_.emplace_back(now, 0);
    }
    written_.back().second += bytes;
}

u64 Claims::freeOnDisks() {
    const u64 edition = client_.cluster.edition();
    if (std::exchange(freeEdition_, edition) != edition) free_ = spaceOnDisks(client_.cluster).free_logical;
    return free_;
}

// Blocks are padded, and the last span needs room for a full one while it is written.
u64 Claims::needed(u64 bytes) const {
    const u64 claimed = own_ + others_;
    return claimed + claimed / 32 + geometry::maxSpan(client_.cluster.defaultPolicy()) + bytes;
}

Task<Result<>> Claims::waitForRoom(u64 bytes) {
    const Monotonic until{client_.clock.now().value + 2 * kReportedWithin};
    for (;;) {
        co_await client_.services.freshenRoom(0);
        if (needed(bytes) > freeOnDisks())
            co_return Error(Code::NoSpace, "the disks are full, or fallocate has reserved the rest for other files");
        if (needed(bytes) + writtenLately() <= free_ || client_.clock.now() >= until) co_return Ok{};
        Sleep nap(client_.clock, kWritesTogether);
        co_await nap;
    }
}

Task<Result<>> Claims::admit(u64 bytes) {
    co_await freshenOthers();
    if (own_ + others_ > 0) {
        auto room = co_await waitForRoom(bytes);
        // If too many disks are away, the writer waits for them or names them.
        if (!room && spaceOnDisks(client_.cluster).capacity_logical > 0) co_return room;
    }
    wrote(bytes);
    co_return Ok{};
}

Task<bool> Claims::takeSpare(u64 bytes) {
    co_await freshenOthers();
    co_await client_.services.freshenRoom(0);
    if (needed(bytes) + writtenLately() > freeOnDisks()) co_return false;
    wrote(bytes);
    co_return true;
}

Task<Result<>> Claims::tell(u64 bytes, u64 free) {
    const shard::ClaimSpace request{bytes, free};
    const auto reply = co_await client_.metadata.caller().mutate(groupOf(kRoot.shard()), request);
    if (!reply && reply.code() != Code::NotSupported) co_return reply.error();
    told_ = bytes;
    renewAt_ = {client_.clock.now().value + shard::kClaimLives / 3};
    co_return Ok{};
}

Task<Result<>> Claims::claim(u64 bytes) {
    auto turn = telling_.acquire();
    co_await turn;
    co_await freshenOthers();
    auto granted = co_await waitForRoom(bytes + bytes / 32);
    if (granted) granted = co_await tell(own_ + bytes, free_);
    if (granted) own_ += bytes;
    telling_.release();
    co_return granted;
}

Task<> Claims::renew() {
    auto turn = telling_.acquire();
    co_await turn;
    const bool due = own_ != told_ || client_.clock.now() >= renewAt_;
    if (due) (void)co_await tell(own_, ~0ull);
    telling_.release();
    co_return Ok{};
}

} // namespace skua::client
