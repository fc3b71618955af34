#include "core/cluster/name_claim.h"

#include <fmt/format.h>
#include <unistd.h>
#include <cerrno>
#include "core/async/offload.h"
#include "core/cluster/registry_messages.h"
#include "core/net/sockets/address.h"

namespace skua::registry {

namespace {
constexpr u64 kHolderSilentNs = 5 * kSecond; // as long as the registry takes a server to be up
constexpr u64 kProbeNs = kSecond;
constexpr u64 kLateHeartbeatNs = kSecond; // the last heartbeat of a server that has just ended may still arrive
} // namespace

Task<Result<>> NameClaim::check(net::GroupCaller& caller) {
    const GetMap request;
    const auto reply = co_await caller.query(kRegistryGroup, request);
    if (reply.code() == Code::Unavailable || reply.code() == Code::OutcomeUnknown) co_return reply.error();
    if (!reply || !reply->map) co_return Ok{}; // the registration will say what is wrong
    std::optional<Holder> holder;
    for (const auto& row : reply->map->servers)
        for (const auto& hint : reply->servers)
            if (row.name == name_ && hint.id == row.id) holder = Holder{row.address, hint.up, hint.silent_ms};
    co_return co_await judge(holder);
}

Result<> NameClaim::granted() {
    displaced_ = taken_ = false;
    contestedSince_ = unheardSince_ = {};
    return Ok{};
}

Task<Result<>> NameClaim::judge(std::optional<Holder> holder) {
    if (!holder || holder->address.text.empty() || (holder->address == address_ && !displaced_)) co_return granted();
    const Monotonic now = ring_.now();
    const bool heard = holder->silent_ms != ~u64{0};
    if (heard || unheardSince_ == Monotonic{}) unheardSince_ = heard ? Monotonic{} : now;
    if (heard ? !holder->up : now.value >= unheardSince_.value + kHolderSilentNs) co_return granted();

    if (contestedSince_ == Monotonic{}) contestedSince_ = now;
    if (!displaced_ && !taken_) {
        const bool gone = co_await refusesConnections(holder->address);
        if (gone) co_return granted();
    }
    taken_ |= heard && holder->silent_ms * kMillisecond + kLateHeartbeatNs < now.value - contestedSince_.value;
    if (!taken_) co_return Error(Code::Busy, fmt::format("{} may still run at {}", name_, holder->address.text));
    co_return Error(Code::Exists, fmt::format("another process uses the name {}, at {}. Give this server a different --name, or "
                                              "stop the other one",
                                              name_, holder->address.text));
}

Task<bool> NameClaim::refusesConnections(net::Address address) {
    Result<net::SocketAddress> to = net::parseAddress(address);
    if (to.code() == Code::NotSupported) { // a host name
        Offload resolver(ring_, 1, "resolve");
        auto job = resolver.run([&] { to = net::resolveAddress(address); });
        co_await job;
    }
    const int fd = to ? ::socket(to->family(), SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0) co_return false;
    Operation connect = ring_.connect(fd, to->get(), to->size, kProbeNs);
    (void)co_await connect;
    ::close(fd);
    co_return connect.result() == -ECONNREFUSED;
}

} // namespace skua::registry
