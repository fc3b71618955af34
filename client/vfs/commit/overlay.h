// Overlay: the bytes of a file that were written here and are not committed yet, by their place in it.
//
//   offset  0        4096            1 MiB         3 MiB
//           | bytes  | (not ours)    | zero        | sent     |        extents: disjoint, in order
//
// Later writes win. Bytes that block services have already may be evicted: such an extent is `sent`, and its
// Source reads them back. Pure, but for where memory comes from.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>
#include "core/async/buffer.h"
#include "core/async/task.h"
#include "core/base/result.h"

namespace skua::vfs {

// Where bytes of a file can be had that are not here any more, by their place in the file.
class Source {
public:
    virtual ~Source() = default;
    virtual Task<Result<std::vector<Buffer>>> read(u64 offset, u64 length) = 0; // all of it
};

class Overlay {
public:
    using Allocate = std::function<Result<Buffer>(std::size_t)>;
    struct Extent {
        u64 length = 0;
        Buffer bytes;                         // may have room for more than `length`; empty: zeros, or sent
        std::shared_ptr<Source> source{};     // sent
        mutable std::weak_ptr<Buffer> lent{}; // alive while anybody has bytes from lend()
        // Bytes that never change, so another thread may read them. The overlay's own thread must release them.
        Buffer lend(u64 from, u64 size) const;
        bool held() const { return !bytes.empty(); }
        bool sent() const { return source != nullptr; }
        bool zero() const { return !held() && !sent(); }
    };
    explicit Overlay(Allocate allocate) : allocate_(std::move(allocate)) {}

    // NoSpace: nothing was changed beyond what was written before memory ran out.
    // `copy`: empty, or a buffer that begins with the same bytes, and that the overlay may keep.
    Result<> write(u64 offset, std::span<const u8> bytes, Buffer copy = {});
    void zero(u64 offset, u64 length);
    // Nothing is left at or behind `size`.
    void truncate(u64 size);
    // [from, to), all of it data, is with `source` from now on.
    void send(u64 from, u64 to, std::shared_ptr<Source> source);
    // The same back: `bytes` as long as the sent extent at `offset`.
    void restore(u64 offset, Buffer bytes);
    bool anySent() const;
    // The first `size` bytes, with zeros where none are held.
    std::string flat(u64 size) const;
    void clear();

    bool empty() const { return extents_.empty(); }
    u64 bytes() const { return bytes_; } // with data, sent ones too
    const std::map<u64, Extent>& extents() const { return extents_; }
    // What `offset` is in, and how far that reaches, at most to `most`; null: nothing of ours.
    struct Run {
        const Extent* extent = nullptr;
        u64 end = 0;
    };
    Run at(u64 offset, u64 most) const;
    // How far data reaches without a gap from `offset` on; `offset` itself if there is none.
    u64 contiguous(u64 offset, u64 most) const;

    struct Piece {
        u64 from = 0, to = 0;
        bool written = false;           // False: the overlay has nothing there.
        Buffer bytes;                   // lent; empty unless they are held
        std::shared_ptr<Source> source; // if they were sent
    };
    // All of [from, to), in order. Later changes of the overlay do not change the pieces.
    std::vector<Piece> pieces(u64 from, u64 to) const;
    // Calls with(from, to, extent or null) for all of [from, to), in order.
    template <class F>
    void each(u64 from, u64 to, F with) const {
        auto it = extents_.upper_bound(from);
        if (it != extents_.begin()) --it;
        for (u64 at = from; at < to;) {
            while (it != extents_.end() && it->first + it->second.length <= at) ++it;
            if (it == extents_.end() || it->first >= to) return with(at, to, static_cast<const Extent*>(nullptr), u64{0});
            if (it->first > at) {
                with(at, it->first, static_cast<const Extent*>(nullptr), u64{0});
                at = it->first;
            }
            const u64 end = std::min(to, it->first + it->second.length);
            with(at, end, &it->second, at - it->first);
            at = end;
        }
    }

private:
    void cutOut(u64 from, u64 to);

    Allocate allocate_;
    std::map<u64, Extent> extents_;
    u64 bytes_ = 0;
};

} // namespace skua::vfs
