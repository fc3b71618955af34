// DriverLink: asks the driver of a mount whether the closed files are committed. fuse/control.h is the other end.
//
// The kernel does not tell a FUSE driver about an unmount until it is over, so the question needs its own connection, which also
// outlasts the unmount. While the driver serves, it listens on the abstract socket "skua-fuse/DEVICE/PID/RANDOM", which others
// find in /proc/net/unix. The random part keeps other users from taking the name, and both sides check the user of the other.
//
// Any packet is a question. Each packet of the driver is one letter (DriverState), followed by a sentence that names files.
// Blocking calls.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>
#include <optional>
#include <string>
#include <utility>
#include "core/base/types.h"

namespace skua::client {

enum class DriverState : char {
    kCommits = 'C', // repeated every second until one of the next two follows
    kServes = 'S',  // the files that were closed before the question are committed or lost, and the file system is still in use
    kEnded = 'E',   // the driver's last packet, also sent without a question
    kKilled = 'K',  // never sent: the connection has ended without kEnded
};

struct DriverAnswer {
    DriverState state = DriverState::kCommits;
    std::string uncommitted; // "2 files were not committed: /a, /b", or empty
};

struct DriverAddress {
    explicit DriverAddress(const std::string& name);
    static std::string nameFor(const std::string& device, int pid, u64 random);
    const sockaddr* raw() const { return reinterpret_cast<const sockaddr*>(&address); }
    sockaddr_un address{};
    socklen_t size = 0;
};

// The process and the user at the other end of a local socket.
std::optional<ucred> peerOf(int socket);

class DriverLink {
public:
    // None: the driver is dead, belongs to an earlier release, or runs in another network namespace.
    static std::optional<DriverLink> toMount(const std::string& point);
    // None also if the kernel has ended the driver's connection.
    static std::optional<DriverLink> toProcess(int pid);
    DriverLink(DriverLink&& other) noexcept : fd_(std::exchange(other.fd_, -1)), peer_(other.peer_), last_(other.last_) {}
    DriverLink& operator=(DriverLink&&) = delete;
    ~DriverLink();

    int pid() const { return peer_.pid; }
    // kCommits: the time has run out, and the link must not be used again.
    DriverAnswer awaitCommits(u64 limit_ms);

private:
    explicit DriverLink(int fd) : fd_(fd) {}
    template <class Accepts>
    static std::optional<DriverLink> find(const std::string& part, Accepts accepts);

    int fd_;
    ucred peer_{};
    DriverAnswer last_;
};

} // namespace skua::client
