#include "client/tree/copy/local_source.h"

#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>
#include "client/tree/copy/local_files.h"

namespace skua::client {

namespace {
constexpr std::size_t kAhead = 4;       // buffers being read or waiting
constexpr u64 kDirectMost = 256u << 20; // at a time, so that progress shows

Error shorter() { return Error(Code::Io, "the file became shorter while it was copied; copy it again"); }
} // namespace

LocalSource::LocalSource(Ring& ring, BufferPool& buffers, int fd, bool with_sum)
    : ring_(ring), buffers_(buffers), fd_(fd), with_sum_(with_sum) {
    struct stat st;
    if (fstat(fd, &st) != 0) return; // the first read says why
    const off_t from = ::lseek(fd, 0, SEEK_CUR);
    positioned_ = S_ISREG(st.st_mode) && from >= 0;
    if (!positioned_) return;
    next_ = static_cast<u64>(from);
    size_ = static_cast<u64>(st.st_size);
    sparse_ = static_cast<u64>(st.st_blocks) * 512 < size_;
}

LocalSource::Direct LocalSource::direct() {
    if (!positioned_ || sparse_ || with_sum_ || next_ >= size_) return {};
    const auto read = [fd = fd_](u64 at, std::span<const iovec> into) -> Result<> {
        std::vector<iovec> all(into.begin(), into.end());
        for (std::span left(all); !left.empty();) {
            const ssize_t n = ::preadv(fd, left.data(), static_cast<int>(left.size()), static_cast<off_t>(at));
            if (n < 0 && errno == EINTR) continue;
            if (n < 0) return Error(fromErrno(errno), std::strerror(errno));
            if (n == 0) return shorter();
            at += static_cast<u64>(n);
            consume(left, static_cast<std::size_t>(n));
        }
        return Ok{};
    };
    return {next_, std::min(size_ - next_, kDirectMost), read};
}

void LocalSource::taken(u64 bytes) {
    next_ += bytes;
    if (counter) *counter += bytes;
}

bool LocalSource::shrunk() const {
    struct stat now;
    return fstat(fd_, &now) == 0 && static_cast<u64>(now.st_size) < size_;
}

Result<u64> LocalSource::nextData() const {
    const off_t data = ::lseek(fd_, static_cast<off_t>(next_), SEEK_DATA);
    if (data >= 0) return std::min(size_, static_cast<u64>(data));
    if (errno != ENXIO) return localError(name + ": its holes cannot be found");
    if (shrunk()) return withPath(shorter(), name);
    return size_;
}

void LocalSource::topUp() {
    while (!ended_ && slots_.size() < kAhead && (positioned_ || slots_.empty() || slots_.back()->ready.isSet())) {
        auto slot = std::make_unique<Slot>();
        slot->at = next_;
        slot->want = kLocalBuffer;
        if (positioned_ && size_ > 0) {
            if (next_ >= size_) {
                ended_ = true;
                return;
            }
            slot->want = static_cast<std::size_t>(std::min<u64>(kLocalBuffer, size_ - next_));
            if (sparse_) {
                const Result<u64> from = nextData();
                if (!from || *from > next_) {
                    if (from) slot->hole = *from - next_;
                    else slot->result = from.error();
                    slot->ready.set();
                    ended_ = !from;
                    next_ = from ? *from : next_;
                    slots_.push_back(std::move(slot));
                    continue;
                }
                // Where that cannot be said, zeros are read as any bytes.
                const off_t hole = ::lseek(fd_, static_cast<off_t>(next_), SEEK_HOLE);
                if (hole > static_cast<off_t>(next_))
                    slot->want = static_cast<std::size_t>(std::min<u64>(slot->want, static_cast<u64>(hole) - next_));
            }
        }
        slot->buffer = buffers_.take();
        next_ += slot->want;
        slots_.push_back(std::move(slot));
        reads_.spawn(readSlot(slots_.back().get()));
    }
}

Task<> LocalSource::readSlot(Slot* slot) {
    while (slot->got < slot->want) {
        const u64 at = positioned_ ? slot->at + slot->got : ~0ull;
        auto read = ring_.read(fd_, slot->buffer.data() + slot->got, slot->want - slot->got, at);
        const auto n = co_await read;
        if (!n) slot->result = withPath(n.error(), name);
        // Files of /sys say more than they have; one that lost its end since is half of two files.
        else if (*n == 0 && positioned_ && shrunk()) slot->result = withPath(shorter(), name);
        if (!n || *n == 0) {
            ended_ = true;
            break;
        }
        slot->got += static_cast<std::size_t>(*n);
    }
    slot->ready.set();
    if (!positioned_) topUp();
}

Task<Result<Source::Some>> LocalSource::next() {
    Some some;
    current_.reset();
    topUp();
    if (slots_.empty()) co_return some;
    Slot& slot = *slots_.front();
    auto ready = slot.ready.wait();
    (void)co_await ready;
    if (!slot.result) co_return slot.result.error();
    current_ = std::move(slots_.front());
    slots_.pop_front();
    topUp();
    some.hole = current_->hole;
    if (some.hole == 0) some.bytes = {current_->buffer.data(), current_->got};
    if (with_sum_) sum.add(some);
    if (counter) *counter += some.hole + some.bytes.size();
    co_return some;
}

Task<> LocalSource::close() {
    ended_ = true;
    co_await reads_.all();
}

} // namespace skua::client
