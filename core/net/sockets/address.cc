#include "core/net/sockets/address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <algorithm>
#include <cstring>
#include "core/base/text.h"

namespace skua::net {

namespace {

constexpr std::size_t kMostAddresses = 16; // of one name

struct HostPort {
    std::string host, port;
};

Result<HostPort> split(const Address& address) {
    const std::string& t = address.text;
    const auto colon = t.rfind(':');
    const Error bad(Code::Invalid, "address '" + t + "': expected HOST:PORT, like 127.0.0.1:4711 or [::1]:4711");
    if (colon == t.npos || colon == 0 || t.size() > 256) return bad;
    HostPort out{t.substr(0, colon), t.substr(colon + 1)};
    if (out.host.front() == '[' && out.host.back() == ']') out.host = out.host.substr(1, out.host.size() - 2);
    else if (out.host.find(':') != t.npos) return bad;
    const auto port = fromDigits(out.port);
    if (!port || *port > 65'535 || out.port.size() > 5) return bad;
    return out;
}

Result<std::vector<SocketAddress>> lookUp(const Address& address, int flags) {
    TRY(const HostPort hp, split(address));
    addrinfo hints{}, *found = nullptr;
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags | AI_NUMERICSERV;
    const int r = getaddrinfo(hp.host.c_str(), hp.port.c_str(), &hints, &found);
    if (r == EAI_NONAME && flags) return Error(Code::NotSupported, address.text + " is a name");
    if (r != 0) return Error(Code::Unavailable, "address " + address.text + ": " + gai_strerror(r));
    std::vector<SocketAddress> all;
    for (const addrinfo* a = found; a && all.size() < kMostAddresses; a = a->ai_next) {
        if (a->ai_family != AF_INET && a->ai_family != AF_INET6) continue;
        SocketAddress one;
        std::memcpy(&one.storage, a->ai_addr, a->ai_addrlen);
        one.size = a->ai_addrlen;
        const auto same = [&](const SocketAddress& o) { return o.text() == one.text(); }; // /etc/hosts may name it twice
        if (std::none_of(all.begin(), all.end(), same)) all.push_back(one);
    }
    freeaddrinfo(found);
    if (all.empty()) return Error(Code::Unavailable, "address " + address.text + ": neither IPv4 nor IPv6");
    return all;
}

} // namespace

Result<SocketAddress> parseAddress(const Address& address) {
    TRY(const auto all, parseAll(address));
    return all.front();
}
Result<SocketAddress> resolveAddress(const Address& address) {
    TRY(const auto all, resolveAll(address));
    return all.front();
}
Result<std::vector<SocketAddress>> parseAll(const Address& address) { return lookUp(address, AI_NUMERICHOST); }
Result<std::vector<SocketAddress>> resolveAll(const Address& address) { return lookUp(address, 0); }

Result<> checkRegistry(const std::vector<std::string>& flag, const Config& config) {
    const auto configured = config.registry();
    for (const std::string& one : !flag.empty() ? flag : configured ? *configured : flag)
        if (auto fine = parseAddress({one}); fine.code() == Code::Invalid)
            return Error(Code::Invalid, (flag.empty() ? config.source("registry") : "--registry") + ": " + fine.error().detail);
    return Ok{};
}

bool SocketAddress::loopback() const {
    if (family() == AF_INET) return ntohl(reinterpret_cast<const sockaddr_in*>(&storage)->sin_addr.s_addr) >> 24 == 127;
    if (family() == AF_INET6) return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(&storage)->sin6_addr);
    return false;
}

Address SocketAddress::text() const {
    char host[INET6_ADDRSTRLEN] = "";
    if (family() == AF_INET) {
        const auto* a = reinterpret_cast<const sockaddr_in*>(&storage);
        inet_ntop(AF_INET, &a->sin_addr, host, sizeof host);
        return {std::string(host) + ":" + std::to_string(ntohs(a->sin_port))};
    }
    if (family() == AF_INET6) {
        const auto* a = reinterpret_cast<const sockaddr_in6*>(&storage);
        inet_ntop(AF_INET6, &a->sin6_addr, host, sizeof host);
        return {"[" + std::string(host) + "]:" + std::to_string(ntohs(a->sin6_port))};
    }
    return {};
}

} // namespace skua::net
