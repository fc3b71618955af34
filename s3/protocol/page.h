// Page: one page of a listing. The caller offers keys in S3's order, and the page keeps them or rolls them up. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "core/base/types.h"

namespace skua::s3 {

inline constexpr u64 kMostKeysInPage = 1000;

struct Listing {
    std::string prefix, delimiter;
    std::string after; // only keys and common prefixes that are greater are listed
    u64 most = kMostKeysInPage;
};

class Page {
public:
    explicit Page(Listing listing) : listing_(std::move(listing)) {}

    // Whether the page could take this key. With `below`, the same of any key that begins with it.
    bool wants(std::string_view key, bool below = false) const;
    // The common prefix for all keys that begin with `key`, if they have one.
    std::optional<std::string_view> rolledUp(std::string_view key) const;
    // Takes a key that it wants(). True: as a key of its own. A page that is full ends instead.
    bool add(std::string_view key);
    // Ends the page early. All keys up to `key` have been offered.
    void endAt(std::string_view key);

    bool truncated() const { return truncated_; }
    u64 room() const { return listing_.most - count_; }
    u64 count() const { return count_; }
    const std::string& last() const { return listing_.after; } // the next page goes on after it
    const std::vector<std::string>& prefixes() const { return prefixes_; }

private:
    Listing listing_;
    u64 count_ = 0;
    bool truncated_ = false;
    std::vector<std::string> prefixes_;
};

} // namespace skua::s3
