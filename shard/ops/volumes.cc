// GetWriteKey, GetVolumes: what a key with limits needs to write blocks, and the usage of volumes.
#include "core/data/receipt.h"
#include "shard/content/reservations.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetWriteKey::Reply> read(const Reading& r, const GetWriteKey& op) {
    TRY(const ReservationRow row, reservations::ownedBy(r.rows, r.client, op.reservation));
    const MacKey& secret = r.keys.readKeyKey();
    return GetWriteKey::Reply{writeKeyOf(secret, r.config.shard, op.reservation),
                              {row.first, row.count, rangeKeyOf(secret, r.config.shard, row.first, row.count, r.volume())}};
}

template <>
Result<GetVolumes::Reply> read(const Reading& r, const GetVolumes& op) {
    const u32 limit = std::clamp(op.limit, 1u, kVolumesAtOnce);
    GetVolumes::Reply reply{{}, true};
    const auto add = [&](const VolumeKey& key, const TotalsRow& totals) {
        if (key.volume == op.after) return true;
        reply.end = reply.volumes.size() < limit;
        if (reply.end) reply.volumes.push_back({key.volume, totals});
        return reply.end;
    };
    TotalsOfVolumes::scan(r.rows, TotalsOfVolumes::All{}, add, VolumeKey{op.after});
    return reply;
}

} // namespace skua::shard
