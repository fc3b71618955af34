// Transfers: sends the requests that move blocks, a few at a time to each disk, and measures them (load.h).
//
//   Transfer read(transfers, Way::kRead, disk, transfers.ticket(), bytes);
//   auto answer = co_await services.ask(disk, request, {}, limit, &read);      if (answer) read.moved = bytes;
//
// A disk has only as many bytes in flight as keep it busy. Further reads and pieces wait here, the lowest ticket first, and are
// never sent if they have become unwanted by their turn. So a slow link never holds much that nobody needs. The windows of
// readers and writers limit how many requests wait.
//
// A request's time limit counts silence: it begins anew whenever the server answers any of these requests, and it is longer for
// a disk that is known to be slow. No request waits more than 30 s for its answer.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include "client/map/cluster.h"
#include "client/map/load.h"

namespace skua::client {

enum class Way : u8 { kRead, kWrite };

class Transfers;

// One job of a disk: a read, or a block being written. The disk's queue includes it as long as it exists.
class Transfer {
public:
    Transfer(Transfers& transfers, Way way, BlockServiceId disk, u64 ticket, u64 bytes);
    ~Transfer();
    Transfer(const Transfer&) = delete;

    std::function<bool()> unwanted; // may be empty
    u64 moved = 0;                  // bytes that the disk has dealt with; the owner counts them

private:
    friend Transfers;
    Transfers& transfers_;
    const Way way_;
    const BlockServiceId disk_;
    const u64 ticket_, bytes_;
};

class Transfers {
public:
    // A call that was given up ends in `background`.
    Transfers(Clock& clock, net::Transport& transport, Cluster& cluster, TaskGroup& background);

    u64 ticket() { return ++tickets_; }
    // As Transport::call(). Expired: the transfer became unwanted, and nothing was sent.
    Task<Result<net::Message>> call(const Transfer& transfer, net::Address to, net::Message request, u64 limit_ns);

    const Load& load(Way way) const { return way == Way::kRead ? reads_.load : writes_.load; }
    // The disk's server owes answers, and has given none for much longer than usual. It may be dead.
    bool quiet(BlockServiceId disk);
    // The disk's server has answered a transfer since then.
    bool heardSince(BlockServiceId disk, Monotonic since);
    // How many bytes of blocks one stream needs under way to keep all disks busy; 0 until a disk has been measured. Disks behind
    // a loopback address do not count: they usually share one device, which more requests only slow down.
    u64 window(Way way);

private:
    friend Transfer;
    struct Turn;
    struct Lane {
        u64 in_flight = 0; // bytes
        std::multimap<u64, Turn*> waiting;
    };
    struct Direction {
        Load load;
        u64 in_flight_ns; // a disk has in flight what it moves in this time
        std::map<BlockServiceId, Lane> lanes;
    };
    struct Server {
        u32 requests = 0;
        Monotonic owes_since; // while it has requests
        Monotonic heard;
    };
    Direction& direction(Way way) { return way == Way::kRead ? reads_ : writes_; }
    Server& serverOf(BlockServiceId disk);
    void admit(Direction& way, BlockServiceId disk);
    Task<Result<net::Message>> send(const Transfer& transfer, net::Address to, net::Message request, u64 limit_ns);

    Clock& clock_;
    net::Transport& transport_;
    Cluster& cluster_;
    TaskGroup& background_;
    Direction reads_, writes_;
    std::map<ServerId, Server> servers_;
    u64 tickets_ = 0;
    u64 remoteDisks_ = 0, remoteEdition_ = ~0ull;
};

} // namespace skua::client
