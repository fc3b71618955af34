#include "client/data/layout.h"

#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr std::size_t kSpansKept = 4096;
constexpr u64 kPatchBytesKept = 32u << 20;

// The first one that ends behind `offset`.
template <class Map>
auto firstBehind(Map& map, u64 offset) {
    const auto at = map.upper_bound(offset);
    return at != map.begin() && std::prev(at)->second.end() > offset ? std::prev(at) : at;
}

template <class Piece>
void cutOut(std::map<u64, Piece>& map, u64 from, u64 to) {
    for (auto at = firstBehind(map, from); at != map.end() && at->first < to; at = firstBehind(map, from)) {
        const Piece old = std::move(map.extract(at).mapped());
        if (old.offset < from) map[old.offset] = old.cut(old.offset, from);
        if (old.end() > to) map[to] = old.cut(to, old.end());
    }
}

bool makesSense(const SpanRecord& s) {
    if (s.offset >= s.end()) return false;
    return s.geometry.hole() || (geometry::valid(s.geometry, s.length) && s.blocks.size() == s.geometry.blocks() &&
                                 s.skipped <= s.offset && s.skipped + s.bytes() <= s.length);
}

} // namespace

void Layout::take(std::vector<SpanRecord> spans, std::vector<Patch> patches) {
    if (spans_.size() > kSpansKept || patchBytes_ > kPatchBytesKept) *this = {};
    for (SpanRecord& span : spans) {
        if (!makesSense(span)) continue;
        cutOut(spans_, span.offset, span.end());
        cutOut(patches_, span.offset, span.end());
        spans_.emplace(span.offset, std::move(span));
    }
    for (Patch& patch : patches) {
        patchBytes_ += sizeof patch + patch.bytes.value.size();
        if (patch.offset < patch.end()) patches_.emplace(patch.offset, std::move(patch));
    }
}

void Layout::add(const std::vector<Patch>& patches) {
    for (const Patch& patch : patches) cutOut(patches_, patch.offset, patch.end());
    take({}, patches);
}

const SpanRecord* Layout::spanAt(u64 offset) const {
    const auto at = firstBehind(spans_, offset);
    return at != spans_.end() && at->first <= offset ? &at->second : nullptr;
}

const Patch* Layout::patchFrom(u64 offset) const {
    const auto at = firstBehind(patches_, offset);
    return at == patches_.end() ? nullptr : &at->second;
}

std::vector<Patch> Layout::patchesIn(u64 from, u64 to) const {
    std::vector<Patch> found;
    for (const Patch* patch = patchFrom(from); patch && patch->offset < to; patch = patchFrom(patch->end()))
        found.push_back(patch->cut(from, to));
    return found;
}

Run Layout::runAt(const SpanRecord& span, u64 offset) const {
    const Patch* patch = patchFrom(offset);
    if (!span.geometry.hole() || !patch || patch->offset >= span.end()) return {span.end(), span.geometry.hole()};
    return patch->offset <= offset ? Run{patch->end(), false} : Run{patch->offset, true};
}

} // namespace skua::client
