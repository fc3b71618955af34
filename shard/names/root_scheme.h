// RootScheme: keeps the scheme in the registry's map equal to that of the root directory.
//
// `skua policy set /` changes only the root's row. The other shards, the web page and clients judge the cluster's space by the
// map, so the leader of the root's shard tells the registry whenever the two differ. This also corrects clusters whose scheme was
// changed under an earlier release, and maps that a restore has set back.
#pragma once

#include "raft/state_machine.h"
#include "shard/repair/disks.h"

namespace skua::shard {

class RootScheme {
public:
    // Only the leader of the root's shard calls this.
    void report(const store::Reader& rows, const Disks& disks, Age now, raft::Leader& leader, u64& last_token);
    void heard(u64 token, Age now);

private:
    u64 token_ = 0; // of the call that is under way
    Age nextLook_;
};

} // namespace skua::shard
