#include "raft/log/backlog_files.h"

#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>
#include "core/base/log.h"

namespace skua::raft {
namespace {

struct BacklogRoom {
    u64 left = 0;
    std::function<bool()> tight;
};

class NamelessFile final : public BacklogFile {
public:
    NamelessFile(int fd, std::shared_ptr<BacklogRoom> room) : fd_(fd), room_(std::move(room)) {}
    NamelessFile(const NamelessFile&) = delete;
    ~NamelessFile() override {
        room_->left += size_;
        ::close(fd_);
    }

    bool append(std::string_view part) override {
        if (part.size() > room_->left || ::write(fd_, part.data(), part.size()) != std::ssize(part)) {
            log::info("no more log entries can be kept for a follower, so it will get a snapshot kept_bytes={}", size_);
            return false;
        }
        parts_.push_back({size_, part.size(), XXH3_64bits(part.data(), part.size())});
        size_ += part.size();
        room_->left -= part.size();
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

MakeBacklogFile backlogFilesIn(std::string dir, u64 most_bytes, std::function<bool()> disk_is_tight) {
    const auto room = std::make_shared<BacklogRoom>(BacklogRoom{most_bytes, std::move(disk_is_tight)});
    return [dir = std::move(dir), room]() -> std::unique_ptr<BacklogFile> {
        const int fd = room->tight() ? -1 : ::open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
        return fd < 0 ? nullptr : std::make_unique<NamelessFile>(fd, room);
    };
}

} // namespace skua::raft
