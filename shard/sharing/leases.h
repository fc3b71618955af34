// Leases: a client that makes a directory may decide the names in it by itself, and commit its decisions in batches.
//
//   MakeDirHere ──► leased ──another client needs it──► recalled ──ReturnLease──► never leased again
//                     └──EndLeases: by the holder, or by the leader if the session has expired and another client waits
//
// The directory's row names a session, and the lease holds as long as that session has a row. A session's token is the id of its
// first directory, so no token is used twice. Because a lease begins with the directory, no other client has ever seen a name in
// a leased directory. The client's side is client/meta/leases.h.
#pragma once

#include "shard/context.h"

namespace skua::shard::leases {

inline constexpr u64 kSessionLives = 30 * kSecond; // of age, after the last batch or grant
inline constexpr u64 kExpiredStays = kHour;        // if no other client needs its directories

// True: the new directory is leased to the session that the request names.
bool grant(Context&, const MakeDirHere&);

struct Held {
    InodeId dir;
    u64 token = 0;
    LeaseSessionRow session;
};
// A lease that must end before the shard may answer this request.
std::optional<Held> inTheWay(const Reading&, const Request&);
void end(Context&, u64 token);
// After a recovery, which may have lost batches.
void endAll(store::Transaction&);

} // namespace skua::shard::leases
