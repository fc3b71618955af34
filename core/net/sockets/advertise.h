// The address that a server tells the others.
//
//   --advertise                          that one
//   it listens on one address            that one
//   it listens on all (0.0.0.0, [::])    the local address from which packets to the registry leave
//
// Every program takes 0.0.0.0 for its own machine, so servers never announce it.
#pragma once

#include <string>
#include <vector>
#include "core/net/transport.h"

namespace skua::net {

inline constexpr const char* kAdvertiseHelp =
    "HOST or HOST:PORT that others connect to, where it is another one than --listen: behind NAT, or in a container. Default: "
    "the "
    "address of --listen; of 0.0.0.0 and [::] the one that reaches the registry";

// `advertise`: empty, or HOST or HOST:PORT; without a port, or with port 0, the port it listens on. Sends nothing; asks the
// resolver where the registry has a name. Invalid: `advertise` is no address that others can use. Unavailable: it listens on all
// addresses and no way leads to the registry.
Result<Address> addressToTell(const Address& listening, const std::string& advertise, const std::vector<std::string>& registry);
// For a process that begins: while it is Unavailable, since the machine's network is not up yet, it blocks and tries again every
// second, for five minutes at most or until a signal asks the process to end.
Result<Address> waitForAddressToTell(const Address& listening, const std::string& advertise,
                                     const std::vector<std::string>& registry);

} // namespace skua::net
