// Leases: a client that makes a directory, or is alone in one, may decide the names in it by itself, and commit its decisions in
// batches.
//
//   MakeDirHere, TakeLease ──► leased ──another client needs it──► recalled ──ReturnLease──► not leased
//                                └──EndLeases: by the holder, or by the leader if the session has expired and another client
//                                waits
//
// The directory's row names a session, and the lease holds as long as that session has a row. A session's token is a directory
// id of the client's, so no token is used twice. While a directory is leased, no other client reads or changes its names, locks
// one, or holds the directory. The holder owns none of the files that it has found there, so others may go on using those by
// their ids. visitors.h decides who is alone. The client's side is client/meta/leases.h.
#pragma once

#include "shard/context.h"

namespace skua::shard::leases {

inline constexpr u64 kSessionLives = 30 * kSecond; // of age, after the last batch or grant
inline constexpr u64 kExpiredStays = kHour;        // if no other client needs its directories

// Begins or extends a session of the request's client. True: the caller may lease a directory of that volume to it.
bool grant(Context&, u64 token, bool begins, InodeId volume);

struct Held {
    InodeId dir;
    u64 token = 0;
    LeaseSessionRow session;
};
std::optional<Held> on(const Reading&, InodeId dir);
inline bool isLeased(const store::Reader& rows, const Inode& row) {
    return row.lease != 0 && LeaseSessions::has(rows, {row.lease});
}
// A lease that must end before the shard may answer this request.
std::optional<Held> inTheWay(const Reading&, const Request&);
// Removes a session that expired kExpiredStays ago, or files it again.
void expireSession(Context&, u64 token);

} // namespace skua::shard::leases
