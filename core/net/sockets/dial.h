// Dial: connects to a host that may have several addresses. Each gets a start of 250 ms over the next (RFC 8305), so that one
// that does not answer costs no more than that.
//
//   Dial dial(ring, "host.example:4711", addresses, 3 * kSecond);
//   CO_TRY(const int fd, co_await dial.next());   and again, should it turn out to be somebody else's
//
// Thread-safety: none.
#pragma once

#include <set>
#include <string>
#include <vector>
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/net/sockets/address.h"

namespace skua::net {

class Dial {
public:
    Dial(Ring& ring, std::string name, std::vector<SocketAddress> addresses, u64 limit_ns)
        : ring_(ring), name_(std::move(name)), left_(std::move(addresses)), several_(left_.size() > 1), limit_ns_(limit_ns) {}

    // A connected socket, the caller's to close. Unavailable: no address that is left answers.
    Task<Result<int>> next();
    bool more() const { return !left_.empty(); }
    // next() ends soon.
    void cancel();

private:
    Task<> attempt(SocketAddress to);

    Ring& ring_;
    const std::string name_;
    std::vector<SocketAddress> left_; // neither failed nor given out
    const bool several_;
    const u64 limit_ns_;
    bool cancelled_ = false;
    int won_ = -1;
    std::set<int> open_; // connecting
    Event changed_;
    std::string why_; // the first failure
};

} // namespace skua::net
