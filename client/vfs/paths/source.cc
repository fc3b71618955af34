#include "client/vfs/paths/source.h"

namespace skua::client {

Task<Result<Source::Some>> MemorySource::next() {
    Some some;
    if (!given_) some.bytes = {reinterpret_cast<const u8*>(bytes_.data()), bytes_.size()};
    given_ = true;
    co_return some;
}

Task<Result<Source::Some>> ReaderSource::next() {
    constexpr u64 kStep = 4u << 20;
    Some some;
    if (given_ == pieces_.size()) {
        pieces_.clear();
        given_ = 0;
        if (at_ >= reader_.size()) co_return some;
        auto data = co_await reader_.seekData(at_);
        if (!data && data.code() != Code::NoAttribute) co_return data.error();
        const u64 next = data ? *data : reader_.size();
        if (next > at_) {
            some.hole = next - at_;
            at_ = next;
            co_return some;
        }
        CO_TRY(const u64 hole, co_await reader_.seekHole(at_, at_ + kStep));
        CO_TRY(pieces_, co_await reader_.pieces(at_, hole - at_));
        if (pieces_.empty()) co_return Error(Code::Corrupt, "the file is shorter than its size says");
    }
    const Buffer& piece = pieces_[given_++];
    at_ += piece.size();
    some.bytes = piece.span();
    co_return some;
}

Task<Result<>> appendAll(FileWriter& writer, Source& source) {
    source.begin(writer);
    for (;;) {
        const Source::Direct direct = source.direct();
        if (direct.bytes == 0) break;
        CO_TRY(const u64 taken, co_await writer.appendFrom(direct.read, direct.at, direct.bytes));
        source.taken(taken);
        if (taken == 0) break;
    }
    for (;;) {
        CO_TRY(Source::Some some, co_await source.next());
        if (some.hole > 0) {
            CO_TRY_OK(co_await writer.skip(some.hole));
        } else if (some.bytes.empty()) {
            break;
        } else {
            CO_TRY_OK(co_await writer.append(some.bytes));
        }
    }
    co_return Ok{};
}

} // namespace skua::client
