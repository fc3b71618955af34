// OwnedFd: a file descriptor that its owner closes by dropping it. close() may block, so the owner chooses the thread for that.
#pragma once

#include <fcntl.h>
#include <unistd.h>
#include <cerrno>
#include <string>
#include <utility>

namespace skua::blocks {

class OwnedFd {
public:
    OwnedFd() = default;
    explicit OwnedFd(int fd) : fd_(fd) {} // It may be the -1 of a failed call.
    OwnedFd(OwnedFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    OwnedFd& operator=(OwnedFd other) noexcept {
        std::swap(fd_, other.fd_);
        return *this;
    }
    ~OwnedFd() {
        if (fd_ >= 0) ::close(fd_);
    }
    bool isOpen() const { return fd_ >= 0; }
    int get() const { return fd_; }

private:
    int fd_ = -1;
};

// Opens with O_DIRECT, unless the file system refuses that. After a failure, errno says why.
inline OwnedFd openDirect(const std::string& path, int flags) {
    const int fd = ::open(path.c_str(), flags | O_DIRECT | O_CLOEXEC);
    return OwnedFd(fd < 0 && errno == EINVAL ? ::open(path.c_str(), flags | O_CLOEXEC) : fd);
}

} // namespace skua::blocks
