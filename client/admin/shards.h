// Adding shards to a running cluster (registry/growth.h), and when that is due.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

inline constexpr u64 kInodesPerShard = 50'000'000; // on average; docs/operating/deploy.md says why

// How many shards a cluster should add; 0: it has enough. Afterwards it has room for at least twice its inodes.
u16 shardsToAdd(u16 shards, u64 inodes);
// A sentence for `skua status`; empty if there is nothing to say.
std::string adviceOnShards(u16 shards, u16 wanted, u64 inodes);

// Returns the new number of shards when new directories use them. From the call of `began` on, the cluster goes on by itself.
Task<Result<u16>> addShards(Client& client, u64 count, std::function<void()> began = {});

} // namespace skua::admin
