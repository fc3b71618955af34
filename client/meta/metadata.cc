#include "client/meta/metadata.h"

#include "client/meta/in_parallel.h"

namespace skua::client {

Metadata::Metadata(Clock& clock, net::Transport& transport, Cluster& map, ClientId client, Random random,
                   net::CallerLimits limits)
    : clock_(clock),
      cluster(map),
      caller(clock, transport, cluster, client, random, limits),
      watches(clock, caller, [this](InodeId dir) { leases.recalled(dir); }),
      names(client, {leases, reservations, features, quotas, spread, policies, inodes}) {}

void Metadata::setLimits(net::LimitsPtr limits) {
    leases.setLimits(limits);
    if (!limits) return;
    caller.signReads(); // a shard gives a write key only to the owner of the reservation
    reservations.wantKeys();
}

Task<Result<shard::Usage::Reply>> Metadata::usage() {
    const shard::Usage request;
    const auto replies = co_await queryEachShard(caller, cluster.shards(), request);
    shard::Usage::Reply sum;
    for (const auto& reply : replies) {
        CO_TRY_OK(reply);
        sum.inodes += reply->inodes;
        sum.files += reply->files;
        sum.directories += reply->directories;
        sum.bytes += reply->bytes;
        sum.past_bytes += reply->past_bytes;
        sum.garbage_blocks += reply->garbage_blocks;
    }
    co_return sum;
}

void Metadata::stop() {
    reservations.stop();
    locks.stop();
    leases.stop();
    watches.stop();
    // What goes on by itself, for nobody, ends: its calls get nowhere from here on.
    caller.end();
}

Task<> Metadata::stopped() {
    co_await reservations.stopped();
    co_await locks.stopped();
    co_await leases.stopped();
    co_await watches.stopped();
    co_await spread.stopped();
    co_await features.stopped();
}

} // namespace skua::client
