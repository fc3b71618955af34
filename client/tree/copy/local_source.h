// LocalSource: the bytes of a local file or pipe for the client library: some MiB read ahead by io_uring, holes
// as holes. Keeps the sum of what it gave.
//
//   LocalSource source(ring, buffers, fd);  ...  putFile(..., source);  co_await source.close();
//
// close() before it dies, always: reads may be under way. The descriptor stays the caller's.
#pragma once

#include <deque>
#include <memory>
#include "client/tree/copy/sum.h"
#include "core/async/ring.h"

namespace skua::client {

inline constexpr std::size_t kLocalBuffer = 2u << 20; // of the pool that is handed in

class LocalSource final : public Source {
public:
    // A regular file is read up to the size that it has now. An empty one, a pipe or a terminal is read until it ends.
    LocalSource(Ring& ring, BufferPool& buffers, int fd, bool with_sum = false);
    Task<Result<Some>> next() override;
    // A regular file without holes whose sum nobody wants.
    Direct direct() override;
    void taken(u64 bytes) override;
    u64 knownData() const override { return sparse_ ? 0 : size_ - std::min(size_, next_); }
    Task<> close();

    std::string name = "standard input"; // for messages
    u64* counter = nullptr;              // is raised by what is given, for progress
    Sum sum;                             // of what was given, if asked for

private:
    struct Slot {
        u64 at = 0, hole = 0;
        std::size_t want = 0, got = 0;
        Buffer buffer;
        Result<> result = Ok{};
        Event ready;
    };
    void topUp();
    // The next data at or behind next_; size_ if only a hole follows.
    Result<u64> nextData() const;
    bool shrunk() const; // since it was opened
    Task<> readSlot(Slot* slot);

    Ring& ring_;
    BufferPool& buffers_;
    const int fd_;
    const bool with_sum_;
    bool positioned_ = false, sparse_ = false, ended_ = false;
    u64 size_ = 0, next_ = 0;
    std::deque<std::unique_ptr<Slot>> slots_;
    std::unique_ptr<Slot> current_; // whose bytes the caller has
    TaskGroup reads_;
};

} // namespace skua::client
