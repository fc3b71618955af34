#include "shard/space/totals.h"

namespace skua::shard::totals {

void add(Context& ctx, const TotalsRow& d, InodeId volume) {
    if (d == TotalsRow{}) return;
    Totals::put(ctx.rows, {}, Totals::get(ctx.rows, {}).value_or(TotalsRow{}) += d);
    if (volume.none()) return;
    const TotalsRow row = TotalsOfVolumes::get(ctx.rows, {volume}).value_or(TotalsRow{}) += d;
    if (row == TotalsRow{}) TotalsOfVolumes::erase(ctx.rows, {volume});
    else TotalsOfVolumes::put(ctx.rows, {volume}, row);
}

u64 digestOf(InodeId volume, const TotalsRow& row) {
    if (volume.none()) return 0;
    Random weights(volume.value);
    u64 digest = 0;
    row.fields([&](const auto&... n) { ((digest += static_cast<u64>(n) * (weights.next() | 1)), ...); });
    return digest;
}

} // namespace skua::shard::totals
