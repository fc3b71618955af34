// StageSpans: spans of a content that is too large for one commit, in order.
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/names/expiry.h"
#include "shard/ops/apply.h"

namespace skua::shard {

Result<> admit(const Reading& r, const StageSpans& op) { return contents::checkProofs(r, op.spans); }

template <>
Result<StageSpans::Reply> apply(Context& ctx, const StageSpans& op) {
    if (!op.content.wellFormed() || op.content.none()) return Error(Code::Invalid, "no content id");
    if (op.spans.empty()) return Error(Code::Invalid, "nothing to stage");
    TRY(const ReservationRow reservation, reservations::use(ctx, op.reservation));
    TRY_OK(reservations::checkInRange(ctx, reservation, op.content.counter(), op.content.shard()));
    const Age deadline{ctx.now.age.value + contents::stagedFor(reservation)};
    auto staged = Staged::get(ctx.rows, {op.content});
    if (!staged) {
        TRY_OK(reservations::useContent(ctx, op.reservation, reservation, op.content));
        staged.emplace();
        staged->reservation = op.reservation;
        expiry::file(ctx, Due::at(deadline), ExpiryKind::kStaged, op.content.value);
    }
    if (staged->reservation != op.reservation) return Error(Code::Invalid, "staged under another reservation");
    TRY(const auto added, contents::append(ctx, op.spans, {.at = {op.content, staged->covered}, .reservation = op.reservation}));
    staged->covered = added.end;
    staged->stored += added.stored;
    staged->spans += static_cast<u32>(op.spans.size());
    staged->deadline = deadline;
    Staged::put(ctx.rows, {op.content}, *staged);
    return StageSpans::Reply{staged->covered};
}

} // namespace skua::shard
