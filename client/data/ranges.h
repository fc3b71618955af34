// Ranges: a set of bytes of a file, as ranges [from, to) in order. Ranges that touch are joined. Pure.
#pragma once

#include <algorithm>
#include <map>
#include "core/base/types.h"

namespace skua::client {

class Ranges {
public:
    void add(u64 from, u64 to) {
        if (from >= to) return;
        for (auto at = reaching(from); at != ends_.end() && at->first <= to; at = ends_.erase(at)) {
            from = std::min(from, at->first);
            to = std::max(to, at->second);
            bytes_ -= at->second - at->first;
        }
        ends_[from] = to;
        bytes_ += to - from;
    }
    void remove(u64 from, u64 to) {
        if (from >= to) return;
        add(from, to);
        const auto joined = ends_.extract(reaching(from));
        bytes_ -= joined.mapped() - joined.key();
        add(joined.key(), from);
        add(to, joined.mapped());
    }
    // Fills the gaps that have at most so many bytes.
    void bridge(u64 gap) {
        Ranges joined;
        u64 end = 0;
        for (const auto& [from, to] : ends_) {
            joined.add(end > 0 && from - end <= gap ? end : from, to);
            end = to;
        }
        *this = std::move(joined);
    }
    u64 bytesIn(u64 from, u64 to) const {
        u64 sum = 0;
        for (auto at = reaching(from); at != ends_.end() && at->first < to; ++at)
            sum += std::min(to, at->second) - std::max(from, at->first);
        return sum;
    }
    u64 bytes() const { return bytes_; }
    std::size_t count() const { return ends_.size(); }
    auto begin() const { return ends_.begin(); }
    auto end() const { return ends_.end(); }

private:
    // The first range that ends at or behind `offset`.
    std::map<u64, u64>::const_iterator reaching(u64 offset) const {
        auto at = ends_.upper_bound(offset);
        return at != ends_.begin() && std::prev(at)->second >= offset ? std::prev(at) : at;
    }
    std::map<u64, u64> ends_; // by beginning
    u64 bytes_ = 0;
};

// Up to `end`, a file has only data, or only a hole.
struct Run {
    u64 end = 0;
    bool hole = false;
};

} // namespace skua::client
