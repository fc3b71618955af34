#include "s3/protocol/page.h"

#include <algorithm>

namespace skua::s3 {

std::optional<std::string_view> Page::rolledUp(std::string_view key) const {
    if (listing_.delimiter.empty() || !key.starts_with(listing_.prefix)) return std::nullopt;
    const std::size_t at = key.find(listing_.delimiter, listing_.prefix.size());
    if (at == key.npos) return std::nullopt;
    return key.substr(0, at + listing_.delimiter.size());
}

bool Page::wants(std::string_view key, bool below) const {
    if (truncated_ || !(key.starts_with(listing_.prefix) || (below && listing_.prefix.starts_with(key)))) return false;
    if (const auto common = rolledUp(key)) return *common > listing_.after;
    return key > listing_.after || (below && listing_.after.starts_with(key));
}

bool Page::add(std::string_view key) {
    truncated_ = room() == 0;
    if (truncated_) return false;
    const auto common = rolledUp(key);
    listing_.after = common.value_or(key);
    count_++;
    if (common) prefixes_.push_back(listing_.after);
    return !common;
}

void Page::endAt(std::string_view key) {
    truncated_ = true;
    listing_.after = std::max<std::string>(listing_.after, std::string(key));
}

} // namespace skua::s3
