#include "client/tree/copy/copy_out.h"

#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include "client/tree/copy/local_files.h"

namespace skua::client {

namespace {

constexpr u64 kStep = 4u << 20;    // asked of the reader at a time
constexpr u64 kWrites = 4;         // under way
constexpr u64 kSmall = 256u << 10; // files up to that are written without the ring

struct Out {
    Ring& ring;
    const OutOptions options;
    Semaphore permits{kWrites};
    TaskGroup writes{};
    Result<> result = Ok{};
};

Task<> writePieces(Out& out, u64 at, std::vector<Buffer> pieces) {
    std::vector<iovec> all;
    for (const Buffer& b : pieces) all.push_back({b.data(), b.size()});
    for (std::span left(all); !left.empty() && out.result;) {
        const std::span<const iovec> some = left.first(std::min<std::size_t>(left.size(), 512));
        const u64 where = out.options.positioned ? at : ~0ull;
        auto write = out.ring.writev(out.options.fd, some, where);
        (void)co_await write;
        if (write.result() == -EPIPE && out.options.pipeClosed) out.options.pipeClosed();
        if (write.result() <= 0) {
            out.result = write.result() == 0 ? Error(Code::NoSpace) : kernelError(write.result(), "writing");
            break;
        }
        at += static_cast<u64>(write.result());
        consume(left, static_cast<std::size_t>(write.result()));
    }
    if (out.options.positioned) out.permits.release();
}

// Into the page cache at once: for a small file that is far cheaper than a worker of the kernel's ring.
Result<> writeNow(int fd, u64 at, const std::vector<Buffer>& pieces) {
    for (const Buffer& b : pieces) {
        const ssize_t n = ::pwrite(fd, b.data(), b.size(), static_cast<off_t>(at));
        if (n != static_cast<ssize_t>(b.size())) return n < 0 ? kernelError(-errno, "writing") : Error(Code::NoSpace, "writing");
        at += b.size();
    }
    return Ok{};
}

Task<Result<>> copyAll(Out& out, FileReader& reader) {
    const OutOptions& o = out.options;
    u64 at = 0;
    while (at < reader.size() && out.result) {
        u64 some = kStep;
        // Holes are passed over where a file can have them.
        if (o.positioned) {
            auto data = co_await reader.seekData(at);
            if (!data && data.code() != Code::NoAttribute) co_return data.error();
            const u64 next = data ? *data : reader.size();
            if (o.sum) o.sum->addZeros(next - at);
            if (o.counter) *o.counter += next - at;
            at = next;
            if (at >= reader.size()) break;
            CO_TRY(const u64 hole, co_await reader.seekHole(at, at + kStep));
            some = std::min(kStep, hole - at);
        }
        CO_TRY(std::vector<Buffer> pieces, co_await reader.pieces(at, some));
        u64 bytes = 0;
        for (const Buffer& b : pieces) {
            if (o.sum) o.sum->add(b.span());
            bytes += b.size();
        }
        if (bytes == 0) co_return Error(Code::Corrupt, "the file is shorter than its size says");
        if (o.positioned && reader.size() <= kSmall) {
            CO_TRY_OK(writeNow(o.fd, at, pieces));
        } else if (o.positioned) {
            co_await out.permits.acquire();
            out.writes.spawn(writePieces(out, at, std::move(pieces)));
        } else {
            co_await writePieces(out, at, std::move(pieces));
        }
        at += bytes;
        if (o.counter) *o.counter += bytes;
    }
    co_return Ok{};
}

} // namespace

Task<Result<>> copyOut(Ring& ring, FileReader& reader, OutOptions options) {
    Out out{ring, options};
    auto copied = co_await copyAll(out, reader);
    co_await out.writes.all();
    if (!copied) co_return copied.error();
    CO_TRY_OK(out.result);
    struct stat now;
    if (options.positioned && ::fstat(options.fd, &now) != 0) co_return kernelError(-errno, "reading its size");
    const bool short_of = options.positioned && static_cast<u64>(now.st_size) != reader.size(); // a hole at the end
    if (short_of && ::ftruncate(options.fd, static_cast<off_t>(reader.size())) != 0)
        co_return kernelError(-errno, "setting the size");
    co_return Ok{};
}

} // namespace skua::client
