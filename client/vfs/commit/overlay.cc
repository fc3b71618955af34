#include "client/vfs/commit/overlay.h"

#include <algorithm>
#include <cstring>

namespace skua::vfs {

namespace {
constexpr u64 kSmall = 4096, kLarge = 1u << 20;
} // namespace

Buffer Overlay::Extent::lend(u64 from, u64 size) const {
    std::shared_ptr<Buffer> owner = lent.lock();
    if (!owner) lent = owner = std::make_shared<Buffer>(bytes);
    return Buffer(std::move(owner), bytes.slice(from, size).data(), size);
}

Result<> Overlay::write(u64 offset, std::span<const u8> bytes, Buffer copy) {
    // Held bytes are overwritten in place, because a small rest of them would keep their whole buffer.
    if (!copy.empty())
        each(offset, offset + bytes.size(), [&](u64, u64, const Extent* e, u64) {
            if (e && e->held()) copy = Buffer();
        });
    if (!copy.empty()) {
        cutOut(offset, offset + bytes.size());
        extents_[offset] = Extent{bytes.size(), std::move(copy), nullptr};
        bytes_ += bytes.size();
        return Ok{};
    }
    while (!bytes.empty()) {
        auto it = extents_.upper_bound(offset);
        auto before = it == extents_.begin() ? extents_.end() : std::prev(it);
        // Into bytes that are ours already.
        if (before != extents_.end() && offset < before->first + before->second.length && before->second.held()) {
            Extent& e = before->second;
            if (!e.lent.expired()) {
                TRY(Buffer own, allocate_(e.length));
                std::memcpy(own.data(), e.bytes.data(), e.length);
                e = Extent{e.length, std::move(own), nullptr};
            }
            const u64 at = offset - before->first, n = std::min<u64>(bytes.size(), e.length - at);
            std::memcpy(e.bytes.data() + at, bytes.data(), n);
            offset += n;
            bytes = bytes.subspan(n);
            continue;
        }
        // Behind them, where there is room.
        u64 previous = 0;
        if (before != extents_.end() && offset == before->first + before->second.length && before->second.held()) {
            Extent& e = before->second;
            previous = e.length;
            if (const u64 room = e.bytes.size() - e.length; room > 0) {
                const u64 n = std::min<u64>(bytes.size(), room);
                cutOut(offset, offset + n);
                std::memcpy(e.bytes.data() + e.length, bytes.data(), n);
                e.length += n;
                bytes_ += n;
                offset += n;
                bytes = bytes.subspan(n);
                continue;
            }
        }
        // A new extent, up to the next bytes that are ours. A growing file is given ever more room.
        u64 n = bytes.size();
        auto next = extents_.lower_bound(offset);
        while (next != extents_.end() && !next->second.held()) ++next;
        u64 room = std::clamp<u64>(std::max<u64>(n, previous * 2), std::min<u64>(n, kSmall), kLarge);
        if (next != extents_.end()) {
            n = std::min(n, next->first - offset);
            room = std::min(room, next->first - offset);
        }
        n = std::min(n, room);
        TRY(Buffer buffer, allocate_(room));
        cutOut(offset, offset + n);
        std::memcpy(buffer.data(), bytes.data(), n);
        extents_[offset] = Extent{n, std::move(buffer), nullptr};
        bytes_ += n;
        offset += n;
        bytes = bytes.subspan(n);
    }
    return Ok{};
}

void Overlay::zero(u64 offset, u64 length) {
    if (length == 0) return;
    cutOut(offset, offset + length);
    extents_[offset] = Extent{length, Buffer(), nullptr};
}

void Overlay::truncate(u64 size) { cutOut(size, ~0ull); }

void Overlay::send(u64 from, u64 to, std::shared_ptr<Source> source) {
    if (from >= to) return;
    cutOut(from, to);
    extents_[from] = Extent{to - from, Buffer(), std::move(source)};
    bytes_ += to - from;
}

void Overlay::restore(u64 offset, Buffer bytes) {
    auto it = extents_.find(offset);
    if (it == extents_.end() || !it->second.sent() || it->second.length != bytes.size()) return;
    it->second.bytes = std::move(bytes);
    it->second.source.reset();
}

bool Overlay::anySent() const {
    return std::any_of(extents_.begin(), extents_.end(), [](const auto& e) { return e.second.sent(); });
}

std::string Overlay::flat(u64 size) const {
    std::string bytes(size, '\0');
    each(0, size, [&](u64 from, u64 to, const Extent* e, u64 in_extent) {
        if (e && e->held()) std::memcpy(bytes.data() + from, e->bytes.data() + in_extent, to - from);
    });
    return bytes;
}

std::vector<Overlay::Piece> Overlay::pieces(u64 from, u64 to) const {
    std::vector<Piece> all;
    each(from, to, [&](u64 begin, u64 end, const Extent* e, u64 in_extent) {
        all.push_back(
            {begin, end, e != nullptr, e && e->held() ? e->lend(in_extent, end - begin) : Buffer(), e ? e->source : nullptr});
    });
    return all;
}

void Overlay::clear() {
    extents_.clear();
    bytes_ = 0;
}

void Overlay::cutOut(u64 from, u64 to) {
    if (from >= to) return;
    auto it = extents_.upper_bound(from);
    if (it != extents_.begin()) --it;
    while (it != extents_.end() && it->first < to) {
        const u64 begin = it->first, end = begin + it->second.length;
        if (end <= from) {
            ++it;
            continue;
        }
        Extent e = it->second;
        it = extents_.erase(it);
        if (!e.zero()) bytes_ -= std::min(end, to) - std::max(begin, from);
        if (begin < from) {
            Extent left = e;
            left.length = from - begin;
            if (left.held()) left.bytes = e.bytes.slice(0, left.length); // the room behind it is not its own any more
            extents_[begin] = std::move(left);
        }
        if (end > to) {
            Extent right = e;
            right.length = end - to;
            if (right.held()) right.bytes = e.bytes.slice(to - begin, e.bytes.size() - (to - begin));
            it = std::next(extents_.insert_or_assign(to, std::move(right)).first);
        }
    }
}

Overlay::Run Overlay::at(u64 offset, u64 most) const {
    const auto next = extents_.upper_bound(offset);
    if (next != extents_.begin()) {
        const auto& [begin, extent] = *std::prev(next);
        if (offset < begin + extent.length) return {&extent, std::min(most, begin + extent.length)};
    }
    return {nullptr, next == extents_.end() ? most : std::min(most, next->first)};
}

u64 Overlay::contiguous(u64 offset, u64 most) const {
    auto it = extents_.upper_bound(offset);
    if (it == extents_.begin()) return offset;
    --it;
    u64 at = offset;
    while (it != extents_.end() && it->first <= at && at < it->first + it->second.length && !it->second.zero() && at < most) {
        at = it->first + it->second.length;
        ++it;
    }
    return std::min(at, most);
}

} // namespace skua::vfs
