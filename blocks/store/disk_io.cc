#include "blocks/store/disk_io.h"

#include "core/data/slow.h"

namespace skua::blocks {

namespace {
// A commit, a compaction and a change of a segment file can each hold one thread. The fourth is for reads.
constexpr unsigned kBlockingThreads = 4;
constexpr unsigned kOwnRingEntries = 256;
constexpr u64 kSeeksOfASync = 4; // if the file system commits its journal
} // namespace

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

Task<Result<>> DiskIo::writeAll(int fd, const std::vector<Buffer>& parts, u64 at) {
    std::vector<iovec> all;
    all.reserve(parts.size());
    for (const Buffer& part : parts) all.push_back({part.data(), part.size()});
    return transfer(Access::kWrite, fd, std::move(all), at);
}

Task<Result<>> DiskIo::transfer(Access access, int fd, std::vector<iovec> parts, u64 at) {
    const bool reads = access == Access::kRead;
    u64 end = at;
    for (const iovec& part : parts) end += part.iov_len;
    for (std::span<iovec> left(parts); !left.empty();) {
        const auto begin = [=](Ring& ring) { return reads ? ring.readv(fd, left, at) : ring.writev(fd, left, at); };
        auto some = submit(access, hardDiskNs(1, end - at), begin);
        const Result<int> n = co_await std::move(some);
        if (!n && reads) co_return Error(Code::Io, n.error().detail);
        if (!n) co_return n.error();
        if (*n <= 0 && reads) co_return Error(Code::Io, "a segment ended early");
        if (*n <= 0) co_return Error(Code::NoSpace, "a short write");
        std::size_t done = static_cast<std::size_t>(*n);
        at += done;
        for (; !left.empty() && done >= left[0].iov_len; left = left.subspan(1)) done -= left[0].iov_len;
        if (done > 0) left[0] = {static_cast<u8*>(left[0].iov_base) + done, left[0].iov_len - done};
    }
    co_return Ok{};
}

Task<Result<int>> DiskIo::sync(int fd) {
    return submit(Access::kWrite, hardDiskNs(kSeeksOfASync, 0), [=](Ring& ring) { return ring.sync(fd); });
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
