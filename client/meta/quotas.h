// Quotas: limits and usage of quotas, as this client has last heard them. Shards enforce quotas (shard/space/quotas.h); with
// this, write() and mkdir() can fail before anything is committed.
#pragma once

#include <map>
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::client {

class Quotas {
public:
    Quotas(Clock& clock, net::GroupCaller& caller) : clock_(clock), caller_(caller) {}
    Task<Result<shard::Quota>> get(InodeId root, u64 max_age_ns = kSecond);
    const shard::Quota* last(InodeId root) const; // null: never heard
    // OverQuota: there is no room for `more`, by a fresh answer. Always Ok without a root.
    Task<Result<>> check(InodeId root, shard::Amount more);
    // This client has committed so much since it asked.
    void used(InodeId root, shard::Amount more);

private:
    struct Heard {
        shard::Quota quota;
        Monotonic at;
    };
    Clock& clock_;
    net::GroupCaller& caller_;
    std::map<InodeId, Heard> heard_;
};

} // namespace skua::client
