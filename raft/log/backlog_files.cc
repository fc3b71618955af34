#include "raft/log/backlog_files.h"

#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>
#include <thread>
#include "core/base/log.h"

namespace skua::raft {
namespace {

struct BacklogRoom {
    u64 used = 0;
    std::function<u64(u64)> most;
    std::function<bool()> tight;
};

// The kernel frees the file's pages and blocks before close() returns, which takes seconds for a large one.
void closeInBackground(int fd, u64 bytes) {
    constexpr u64 kClosedAtOnce = 16u << 20;
    if (bytes <= kClosedAtOnce) return (void)::close(fd);
    try {
        std::thread(::close, fd).detach();
    } catch (const std::system_error&) { ::close(fd); }
}

class NamelessFile final : public BacklogFile {
public:
    NamelessFile(int fd, std::shared_ptr<BacklogRoom> room) : fd_(fd), room_(std::move(room)) {}
    NamelessFile(const NamelessFile&) = delete;
    ~NamelessFile() override {
        room_->used -= size_;
        closeInBackground(fd_, size_);
    }

    bool append(std::string_view part) override {
        if (room_->used + part.size() > room_->most(room_->used) || ::write(fd_, part.data(), part.size()) != std::ssize(part)) {
            log::info("no more log entries can be kept for a follower, so it will get a snapshot kept_bytes={}", size_);
            return false;
        }
        parts_.push_back({size_, part.size(), XXH3_64bits(part.data(), part.size())});
        size_ += part.size();
        room_->used += part.size();
        return true;
    }

    std::optional<std::string> read(std::size_t number) override {
        const Part& part = parts_.at(number);
        std::string bytes(part.size, '\0');
        const ssize_t got = ::pread(fd_, bytes.data(), bytes.size(), static_cast<off_t>(part.offset));
        if (got == std::ssize(bytes) && XXH3_64bits(bytes.data(), bytes.size()) == part.sum) return bytes;
        log::warn("log entries that were kept for a follower cannot be read, so it will get a snapshot; check the disk");
        return std::nullopt;
    }

    bool mustGo() override { return room_->tight(); }

private:
    struct Part {
        u64 offset, size, sum;
    };
    const int fd_;
    const std::shared_ptr<BacklogRoom> room_;
    std::vector<Part> parts_;
    u64 size_ = 0;
};

} // namespace

u64 backlogLimit(u64 rows_bytes, u64 free_bytes, u64 backlog_bytes) {
    constexpr u64 kLeastBacklog = 1u << 30;
    return std::max(kLeastBacklog, std::min(rows_bytes, free_bytes / 2 + backlog_bytes / 2));
}

MakeBacklogFile backlogFilesIn(std::string dir, std::function<u64(u64)> most_bytes, std::function<bool()> disk_is_tight) {
    const auto room = std::make_shared<BacklogRoom>(BacklogRoom{0, std::move(most_bytes), std::move(disk_is_tight)});
    return [dir = std::move(dir), room]() -> std::unique_ptr<BacklogFile> {
        const int fd = room->tight() ? -1 : ::open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
        return fd < 0 ? nullptr : std::make_unique<NamelessFile>(fd, room);
    };
}

} // namespace skua::raft
