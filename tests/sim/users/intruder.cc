#include "tests/sim/users/intruder.h"

#include "core/wire/print.h"

namespace skua::sim {

Intruder::Intruder(Cluster& cluster, InodeId volume, const std::vector<std::unique_ptr<Arena>>& arenas, u32 level)
    : cluster_(cluster), volume_(volume), arenas_(arenas), any_(cluster.world.seed() ^ 0x696e747275646572, level) {
    const u32 node = ++cluster.nodes;
    constexpr u8 kRights = net::kAllRights - static_cast<u8>(net::Right::kQuota);
    cluster.limits[node] = std::make_shared<const net::Limits>(net::Limits{"intruder", volume, kRights, std::nullopt});
    life_ = std::make_shared<ClientLife>(cluster, node, net::CallerLimits{.total_ns = 5 * kSecond}, 0);
    life_->self = life_;
    life_->tasks.spawn(work(life_));
}

void Intruder::end() {
    if (const auto life = std::exchange(life_, nullptr)) life->die();
}

void Intruder::lookAround() {
    const Arena& arena = *arenas_[any_.random().below(arenas_.size())];
    any_.names = arena.names;
    any_.inodes = {volume_};
    for (const auto* known : {&arena.dirs, &arena.files, &arena.links})
        any_.inodes.insert(any_.inodes.end(), known->begin(), known->end());
    any_.contents.clear();
    for (const InodeId file : arena.files) any_.contents.push_back(ContentId::make(file.counter(), file.shard()));
    any_.reservations = {ReservationId{1 + any_.random().below(8)}};
}

Task<> Intruder::tryOne(ClientLife& life) {
    lookAround();
    const bool to_coordinator = any_.random().oneIn(4);
    const std::vector<InodeId> known = any_.inodes;
    const GroupId group = to_coordinator ? kCoordinatorGroup : groupOf(known[any_.random().below(known.size())].shard());
    const std::string body = to_coordinator ? wire::encode(any_.draw<cdc::Request>()) : wire::encode(any_.draw<shard::Request>());
    const bool logged = to_coordinator ? !net::isOneOf<cdc::Pending, cdc::Check>(body) : body[0] >= shard::ReserveIds::kTag;
    const auto answer = co_await life.client.metadata.caller.run(group, body, logged, false, kLevel);
    cluster_.world.count("an intruder tries a request");
    for (const InodeId inode : known)
        if (answer && inode != volume_ && answer->contains(wire::encode(inode)))
            cluster_.world.fail(fmt::format("request {} tells the intruder of inode {:x}", int{body[0]}, inode.value));
}

Task<> Intruder::work(std::shared_ptr<ClientLife> life) {
    constexpr int kRequests = 400; // log segments are small here
    Result<> started = Code::Unavailable;
    while (!started && !life->dead) started = co_await life->client.start(10 * kMinute);
    for (int n = 0; n < kRequests && !life->dead; n++) {
        co_await tryOne(*life);
        auto pause = life->stop.wait(life->clock, cluster_.world.quiet ? kMinute : 1 + any_.random().below(100 * kMillisecond));
        (void)co_await pause;
    }
}

} // namespace skua::sim
