#include "blocks/store/disk_opener.h"

#include <fmt/format.h>
#include <set>
#include "core/base/durable.h"
#include "core/base/log.h"

namespace skua::blocks {

namespace {
constexpr u64 kStartPatienceNs = 3 * kSecond, kTryAgainNs = kSecond;
const std::set<std::string> kDiskEntries = {"FORMAT", "FORMAT.new", "LOCK",       "index",   "segments",
                                            "scrub",  "scrub.new",  "lost+found", "journal", "journal.new"};
} // namespace

Task<Result<>> DiskOpener::start(std::vector<std::string> dirs, bool waits_for_mounts) {
    for (std::size_t i = 0; i < dirs.size(); i++) ring_.spawn(keepTrying(i, dirs[i]));
    const u64 until = ring_.now().value + kStartPatienceNs;
    for (u64 now = ring_.now().value; tried_ < dirs.size() && now < until; now = ring_.now().value) {
        auto one = progress_.wait(ring_, until - now);
        (void)co_await one;
    }
    started_ = true;
    progress_.pulse();
    if (failed_ == dirs.size() && (notMounted_ == 0 || !waits_for_mounts)) co_return failure_;
    co_return Ok{};
}

DiskOpener::Attempt DiskOpener::attempt(const std::string& dir) const {
    auto disk = Disk::open(dir, cluster_);
    if (!disk) return {nullptr, disk.error(), true};
    durable::makeFolderPrivate(dir, kDiskEntries);
    auto loaded = service_.load(std::move(*disk), options_);
    if (loaded) return {std::move(*loaded), {}, false};
    return {nullptr, loaded.error(), loaded.code() == Code::Unavailable};
}

Task<> DiskOpener::keepTrying(std::size_t number, std::string dir) {
    service_.setTrouble(dir, fmt::format("The disk {} is still being opened, so its blocks are missing. If this lasts for more "
                                         "than a few minutes, check the disk.",
                                         dir));
    Offload thread(ring_, 1, "open disk");
    std::string said;
    for (bool first = true;; first = false) {
        Attempt made;
        auto job = thread.run([&] { made = attempt(dir); });
        co_await job;
        // New disks get their numbers in the order in which they are added, and that should be the order of --dir.
        while (!started_ && tried_ < number) {
            auto earlier = progress_.wait();
            (void)co_await earlier;
        }
        if (first) {
            tried_++;
            progress_.pulse();
        }
        if (made.disk) {
            service_.setTrouble(dir, {});
            service_.add(std::move(made.disk));
            co_return;
        }
        if (first) {
            failed_++;
            if (made.again && made.error.code == Code::NotFound) notMounted_++;
            failure_ = made.error;
        }
        const std::string why = made.error.detail.empty() ? made.error.message() : made.error.detail;
        if (why != std::exchange(said, why)) log::error("disk not opened dir={} error=\"{}\"", dir, why);
        service_.setTrouble(dir, fmt::format("The disk {} could not be opened, so its blocks are missing: {}", dir, why));
        if (!made.again) co_return;
        co_await sleepFor(ring_, kTryAgainNs);
        if (service_.stopping()) co_return;
    }
}

} // namespace skua::blocks
