#include "client/data/block_choice.h"

#include <algorithm>
#include <bit>
#include <vector>

namespace skua::client {

u64 soonest(u64 among, u32 count, std::span<const u64> finish_ns) {
    u64 chosen = 0;
    for (; count > 0 && among != 0; count--) {
        auto best = static_cast<u32>(std::countr_zero(among));
        for (u32 i = best + 1; i < finish_ns.size(); i++)
            if (among & 1ull << i && finish_ns[i] < finish_ns[best]) best = i;
        chosen |= 1ull << best;
        among &= ~(1ull << best);
    }
    return chosen;
}

u64 lastOf(u64 blocks, std::span<const u64> finish_ns) {
    u64 last = 0;
    for (u32 i = 0; i < finish_ns.size(); i++)
        if (blocks & 1ull << i) last = std::max(last, finish_ns[i]);
    return last;
}

u64 chooseBlocks(const BlockChoice& choice) {
    const bool direct = (choice.want & ~choice.usable) == 0;
    if (direct && lastOf(choice.want, choice.finish_ns) <= choice.margin_ns) return choice.want;
    if (static_cast<u32>(std::popcount(choice.usable)) < choice.data) return direct ? choice.want : 0;
    std::vector<u64> cost(choice.finish_ns.begin(), choice.finish_ns.end());
    for (u32 i = 0; i < cost.size(); i++)
        if (!(choice.want & 1ull << i)) cost[i] += choice.margin_ns;
    const u64 others = soonest(choice.usable, choice.data, cost);
    // Reading n times as many bytes must be n times as fast.
    const auto wanted = static_cast<u64>(std::popcount(choice.want));
    return direct && lastOf(choice.want, cost) * wanted <= lastOf(others, cost) * choice.data ? choice.want : others;
}

} // namespace skua::client
