#include "core/net/sockets/advertise.h"

#include <arpa/inet.h>
#include <unistd.h>
#include <csignal>
#include <optional>
#include "core/base/log.h"
#include "core/net/sockets/address.h"

namespace skua::net {

namespace {

u16& portOf(SocketAddress& a) {
    return a.family() == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(&a.storage)->sin6_port
                                  : reinterpret_cast<sockaddr_in*>(&a.storage)->sin_port;
}

bool isAny(const SocketAddress& a) {
    if (a.family() == AF_INET) return reinterpret_cast<const sockaddr_in*>(&a.storage)->sin_addr.s_addr == INADDR_ANY;
    const in6_addr& six = reinterpret_cast<const sockaddr_in6*>(&a.storage)->sin6_addr;
    return IN6_IS_ADDR_UNSPECIFIED(&six) || (IN6_IS_ADDR_V4MAPPED(&six) && six.s6_addr32[3] == 0);
}

// Connecting a datagram socket chooses a route and sends nothing.
std::optional<SocketAddress> localAddressTowards(const SocketAddress& to) {
    const int fd = ::socket(to.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return std::nullopt;
    SocketAddress from;
    const bool found = ::connect(fd, to.get(), to.size) == 0 && ::getsockname(fd, from.get(), &from.size) == 0 && !isAny(from);
    ::close(fd);
    return found ? std::optional(from) : std::nullopt;
}

Result<Address> given(const std::string& advertise, u16 port) {
    const std::string with_port = advertise + ":0";
    auto at = parseAddress({advertise});
    const bool bare = at.code() == Code::Invalid;
    if (bare) at = parseAddress({with_port});
    // A name stays one: others may resolve it to another address than we do.
    if (at.code() == Code::NotSupported) {
        const std::string host = bare ? advertise : advertise.substr(0, advertise.rfind(':'));
        const std::string said = bare ? "0" : advertise.substr(advertise.rfind(':') + 1);
        return Address{host + ":" + (std::stoul(said) == 0 ? std::to_string(ntohs(port)) : said)};
    }
    if (!at || isAny(*at))
        return Error(Code::Invalid, "--advertise " + advertise +
                                        " is not an address that others can use; write HOST or HOST:PORT, such as 10.0.0.1");
    if (portOf(*at) == 0) portOf(*at) = port;
    return at->text();
}

} // namespace

Result<Address> addressToTell(const Address& listening, const std::string& advertise, const std::vector<std::string>& registry) {
    TRY(SocketAddress here, parseAddress(listening));
    if (!advertise.empty()) return given(advertise, portOf(here));
    if (!isAny(here)) return listening;
    std::optional<SocketAddress> found;
    for (const std::string& one : registry) {
        const auto to = resolveAddress({one});
        // Who listens on IPv6 answers IPv4 too, but not the other way round.
        if (!to || isAny(*to) || (here.family() == AF_INET && to->family() != AF_INET)) continue;
        const auto from = localAddressTowards(*to);
        if (from && (!found || found->loopback())) found = from; // of a member on this machine the others learn nothing
    }
    if (!found)
        return Error(Code::Unavailable,
                     "it listens on " + listening.text +
                         ", to which others cannot connect, and no registry server can be reached to find a better address; "
                         "name the address of this machine with --advertise HOST");
    portOf(*found) = portOf(here);
    return found->text();
}

Result<Address> waitForAddressToTell(const Address& listening, const std::string& advertise,
                                     const std::vector<std::string>& registry) {
    constexpr int kMostSeconds = 300;
    sigset_t ending;
    sigemptyset(&ending);
    sigaddset(&ending, SIGTERM);
    sigaddset(&ending, SIGINT);
    for (int tries = 0;; tries++) {
        auto told = addressToTell(listening, advertise, registry);
        if (told.code() != Code::Unavailable || tries == kMostSeconds) return told;
        if (tries % 30 == 0) log::warn("waiting for the network: {}", told.error().detail);
        const timespec second{1, 0};
        if (::sigtimedwait(&ending, nullptr, &second) > 0) return told;
    }
}

} // namespace skua::net
