// Backoff: the pauses between attempts. Each pause is twice as long as the one before it, up to a limit.
#pragma once

#include "core/base/types.h"

namespace skua {

class Backoff {
public:
    constexpr Backoff(u64 first_ns, u64 longest_ns) : first_ns_(first_ns), longest_ns_(longest_ns) {}

    // Counts a failed attempt, and returns the pause that follows it.
    u64 next() { return after(failures_++); }
    void reset() { failures_ = 0; }

    // For a caller that counts attempts itself. The first pause is after(0).
    constexpr u64 after(u64 earlier_failures) const {
        const bool below = earlier_failures < 64 && first_ns_ <= longest_ns_ >> earlier_failures;
        return below ? first_ns_ << earlier_failures : longest_ns_;
    }

private:
    u64 first_ns_, longest_ns_, failures_ = 0;
};

} // namespace skua
