#include "s3/ops/spool.h"

#include <fcntl.h>
#include <unistd.h>
#include <cstring>

namespace skua::s3 {

namespace {

constexpr u64 kSlowNs = kSecond; // A sender that takes longer for a span gives back the memory for writing.

} // namespace

Spool::~Spool() {
    for (const Piece& piece : pieces_) call_.rooms.spool.give(piece.bytes.size());
    call_.rooms.writing.give(writing_);
    if (file_ >= 0) ::close(file_);
}

void Spool::feed(client::FileWriter& writer) {
    writer_ = &writer;
    if (size_) writer.expect(*size_);
}

Task<Outcome<>> Spool::onFile(bool writes, Buffer bytes, u64 offset) {
    const std::string& folder = call_.rooms.spool_folder;
    int error = 0;
    const std::function<void()> work = [&] {
        if (file_ < 0) file_ = ::open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
        if (file_ < 0) error = errno;
        for (std::size_t done = 0; error == 0 && done < bytes.size();) {
            const auto at = static_cast<off_t>(offset + done);
            const std::span<u8> rest = bytes.span().subspan(done);
            const ssize_t n =
                writes ? ::pwrite(file_, rest.data(), rest.size(), at) : ::pread(file_, rest.data(), rest.size(), at);
            if (n > 0) done += static_cast<std::size_t>(n);
            else error = n < 0 ? errno : EIO;
        }
    };
    Offload::Job job = call_.helpers.run(work);
    co_await job;
    if (error == 0) co_return Ok{};
    co_return Fault(Why::SlowDown,
                    "The gateway cannot keep the upload in its --spool folder: " + std::string(std::strerror(error)) + ".");
}

Task<Outcome<>> Spool::keep(Buffer bytes) {
    Piece piece{bytes, bytes.size()};
    if (!call_.rooms.spool.tryTake(piece.size)) {
        piece = {Buffer(), bytes.size(), std::exchange(fileEnd_, fileEnd_ + bytes.size())};
        CO_TRY_OK(co_await onFile(true, bytes, piece.offset));
    }
    gathered_ += piece.size;
    pieces_.push_back(std::move(piece));
    co_return Ok{};
}

Task<Outcome<Buffer>> Spool::takeOut() {
    const Piece piece = pieces_.front();
    pieces_.pop_front();
    if (pieces_.empty()) fileEnd_ = 0;
    call_.rooms.spool.give(piece.bytes.size());
    if (!piece.bytes.empty()) co_return piece.bytes;
    const Buffer bytes = Buffer::allocate(piece.size);
    CO_TRY_OK(co_await onFile(false, bytes, piece.offset));
    co_return bytes;
}

Task<> Spool::gather(Outcome<>& outcome, Event& done) {
    while (outcome && !ended_ && gathered_ < writer_->spanLength()) {
        const Outcome<Buffer> bytes = co_await from_.next();
        if (!bytes) outcome = bytes.error();
        else if (bytes->empty()) ended_ = true;
        else outcome = co_await keep(*bytes);
    }
    done.set();
}

Task<Outcome<>> Spool::stopWriting() {
    const auto drained = co_await writer_->drain();
    call_.rooms.writing.give(std::exchange(writing_, 0));
    CO_TRY_OK(drained);
    co_return Ok{};
}

// While the next span arrives, the earlier ones are being written.
Task<Outcome<>> Spool::nextSpan() {
    Room& room = call_.rooms.writing;
    Outcome<> gathered = Ok{}, written = Ok{};
    Event done;
    TaskGroup gathering;
    gathering.spawn(gather(gathered, done));
    if (writing_ > 0) {
        auto soon = done.wait(call_.tree.client.clock, kSlowNs);
        const bool fast = co_await soon;
        if (!fast || room.wanted()) written = co_await stopWriting();
    }
    co_await gathering.all();
    CO_TRY_OK(written);
    CO_TRY_OK(gathered);
    due_ = std::min(gathered_, writer_->spanLength());
    // That is enough for the span with three copies, or for two spans with parity.
    const u64 memory = 3 * (size_ ? due_ : writer_->spanLength());
    if (due_ > 0 && writing_ == 0) { CO_TRY(writing_, co_await room.take(memory)); }
    co_return Ok{};
}

Task<Outcome<Buffer>> Spool::next() {
    if (!writer_) co_return co_await from_.next();
    if (due_ == 0) CO_TRY_OK(co_await nextSpan());
    if (due_ == 0) co_return Buffer();
    if (rest_.empty()) { CO_TRY(rest_, co_await takeOut()); }
    const Buffer bytes = rest_.slice(0, std::min<u64>(due_, rest_.size()));
    rest_ = bytes.size() == rest_.size() ? Buffer() : rest_.slice(bytes.size(), rest_.size() - bytes.size());
    due_ -= bytes.size();
    gathered_ -= bytes.size();
    co_return bytes;
}

Task<Outcome<Attributes>> spoolObject(Call& call, const NewObject& object, SummedUpload& from, std::optional<u64> size) {
    Spool spool(call, from, size);
    const Outcome<Attributes> stored = co_await storeObject(call.tree, object, spool);
    co_await from.settle();
    co_return stored;
}

} // namespace skua::s3
