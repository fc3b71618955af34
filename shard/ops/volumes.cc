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
    const Page<TotalsOfVolumes> page{.after = VolumeKey{op.after}, .most = std::clamp(op.limit, 1u, kVolumesAtOnce)};
    GetVolumes::Reply reply;
    const auto take = [&](const VolumeKey& key, const TotalsRow& totals) { reply.volumes.push_back({key.volume, totals}); };
    reply.end = !visitPage(r.rows, TotalsOfVolumes::All{}, page, take);
    return reply;
}

} // namespace skua::shard
