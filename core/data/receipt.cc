#include "core/data/receipt.h"

#include <string>

namespace skua {
namespace {

// The first byte keeps each kind of mac apart from the others under the same key.
template <class... Parts>
Mac macOver(const MacKey& key, char kind, const Parts&... parts) {
    std::string bytes(1, kind);
    (wire::encode(parts, bytes), ...);
    return macOf(key, bytes);
}

Mac macOfReceipt(const MacKey& key, const Receipt& r) {
    if (r.fingerprint) return macOver(key, 'R', r.service, r.incarnation, r.id, r.length, r.sum, *r.fingerprint);
    return macOver(key, 'R', r.service, r.incarnation, r.id, r.length, r.sum);
}

} // namespace

void sealReceipt(const MacKey& service_key, Receipt& receipt) { receipt.mac = macOfReceipt(service_key, receipt); }

bool receiptHolds(const MacKey& service_key, const Receipt& receipt) {
    return equalConstantTime(macOfReceipt(service_key, receipt), receipt.mac);
}

ReadKey readKeyOf(const MacKey& read_key_key, ContentId content, InodeId volume) {
    return volume.none() ? macOver(read_key_key, 'r', content) : macOver(read_key_key, 'v', content, volume);
}

bool readKeyHolds(const MacKey& read_key_key, ContentId content, const ReadKey& key, InodeId volume) {
    return equalConstantTime(readKeyOf(read_key_key, content, volume), key);
}

Mac writeKeyOf(const MacKey& read_key_key, ShardId shard, ReservationId reservation) {
    return macOver(read_key_key, 'w', shard, reservation.value);
}

Mac rangeKeyOf(const MacKey& read_key_key, ShardId shard, u64 first, u32 count, InodeId volume) {
    return macOver(read_key_key, 'i', shard, first, count, volume);
}

} // namespace skua
