// Sum: tells whether two streams of bytes are the same (XXH3, 128 bits), for `cp --verify`. A long run of zeros is the same
// whether it comes as bytes or as a hole, which costs nothing.
#pragma once

#include <array>
#include "client/vfs/paths/source.h"

struct XXH3_state_s;

namespace skua::client {

class Sum {
public:
    Sum();
    ~Sum();
    Sum(const Sum&) = delete;
    void add(std::span<const u8> bytes);
    void addZeros(u64 count);
    void add(const Source::Some& some) { some.hole > 0 ? addZeros(some.hole) : add(some.bytes); }
    using Value = std::array<u64, 2>;
    Value value() const;

private:
    void endPiece();

    XXH3_state_s *all_, *piece_;
    u64 size_ = 0;
    bool zero_ = true; // the piece, so far
};

// Reads all that the source still has.
Task<Result<Sum::Value>> sumOf(Source& source);

} // namespace skua::client
