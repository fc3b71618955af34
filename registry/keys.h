// The rows of named keys. Every change gets the next number, so that servers can ask for the changes since their copy.
//
//   AddKey ─► active ◄─ ResumeKeys ─ suspended ◄─ a registry that may have lost revocations
//               └─► revoked, expired: the row stays until its name is used again, or the list is full
#pragma once

#include <map>
#include "raft/state_machine.h"
#include "registry/schema.h"

namespace skua::registry::keys {

// `epoch`: that of the cluster map.
net::KeyVersion versionOf(const store::Reader& rows, u64 epoch);
net::KeyList listSince(const store::Reader& rows, u64 epoch, net::KeyVersion since);
net::KeySettings settingsOf(const store::Reader& rows);

void put(store::Transaction& rows, net::KeyRow& key);
void raise(store::Transaction& rows, const net::KeySettings& settings);
// Erases the keys that have ended, and returns how many are left.
u32 dropEnded(store::Transaction& rows);
// All active keys but that of `skua setup`, without which the administrator could not reach the cluster.
void suspendAll(store::Transaction& rows);
// Replaces all keys by those of a backup or of a map file, and suspends them.
void adopt(store::Transaction& rows, const net::KeyList& list);

// A client may send GetKeys only with the epoch 0 and the version of its own key as the number. It gets the row of that key.
bool asksForOwnKey(std::string_view body);

// Answers such requests. They carry no name if the key has no limits, so it remembers the names of those by version.
class OwnKeys {
public:
    // `limits`: of the sender's key. The list is empty if the version belongs to a key with other limits.
    net::KeyList of(const store::Reader& rows, u64 epoch, u64 version, const net::Limits* limits);

private:
    net::KeyVersion indexed_;
    std::map<u64, std::string> names_;
};

// What the leader does: it ends keys whose time has come, and tells `skua status` of suspended ones.
class Watch {
public:
    void lead(const store::Reader& rows, raft::Time now, raft::Leader& leader);

private:
    Age nextLook_;
    u64 seen_ = 0; // the number of the last change
    Wall firstEnd_{~u64{0}};
};

} // namespace skua::registry::keys
