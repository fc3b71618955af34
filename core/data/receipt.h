// Receipts and read keys: what block services and shards prove to each other without talking.
//
// Keys come from core/net/security/keys.h: a receipt key per block service (derived from the cluster key and the
// service's id), one read-key key per cluster. Comparisons take constant time. Values only.
#pragma once

#include "core/base/hmac.h"
#include "core/data/rows.h"

namespace skua {

// Fills in receipt.mac: over service, incarnation, id, length, sum and fingerprint.
void sealReceipt(const MacKey& service_key, Receipt& receipt);
bool receiptHolds(const MacKey& service_key, const Receipt& receipt);

// `volume`: that of a confined client, whose read keys are useless with any other client's key.
ReadKey readKeyOf(const MacKey& read_key_key, ContentId content, InodeId volume = {});
bool readKeyHolds(const MacKey& read_key_key, ContentId content, const ReadKey& key, InodeId volume = {});

// Lets a client write blocks under one reservation.
Mac writeKeyOf(const MacKey& read_key_key, ShardId shard, ReservationId reservation);
// Shows that these ids were given to a client of that volume, also after their reservation has ended.
Mac rangeKeyOf(const MacKey& read_key_key, ShardId shard, u64 first, u32 count, InodeId volume);

} // namespace skua
