#include "core/data/receipt.h"

#include <string>

namespace skua {
namespace {

// What a receipt's mac covers. The first byte keeps it apart from anything else under the same key.
std::string covered(const Receipt& r) {
    std::string bytes = "R";
    wire::encode(r.service, bytes);
    wire::encode(r.incarnation, bytes);
    wire::encode(r.id, bytes);
    wire::encode(r.length, bytes);
    wire::encode(r.sum, bytes);
    if (r.fingerprint) wire::encode(*r.fingerprint, bytes);
    return bytes;
}

template <class... Parts>
Mac macOver(const MacKey& key, char kind, const Parts&... parts) {
    std::string bytes(1, kind);
    (wire::encode(parts, bytes), ...);
    return macOf(key, bytes);
}

} // namespace

void sealReceipt(const MacKey& service_key, Receipt& receipt) { receipt.mac = macOf(service_key, covered(receipt)); }

bool receiptHolds(const MacKey& service_key, const Receipt& receipt) {
    const Mac right = macOf(service_key, covered(receipt));
    return equalConstantTime(right, receipt.mac);
}

ReadKey readKeyOf(const MacKey& read_key_key, ContentId content, InodeId volume) {
    return volume.none() ? macOver(read_key_key, 'r', content) : macOver(read_key_key, 'v', content, volume);
}

bool readKeyHolds(const MacKey& read_key_key, ContentId content, const ReadKey& key, InodeId volume) {
    const ReadKey right = readKeyOf(read_key_key, content, volume);
    return equalConstantTime(right, key);
}

Mac writeKeyOf(const MacKey& read_key_key, ShardId shard, ReservationId reservation) {
    return macOver(read_key_key, 'w', shard, reservation.value);
}

Mac rangeKeyOf(const MacKey& read_key_key, ShardId shard, u64 first, u32 count, InodeId volume) {
    return macOver(read_key_key, 'i', shard, first, count, volume);
}

} // namespace skua
