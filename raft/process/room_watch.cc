#include "raft/process/room_watch.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <algorithm>
#include <chrono>
#include <thread>
#include "core/base/log.h"
#include "raft/log/backlog_files.h"

namespace skua::raft {

namespace {

constexpr u64 kRoomCheckNs = 400 * kMillisecond;
constexpr u64 kMostLeastRoom = 1u << 30;
constexpr u64 kLeastToStart = 8u << 20;
constexpr u64 kRoomSaidNs = kMinute; // what it says in the log, at most so often
// A start on a full disk takes a new segment, and rows must be flushed before an old one can go.
constexpr u64 kReserveBytes = kSegmentBytes / 4 * 5;

struct Room {
    u64 free = 0, least = 0;
};

Room roomOf(const DataDir& folder) {
    struct statvfs st;
    if (statvfs(folder.path().c_str(), &st) != 0) return {~0ull, 0}; // other calls will say what is wrong
    return {st.f_bavail * st.f_frsize, std::clamp<u64>(st.f_blocks * st.f_frsize / 20, 2 * kSegmentBytes, kMostLeastRoom)};
}

// It blocks.
bool makeReserve(const std::string& reserve) {
    const int fd = ::open(reserve.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return false;
    const bool fine = posix_fallocate(fd, 0, static_cast<off_t>(kReserveBytes)) == 0;
    ::close(fd);
    if (!fine) ::unlink(reserve.c_str());
    return fine;
}

void giveUp(const std::string& reserve) {
    if (::unlink(reserve.c_str()) == 0) log::warn("reserve given up file={}", reserve);
}

} // namespace

void waitForRoomToStart(const DataDir& folder) {
    if (roomOf(folder).free < kReserveBytes) giveUp(folder.reservePath());
    for (u64 waited = 0;; waited++) {
        const u64 free = roomOf(folder).free;
        if (free >= kLeastToStart) return;
        if (waited % 60 == 0)
            log::error("disk full, waiting for room to start dir={} free_kib={} wanted_kib={}", folder.path(), free >> 10,
                       kLeastToStart >> 10);
        std::this_thread::sleep_for(std::chrono::seconds(1));
    }
}

bool RoomWatch::tight() const {
    const Room room = roomOf(folder_);
    return room.free < 4 * room.least;
}

bool RoomWatch::sparesDisk() const { return frugal_ && roomOf(folder_).free >= 4 * kMostLeastRoom; }

MakeBacklogFile RoomWatch::backlogFiles(const store::KvRocksdb& rows) const {
    const auto limit = [this, &rows](u64 used) { return backlogLimit(rows.bytesOnDisk(), roomOf(folder_).free, used); };
    return backlogFilesIn(folder_.path(), limit, [this] { return tight(); });
}

bool RoomWatch::lookAtFolder(Server& server) {
    const std::string lost = folder_.lost();
    if (lost == lost_) return lost.empty();
    lost_ = lost;
    if (lost.empty()) {
        log::info("folder is there again dir={}", folder_.path());
        server.setTrouble(kFolderTrouble, {});
        return true;
    }
    log::error("folder was removed or replaced, so new data is lost when this process ends dir={} why=\"{}\"", folder_.path(),
               lost);
    server.setTrouble(kFolderTrouble,
                      fmt::format("its folder {} was removed or replaced while the server runs ({}). Put it back; if it is lost, "
                                  "stop the server (`skua cluster kill {}`) and run `skua admin replace-server {}`. If {} is the "
                                  "only member of a group, first copy the files elsewhere: they can be read until it stops",
                                  folder_.path(), lost, name_, name_, name_));
    return false;
}

Task<> RoomWatch::watch(Server& server, const SegmentLog& log, store::KvRocksdb& rows, Event& changed) {
    for (bool reserved = false;;) {
        const Room room = roomOf(folder_);
        const bool none = log.cramped() || rows.waitsForRoom(), there = lookAtFolder(server);
        const bool low = none || !there || room.free < room.least + (server.low() ? room.least / 4 : 0);
        if (low != server.low()) {
            server.setLow(low);
            changed.pulse();
            const bool say = ring_.now().value >= said_.value + kRoomSaidNs;
            if (say && low && there)
                log::error("disk almost full, leading only groups that no other server can lead dir={} free_mib={} wanted_mib={}",
                           folder_.path(), room.free >> 20, room.least >> 20);
            else if ((say || !low) && there) log::info("disk has room again dir={} free_mib={}", folder_.path(), room.free >> 20);
            if (low) said_ = ring_.now();
        }
        if (none && room.free < kReserveBytes) {
            giveUp(folder_.reservePath());
            reserved = false;
        } else if (!low && !reserved && !sparesDisk()) {
            auto job = offload_.run([&] { reserved = makeReserve(folder_.reservePath()); });
            co_await job;
        }
        co_await sleepFor(ring_, toNextMultiple(ring_.now(), kRoomCheckNs));
    }
}

} // namespace skua::raft
