// Worker: one event loop of the gateway, with its connections and its clients of the cluster. It belongs to its ring's thread.
#pragma once

#include <set>
#include "s3/http/connection.h"
#include "s3/ops/room.h"
#include "s3/server/accounts.h"
#include "s3/server/records.h"

namespace skua::s3 {

// What all workers share.
struct Gateway {
    KeyFeed& keys;
    Records& records;
    Certificate certificate; // null: HTTP
    std::string domain;
    u64 patience_ns = 0, memory = 0; // the memory is that of one worker
    std::string spool_folder{};
    std::atomic<u64> connections = 0;
};

class Worker {
public:
    Worker(Ring& ring, Gateway& gateway);

    void adopt(int fd, std::string address);
    // Lets the requests that are under way finish, for a few seconds.
    Task<> stop();

private:
    Task<> serve(int fd, std::string address);
    Task<Outcome<>> answer(Connection& connection, Served& served);
    Task<Outcome<Pairs>> corsHeadersOfAnyVolume(const Request& request);
    Task<Outcome<>> answerPreflight(Connection& connection);
    Task<> endIdleAccounts();

    Ring& ring_;
    Gateway& gateway_;
    Offload helpers_; // compute checksums and parity
    Rooms rooms_{ring_, gateway_.memory, gateway_.spool_folder};
    Accounts accounts_{ring_, gateway_.keys, helpers_, rooms_.blocks};
    std::set<Connection*> connections_;
    u64 lastId_;
    Event stopping_;
    TaskGroup tasks_;
};

} // namespace skua::s3
