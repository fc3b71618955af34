// Fingerprints: checksums that follow the erasure code, so that parity can be checked without its bytes.
//
// The fingerprint of a block is the remainder of the polynomial whose coefficient i is byte i, divided by x^31 + x^3 + 1. That is
// a CRC of 31 bits over each of the eight bit positions. It is linear in the field of erasure.h, which the usual CRCs are only
// for XOR. So the fingerprints of a span's blocks are a stripe of the same code, exactly if the blocks are one, except for about
// one fault in 2^31 that concerns a single bit position. Fingerprints detect faults, not forgeries.
//
// Nothing here trusts ISA-L, which computes what is being checked. The functions use only their arguments.
#pragma once

#include <span>
#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua {

// Of bytes that begin at `offset` of a block that is zero elsewhere.
Fingerprint fingerprintOf(std::span<const u8> bytes, u32 offset = 0);
// The fingerprint of a block is the sum of those of its pieces, in any order.
void addTo(Fingerprint& sum, const Fingerprint& piece);

// `all` has the fingerprints of the `data` data blocks, and then those of the parity blocks.
bool parityFits(u32 data, std::span<const Fingerprint> all);
Error wrongParity(u64 span_offset); // for the writer of a span whose fingerprints do not fit
// Whether the cells in `computed` follow from those in `have`. The arguments are those of Erasure::decode.
bool computedRight(const Geometry& geometry, u64 have, u64 computed, const u8* const* cells, std::size_t bytes);

// Whatever is computed from the blocks of this span is what was written. Copies show that by their sums.
bool parityIsKnownRight(const SpanRecord& span);

} // namespace skua
