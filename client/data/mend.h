// mendSpans: spans that a shard refuses to commit because a disk of theirs has appeared on another server since (an older
// incarnation's receipt: what was written to it then may not be on what is called that disk now). Each such span is read
// from its other blocks, decoded where need be, and written anew under new block ids of the same reservation.
//
// The same goes for spans on a removed disk, or on more dead disks than they have parity.
//
// In place. Stale: by the newest map no span has such a block, or a span cannot be copied; a caller that still has the bytes
// writes them again. Expired if the reservation is not known any more, else the reader's or the writer's error.
// What the old blocks hold becomes garbage with the reservation's end.
#pragma once

#include <vector>
#include "client/client.h"

namespace skua::client {

// A span that was written before, of a content that need not be committed, written anew for the content `to` under `id`.
struct OldSpan {
    ContentId content;
    ReadKey key;
    SpanRecord span;
};
Task<Result<shard::SpanWithProofs>> writtenAnew(Client& client, NewId id, ContentId to, OldSpan old);

// `edited` is the file that has this content already, if there is one.
Task<Result<>> mendSpans(Client& client, ReservationId reservation, ContentId content, InodeId edited,
                         std::vector<shard::SpanWithProofs>& spans);

} // namespace skua::client
