#include "core/store/erased_ranges.h"

#include <algorithm>
#include <utility>

namespace skua::store {

ErasedRanges::Ranges::iterator ErasedRanges::find(std::string_view key) {
    const auto behind = ranges_.upper_bound(key);
    return behind != ranges_.begin() && key < std::prev(behind)->second.to ? std::prev(behind) : ranges_.end();
}

void ErasedRanges::add(std::string_view from, std::string_view to) {
    if (from >= to) return;
    makeRoom();
    std::string first(from), end(to);
    auto at = ranges_.upper_bound(from);
    if (at != ranges_.begin() && from <= std::prev(at)->second.to) first = (--at)->first;
    for (; at != ranges_.end() && at->first <= end; at = ranges_.erase(at)) end = std::max(end, at->second.to);
    ranges_.emplace(std::move(first), Range{std::move(end), true});
}

void ErasedRanges::wrote(std::string_view key) {
    const auto at = find(key);
    if (at == ranges_.end()) return;
    std::string end = std::exchange(at->second.to, std::string(key)), next = std::string(key) + '\0';
    if (at->first == key) ranges_.erase(at);
    if (next < end) ranges_.emplace(std::move(next), Range{std::move(end), false});
    makeRoom();
}

std::string_view ErasedRanges::skip(std::string_view key) {
    const auto at = find(key);
    if (at == ranges_.end()) return key;
    at->second.used = true;
    return at->second.to;
}

// Most ranges are then the short pieces between rows that were written into a gap, and no scan has used those.
void ErasedRanges::makeRoom() {
    if (ranges_.size() < kMost) return;
    for (auto at = ranges_.begin(); at != ranges_.end();)
        at = std::exchange(at->second.used, false) ? std::next(at) : ranges_.erase(at);
    if (ranges_.size() > kMost / 4 * 3) ranges_.clear();
}

} // namespace skua::store
