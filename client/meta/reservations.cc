#include "client/meta/reservations.h"

#include <algorithm>
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr u32 kRange = 1000;
} // namespace

Reservations::OfShard::OfShard(Reservations& owner, ShardId shard)
    : session(owner.clock_, owner.stop_,
              {.renew_ns = owner.life_ / 4,
               .needed = [this] { return !all.empty(); },
               .renew = [&owner, shard] { return owner.keep(shard); }}) {}

void Reservations::setLife(u64 seconds) {
    if (seconds == 0 || seconds >= kHour / kSecond) return;
    seconds_ = static_cast<u32>(std::max<u64>(seconds, shard::kShortestReservation));
    life_ = seconds_ * kSecond;
}

void Reservations::stop() {
    stop_.set();
    fetched_.pulse();
}

std::optional<NewId> Reservations::tryTake(ShardId shard) {
    OfShard& s = at(shard);
    if (!s.current || s.current->next == s.current->end || !fresh(*s.current)) s.current = std::exchange(s.next, nullptr);
    if (s.current && !fresh(*s.current)) s.current.reset();
    const bool low = !s.current || s.current->end - s.current->next <= kRange / 2;
    if (low && !s.next && !s.asking && !stop_.isSet()) {
        s.asking = true;
        tasks_.spawn(fetch(shard));
    }
    if (!s.current) return std::nullopt;
    return NewId{s.current, s.current->next++, std::make_shared<Written>()};
}

Task<Result<NewId>> Reservations::take(ShardId shard) {
    for (int round = 0; round < 64; round++) {
        if (auto id = tryTake(shard)) co_return *id;
        if (stop_.isSet()) break;
        while (at(shard).asking) {
            auto waiting = fetched_.wait();
            (void)co_await waiting;
        }
        OfShard& s = at(shard);
        if (!s.next && !s.current && s.last.code != Code::Ok) co_return s.last;
    }
    co_return Error(Code::Unavailable, "shard " + std::to_string(shard.value) + " could not reserve ids for new files");
}

Task<> Reservations::fetch(ShardId shard) {
    shard::ReserveIds request;
    request.count = kRange;
    request.seconds = seconds_;
    const Monotonic asked = clock_.now();
    auto reply = co_await caller_.mutate(groupOf(shard), request);
    if (reply.code() == Code::NotSupported && seconds_ != 0) { // the cluster has an earlier level: it lives for an hour
        request.seconds = 0;
        reply = co_await caller_.mutate(groupOf(shard), request);
    }
    if (reply && reply->count == 0) reply = Error(Code::Unavailable, "a shard reserved no ids");
    const auto made = std::make_shared<Reservation>();
    if (reply) {
        *made = {
            .shard = shard, .id = reply->reservation, .next = reply->first, .end = reply->first + reply->count, .kept = asked};
        made->first = reply->first;
        made->level = reply->level;
    }
    if (reply && wantsKeys_) {
        const auto keyed = co_await fetchKeys(made);
        if (!keyed) reply = keyed.error();
    }
    OfShard& s = at(shard);
    s.asking = false;
    s.last = reply ? Error() : reply.error();
    if (reply) {
        s.all[made->id] = s.next = made;
        s.session.keep(tasks_);
    }
    fetched_.pulse();
}

Task<Result<>> Reservations::fetchKeys(std::shared_ptr<Reservation> reservation) {
    const shard::GetWriteKey request{reservation->id};
    CO_TRY(reservation->keys, co_await caller_.query(groupOf(reservation->shard), request));
    co_return Ok{};
}

void Reservations::drop(ShardId shard, ReservationId id) {
    OfShard& s = at(shard);
    if (s.current && s.current->id == id) s.current.reset();
    if (s.next && s.next->id == id) s.next.reset();
    if (const auto known = find(shard, id)) known->gone = true;
}

std::shared_ptr<Reservation> Reservations::find(ShardId shard, ReservationId id) const {
    const auto of = shards_.find(shard);
    return of != shards_.end() && of->second.all.contains(id) ? of->second.all.at(id).lock() : nullptr;
}

std::shared_ptr<Reservation> Reservations::find(ContentId content) const {
    const auto of = shards_.find(content.shard());
    if (of == shards_.end()) return nullptr;
    for (const auto& [_, weak] : of->second.all)
        if (auto one = weak.lock(); one && one->first <= content.counter() && content.counter() < one->end) return one;
    return nullptr;
}

bool Reservations::lives(ShardId shard, ReservationId id) const {
    const auto known = find(shard, id);
    return known && !known->gone && fresh(*known);
}

// Extends every reservation that somebody besides this object holds an id of.
Task<> Reservations::keep(ShardId shard) {
    OfShard& s = at(shard);
    std::erase_if(s.all, [](const auto& one) { return one.second.expired(); });
    std::vector<std::shared_ptr<Reservation>> used;
    shard::KeepReservation request;
    for (const auto& one : s.all) {
        const auto r = one.second.lock();
        if (r.use_count() == 1 + (s.current == r) + (s.next == r)) continue;
        used.push_back(r);
        request.reservations.push_back(r->id);
    }
    if (used.empty()) co_return;
    const Monotonic asked = clock_.now();
    auto reply = co_await caller_.mutate(groupOf(shard), request);
    if (!reply) co_return;
    for (auto& r : used) r->kept = asked;
    for (ReservationId gone : reply->gone) {
        log::warn("reservation is gone shard={} reservation={}", shard.value, gone.value);
        drop(shard, gone);
    }
}

} // namespace skua::client
