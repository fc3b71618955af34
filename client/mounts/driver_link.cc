#include "client/mounts/driver_link.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>
#include <cerrno>
#include <chrono>
#include <fstream>
#include "client/mounts/mount_table.h"

namespace skua::client {

namespace {
constexpr const char* kDriverSockets = "skua-fuse/";
constexpr std::size_t kLongestAnswer = 32 << 10; // five paths
} // namespace

DriverAddress::DriverAddress(const std::string& name) {
    address.sun_family = AF_UNIX;
    const std::size_t length = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
}

std::string DriverAddress::nameFor(const std::string& device, int pid, u64 random) {
    return fmt::format("{}{}/{}/{:016x}", kDriverSockets, device, pid, random);
}

std::optional<ucred> peerOf(int socket) {
    ucred peer{};
    socklen_t size = sizeof peer;
    if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
    return peer;
}

template <class Accepts>
std::optional<DriverLink> DriverLink::find(const std::string& part, Accepts accepts) {
    std::ifstream sockets("/proc/net/unix");
    for (std::string word; sockets >> word;) {
        if (!word.starts_with(std::string("@") + kDriverSockets) || !word.contains("/" + part + "/")) continue;
        DriverLink link(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        const DriverAddress to(word.substr(1));
        if (::connect(link.fd_, to.raw(), to.size) != 0) continue;
        const auto peer = peerOf(link.fd_);
        if (!peer || !accepts(*peer)) continue;
        link.peer_ = *peer;
        return link;
    }
    return std::nullopt;
}

std::optional<DriverLink> DriverLink::toMount(const std::string& point) {
    const MountLine mount = mountLineOf(point);
    if (mount.type.empty()) return std::nullopt;
    if (geteuid() != 0 && geteuid() != mount.owner) return std::nullopt; // the driver would not answer
    return find(mount.device, [&](const ucred& peer) { return peer.uid == mount.owner; });
}

std::optional<DriverLink> DriverLink::toProcess(int pid) {
    return find(std::to_string(pid), [pid](const ucred& peer) { return peer.pid == pid; });
}

DriverLink::~DriverLink() {
    if (fd_ >= 0) ::close(fd_);
}

DriverAnswer DriverLink::awaitCommits(u64 limit_ms) {
    using namespace std::chrono;
    if (last_.state == DriverState::kEnded) return last_;
    const auto end = steady_clock::now() + milliseconds(limit_ms);
    (void)::send(fd_, "?", 1, MSG_NOSIGNAL); // if the driver has ended, its last packet can still be read
    DriverAnswer answer;
    std::string packet(kLongestAnswer, '\0');
    while (answer.state == DriverState::kCommits) {
        const auto left_ms = duration_cast<milliseconds>(end - steady_clock::now()).count();
        if (left_ms <= 0) break;
        pollfd ready{fd_, POLLIN, 0};
        if (::poll(&ready, 1, static_cast<int>(left_ms)) <= 0) continue;
        const ssize_t n = ::recv(fd_, packet.data(), packet.size(), 0);
        // The kernel reports ECONNRESET once, before the remaining packets, if the driver has not read the question.
        if (n < 0 && (errno == ECONNRESET || errno == EAGAIN || errno == EINTR)) continue;
        if (n <= 0) answer.state = DriverState::kKilled;
        else answer = {static_cast<DriverState>(packet[0]), packet.substr(1, static_cast<std::size_t>(n) - 1)};
    }
    last_ = answer;
    return answer;
}

} // namespace skua::client
