// Claims: space that fallocate() has promised, to this client and to others. All amounts are bytes of files, without redundancy.
//
// One shard keeps each client's total (shard::ClaimSpace) while the client renews it. Writers ask for the sum every second, and
// leave that much free. Disks report their space with a delay, so near the limit a writer waits until its own last writes show.
// Below level 5, only the client itself respects its claim.
#pragma once

#include <deque>
#include "core/async/sync.h"
#include "core/base/result.h"

namespace skua::client {

class Client;

class Claims {
public:
    explicit Claims(Client& client) : client_(client) {}

    Task<Result<>> claim(u64 bytes); // NoSpace: they are not there
    void release(u64 bytes) { own_ -= bytes; }
    Task<> renew(); // call it every few seconds while active()
    bool active() const { return own_ > 0 || told_ > 0; }

    // Before bytes are written that no claim covers. NoSpace: they would take claimed space.
    Task<Result<>> admit(u64 bytes);
    Task<bool> takeSpare(u64 bytes); // the same for bytes that need not be written; it does not wait for the disks
    void wrote(u64 bytes);           // that a claim covered
    Task<u64> total();               // of all clients; asks now

private:
    Task<> askOthers();
    Task<> freshenOthers();
    Task<Result<>> waitForRoom(u64 bytes);
    Task<Result<>> tell(u64 bytes, u64 free);
    u64 writtenLately();
    u64 freeOnDisks();
    u64 needed(u64 bytes) const; // free space, for these bytes and all claims

    Client& client_;
    u64 own_ = 0, told_ = 0, others_ = 0;
    u64 free_ = 0, freeEdition_ = 0; // on the disks, as of that edition of the cluster's hints
    Monotonic askAgain_, renewAt_;
    bool asking_ = false;
    Event heard_;
    Semaphore telling_{1};
    std::deque<std::pair<Monotonic, u64>> written_;
};

} // namespace skua::client
