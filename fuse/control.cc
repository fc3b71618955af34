#include "fuse/control.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/random.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include "client/mounts/driver_link.h"
#include "client/vfs/commit/leaving.h"
#include "core/base/log.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

using client::DriverState;

constexpr int kMostAskers = 256;
constexpr u64 kReportEvery = kSecond;
constexpr u64 kLongestPoll = 5 * kSecond;
constexpr u64 kBetweenAccepts = 10 * kMillisecond; // any user can connect, and must not keep the driver busy that way

void report(int fd, DriverState state, const std::string& uncommitted) {
    const std::string packet = static_cast<char>(state) + uncommitted;
    (void)::send(fd, packet.data(), packet.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool askerLeft(int fd) {
    pollfd state{fd, POLLRDHUP, 0};
    return ::poll(&state, 1, 0) > 0;
}

} // namespace

Control::Control(Ring& ring, Mount& mount, const Session& session) : ring_(ring), mount_(mount), session_(session) {
    u64 random = 0;
    (void)!getrandom(&random, sizeof random, 0);
    const client::DriverAddress at(client::DriverAddress::nameFor(session.number(), getpid(), random));
    listener_ = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (listener_ >= 0 && ::bind(listener_, at.raw(), at.size) == 0 && ::listen(listener_, kMostAskers) == 0) return;
    log::warn("umount will not wait for commits, because the driver has no socket error=\"{}\"", std::strerror(errno));
    if (listener_ >= 0) ::close(std::exchange(listener_, -1));
}

Task<> Control::serve() {
    const int polled = ::fcntl(listener_, F_DUPFD_CLOEXEC, 0); // stopListening() closes the other one during a poll
    while (listener_ >= 0) {
        Operation ready = ring_.poll(polled, POLLIN, kLongestPoll);
        (void)co_await ready;
        acceptAll();
        auto pause = ended_.wait(ring_, kBetweenAccepts);
        (void)co_await pause;
    }
    if (polled >= 0) ::close(polled);
    co_await answering_.all();
}

void Control::acceptAll() {
    for (int i = 0; i <= kMostAskers && listener_ >= 0; i++) {
        const int fd = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
        if (fd < 0) return;
        const auto peer = client::peerOf(fd);
        if (!peer || (peer->uid != 0 && peer->uid != geteuid()) || std::ssize(connections_) >= kMostAskers) {
            ::close(fd);
            continue;
        }
        connections_.insert(fd);
        answering_.spawn(answer(fd));
    }
}

Task<> Control::answer(int fd) {
    while (!ended_.isSet()) {
        char question = 0;
        Operation asked = ring_.recv(fd, &question, 1);
        (void)co_await asked;
        if (asked.result() <= 0 || ended_.isSet()) break;
        auto done = std::make_shared<Event>();
        if (session_.connected()) mount_.start(awaitClosedFiles(mount_.vfs, done));
        while (!ended_.isSet() && !askerLeft(fd)) {
            // Once the kernel has hung up, the driver commits everything, and end() answers.
            const bool serves = session_.connected();
            if (serves && done->isSet()) {
                report(fd, DriverState::kServes, lostSoFar(mount_.vfs));
                break;
            }
            report(fd, DriverState::kCommits, uncommitted(mount_.vfs));
            Event& next = serves ? *done : ended_;
            auto waiting = next.wait(ring_, kReportEvery);
            (void)co_await waiting;
        }
    }
    connections_.erase(fd);
    ::close(fd);
}

void Control::stopListening() {
    if (listener_ < 0) return;
    ::shutdown(listener_, SHUT_RDWR); // refuses new connections, and ends the poll of serve()
    acceptAll();
    ::close(std::exchange(listener_, -1));
}

void Control::end(const std::string& uncommitted) {
    stopListening();
    ended_.set();
    for (const int fd : connections_) {
        report(fd, DriverState::kEnded, uncommitted);
        ::shutdown(fd, SHUT_RDWR);
    }
}

} // namespace skua::fuse
