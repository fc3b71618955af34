#include "fuse/kernel/zero_copy.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>
#include "core/base/log.h"
#include "fuse/kernel/abi.h"

namespace skua::fuse {

namespace {

constexpr unsigned kMostSlots = 1u << 14; // of a ring's buffer table
constexpr int kPipeBytes = 1 << 20;

bool command(Ring& ring, int device, u32 operation, const abi::CommandArgs& args) {
    struct Answer final : Completion {
        void complete(int r) override { result = r, done = true; }
        int result = 0;
        bool done = false;
    } answer;
    io_uring_sqe* sqe = ring.entry();
    io_uring_prep_rw(IORING_OP_URING_CMD, sqe, device, nullptr, 0, 0);
    sqe->cmd_op = operation;
    std::memcpy(reinterpret_cast<std::byte*>(sqe) + offsetof(io_uring_sqe, cmd), &args, sizeof args);
    io_uring_sqe_set_data(sqe, static_cast<Completion*>(&answer));
    ring.runUntil(answer.done);
    return answer.result == 0;
}

} // namespace

ZeroCopy::~ZeroCopy() {
    closePipe();
    for (std::byte* pool : pools_) ::munmap(pool, poolBytes_);
}

void ZeroCopy::begin(Ring& ring, int device, Shape shape) {
    const auto queues = static_cast<u16>(std::min<unsigned>(shape.queues, kMostSlots / shape.entries));
    poolBytes_ = shape.entries * shape.payload;
    if (poolBytes_ > UINT32_MAX || !openPipe() || io_uring_register_buffers_sparse(&ring.raw(), queues * shape.entries) != 0)
        return;
    for (u16 queue = 0; queue < queues; queue++) {
        void* pool = ::mmap(nullptr, poolBytes_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        if (pool == MAP_FAILED) return;
        (void)::madvise(pool, poolBytes_, MADV_NOHUGEPAGE); // most places are hardly ever used
        abi::CommandArgs add{}, give{};
        add.flags = abi::kZeroCopyQueue;
        add.queue = give.queue = queue;
        give.poolOrSlot = reinterpret_cast<u64>(pool);
        give.poolBytes = static_cast<u32>(poolBytes_);
        // If only the pool is refused, the kernel refuses the entries too, and uses /dev/fuse.
        if (!command(ring, device, abi::kAddQueue, add) || !command(ring, device, abi::kAddPool, give)) {
            ::munmap(pool, poolBytes_);
            return;
        }
        pools_.push_back(static_cast<std::byte*>(pool));
    }
}

bool ZeroCopy::openPipe() {
    if (pipe_[0] >= 0) return true;
    if (::pipe2(pipe_, O_CLOEXEC | O_NONBLOCK) < 0) return false;
    ::fcntl(pipe_[0], F_SETPIPE_SZ, kPipeBytes); // a smaller pipe only needs more calls
    return true;
}

void ZeroCopy::closePipe() {
    for (int& end : pipe_)
        if (end >= 0) ::close(std::exchange(end, -1));
}

// Moves the first of these bytes to `at` in the slot's pages. Returns how many, or 0 after an error.
std::size_t ZeroCopy::pass(Ring& ring, u16 slot, std::size_t at, std::span<const iovec> bytes) {
    const ssize_t held = openPipe() ? ::vmsplice(pipe_[1], bytes.data(), bytes.size(), SPLICE_F_NONBLOCK) : 0;
    if (held <= 0) return 0;
    io_uring_sqe* sqe = ring.entry();
    io_uring_prep_read_fixed(sqe, pipe_[0], reinterpret_cast<void*>(at), static_cast<unsigned>(held), ~0ull, slot);
    sqe->rw_flags = RWF_NOWAIT; // so the read has ended when it is submitted
    while (io_uring_sq_ready(&ring.raw()) > 0)
        if (io_uring_submit(&ring.raw()) < 0) io_uring_get_events(&ring.raw());
    if (int left = 0; ::ioctl(pipe_[0], FIONREAD, &left) == 0 && left == 0) return static_cast<std::size_t>(held);
    closePipe();
    return 0;
}

bool ZeroCopy::fill(Ring& ring, u16 slot, std::span<const iovec> bytes) {
    std::vector<iovec> all;
    for (const iovec& part : bytes)
        if (part.iov_len > 0) all.push_back(part);
    std::size_t at = 0;
    for (std::span<iovec> left(all); !left.empty();) {
        std::size_t done = pass(ring, slot, at, left);
        if (done == 0) {
            log::error("a read failed, because its bytes could not be put into the page cache; mount with zero_copy=no");
            return false;
        }
        at += done;
        for (; !left.empty() && done >= left[0].iov_len; left = left.subspan(1)) done -= left[0].iov_len;
        if (done > 0) left[0] = {static_cast<u8*>(left[0].iov_base) + done, left[0].iov_len - done};
    }
    return true;
}

} // namespace skua::fuse
