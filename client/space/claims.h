// Claims: space that fallocate() has promised, to this client and to others. All amounts are bytes of files, without redundancy.
// Each comes with the scheme of its file; clients tell each other amounts in the map's scheme.
//
// One shard keeps each client's total (shard::ClaimSpace) while the client renews it. Writers ask for the sum every second, and
// leave that much free. Disks report their space with a delay, so near the limit a writer waits until its own last writes show.
// Below level 5, only the client itself respects its claim.
#pragma once

#include <deque>
#include "client/meta/session.h"
#include "client/space/shared_question.h"
#include "client/space/space.h"
#include "core/base/result.h"

namespace skua::client {

class Client;

class Claims {
public:
    explicit Claims(Client& client);
    void stop() { stop_.set(); } // Nothing is renewed afterwards.

    Task<Result<>> claim(u64 bytes, FullSpan span); // NoSpace: they are not there
    void release(u64 bytes, const FullSpan& span);  // with the scheme of the claim
    Task<> renew(); // Tells the shard the total, if that has changed or is due. The session calls this every second.
    bool active() const { return !own_.empty() || told_ > 0; }

    // Before bytes are written that no claim covers. NoSpace: they would take claimed space.
    Task<Result<>> admit(u64 bytes, FullSpan span);
    Task<bool> takeSpare(u64 bytes, FullSpan span); // the same for bytes that need not be written; it does not wait for the disks
    void wrote(u64 bytes, const FullSpan& span);    // that a claim covered

    Task<Result<>> refresh();              // asks what other clients have claimed
    u64 total(const FullSpan& span) const; // of all clients, as last heard

private:
    struct Amount {
        FullSpan span;
        u64 bytes = 0;
    };
    Task<> freshenOthers();
    Task<Result<>> waitForRoom(u64 bytes, FullSpan span);
    Task<Result<>> tell(u64 bytes, u64 free);
    FullSpan common() const; // the map's scheme
    u64 own(const FullSpan& span) const;
    u64 writtenLately(const FullSpan& span);
    u64 freeOnDisks(const FullSpan& span);
    u64 needed(u64 bytes, const FullSpan& span) const; // free space, for these bytes and all claims

    Client& client_;
    std::vector<Amount> own_;    // one for each scheme
    u64 told_ = 0, others_ = 0;  // in the map's scheme, as is written_
    std::optional<Amount> free_; // on the disks
    u64 freeEdition_ = 0;        // of the cluster's hints, when free_ was computed
    Monotonic askAgain_;
    SharedQuestion othersAsked_;
    Semaphore telling_{1};
    std::deque<std::pair<Monotonic, u64>> written_;
    Event stop_;
    Session session_;
};

} // namespace skua::client
