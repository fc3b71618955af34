// Sends several requests at once, and keeps the result of each.
#pragma once

#include <vector>
#include "core/async/sync.h"
#include "core/net/group_caller.h"

namespace skua::client {

// For TaskGroup::spawn(). `into` outlives the task.
template <class T>
Task<> storeResult(Task<Result<T>> task, Result<T>& into) {
    into = co_await std::move(task);
}

// The replies are in the order of the shards. `request` outlives the task.
template <class R>
Task<std::vector<Result<typename R::Reply>>> queryEachShard(net::GroupCaller& caller, u16 shards, const R& request) {
    std::vector<Result<typename R::Reply>> replies(shards, Code::Unavailable);
    TaskGroup asking;
    for (u16 s = 0; s < shards; s++) asking.spawn(storeResult(caller.query(groupOf(ShardId{s}), request), replies[s]));
    co_await asking.all();
    co_return replies;
}

} // namespace skua::client
