#include "blocks/store/disk_io.h"

#include "core/data/slow.h"

namespace skua::blocks {

namespace {
// A commit, a compaction and a change of a segment file can each hold one thread. The fourth is for reads.
constexpr unsigned kBlockingThreads = 4;
constexpr unsigned kOwnRingEntries = 256;
constexpr u64 kSeeksOfASync = 4; // if the file system commits its journal
} // namespace

class DiskIo::UnderWay {
public:
    UnderWay(DiskIo& io, Access access)
        : io_(io), list_(io.began_[static_cast<std::size_t>(access)]), place_(list_.insert(list_.end(), io.ticks_)) {}
    ~UnderWay() {
        list_.erase(place_);
        if (io_.closed_) io_.ended_.pulse();
    }
    UnderWay(const UnderWay&) = delete;

private:
    DiskIo& io_;
    std::list<u64>& list_;
    const std::list<u64>::iterator place_;
};

DiskIo::DiskIo(Ring& ring) : ring_(ring), offload_(ring, kBlockingThreads, "disk") {}

Result<> DiskIo::start() { return own_.emplace(ring_, 1, "disk ring", RingOptions{.entries = kOwnRingEntries}).start(); }

template <class Begin>
Task<Result<int>> DiskIo::submit(Access access, u64 reference_ns, Begin begin) {
    const UnderWay counted(*this, access);
    const Monotonic began = ring_.now();
    Result<int> result = 0;
    if (own_) {
        const int n = co_await own_->submit(begin);
        result = n;
        if (n < 0) result = kernelError(n);
    } else {
        Operation operation = begin(ring_);
        result = co_await operation;
    }
    meter_.add(began, ring_.now(), reference_ns);
    co_return result;
}

Task<Result<int>> DiskIo::readv(int fd, std::span<const iovec> into, u64 at) {
    std::size_t size = 0;
    for (const iovec& part : into) size += part.iov_len;
    return submit(Access::kRead, hardDiskNs(1, size), [=](Ring& ring) { return ring.readv(fd, into, at); });
}

Task<Result<>> DiskIo::writeAll(int fd, std::vector<Buffer> parts, u64 at) {
    std::vector<iovec> all;
    all.reserve(parts.size());
    u64 end = at;
    for (const Buffer& part : parts) {
        all.push_back({part.data(), part.size()});
        end += part.size();
    }
    for (std::span<iovec> left(all); !left.empty();) {
        auto write = submit(Access::kWrite, hardDiskNs(1, end - at), [=](Ring& ring) { return ring.writev(fd, left, at); });
        CO_TRY(const int n, co_await std::move(write));
        if (n <= 0) co_return Error(Code::NoSpace, "a short write");
        std::size_t done = static_cast<std::size_t>(n);
        at += done;
        for (; !left.empty() && done >= left[0].iov_len; left = left.subspan(1)) done -= left[0].iov_len;
        if (done > 0) left[0] = {static_cast<u8*>(left[0].iov_base) + done, left[0].iov_len - done};
    }
    co_return Ok{};
}

Task<Result<int>> DiskIo::sync(int fd) {
    return submit(Access::kWrite, hardDiskNs(kSeeksOfASync, 0), [=](Ring& ring) { return ring.sync(fd); });
}

Task<Result<>> DiskIo::run(Access access, std::function<Result<>()> call) {
    if (closed_) co_return Error(Code::Unavailable, "stopping");
    const UnderWay counted(*this, access);
    Result<> result = Ok{};
    auto job = offload_.run([&] { result = call(); });
    co_await job;
    co_return result;
}

Task<> DiskIo::close(std::function<void()> last) {
    closed_ = true;
    while (!std::ranges::all_of(began_, [](const auto& list) { return list.empty(); })) {
        auto one = ended_.wait();
        (void)co_await one;
    }
    auto job = offload_.run(std::move(last));
    co_await job;
}

u64 DiskIo::waitedNs(Access access) const {
    const auto& list = began_[static_cast<std::size_t>(access)];
    return list.empty() ? 0 : (ticks_ - list.front()) * kSecond;
}

} // namespace skua::blocks
