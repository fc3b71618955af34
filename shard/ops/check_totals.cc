// CheckTotals: counts what the totals are of, a part at a time. Each is of one moment; `changes` is the leader's (state.cc).
#include "shard/check/invariants.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<CheckTotals::Reply> read(const Reading& r, const CheckTotals& op) {
    constexpr u32 kRows = 5'000;
    CheckTotals::Reply reply;
    std::string cursor = op.cursor.value;
    TRY_OK(invariants::countPart(r.rows, cursor, kRows, reply.counted, op.volumes ? &reply.counted_volumes : nullptr));
    if (op.volumes && cursor.empty()) reply.kept_volumes = invariants::digestOfVolumes(r.rows);
    reply.kept = Totals::get(r.rows, {}).value_or(TotalsRow{});
    reply.cursor.value = std::move(cursor);
    return reply;
}

} // namespace skua::shard
