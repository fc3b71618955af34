// What several roles speak of: blocks, spans, receipts, attributes, policies. Declared once; these are
// parts of messages and of rows, so fields are only ever added at the end.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>
#include "core/base/fields.h"
#include "core/base/types.h"
#include "core/wire/codec.h"

namespace skua {

// --- sizes that several roles must agree on ----------------------------------------------------------

inline constexpr u32 kPage = 4096;          // unit of checksums and of reading
inline constexpr u32 kMaxPiece = 1u << 20;  // of a block, in one message
inline constexpr u32 kMaxBlock = 16u << 20; // bytes of data in one block
inline constexpr u32 kMaxData = 32, kMaxParity = 8;
inline constexpr u64 kMaxFileSize = 1ull << 60;
inline constexpr u32 kMaxName = 255, kMaxTarget = 4095, kMaxXattrName = 255, kMaxXattrs = 4096, kMaxLinks = 65'000;
inline constexpr u32 kMaxInline = 64u << 10;  // a policy's `inline` may not be more
inline constexpr u32 kMaxSpansPerCommit = 64; // more are staged first
inline constexpr u32 kMaxSpan = 512u << 20;

// --- blocks ------------------------------------------------------------------------------------------

// One block of one content, for ever; never reused.
struct BlockId {
    ContentId content;
    ReservationId reservation; // under which it was written
    u32 n = 0;                 // counted by the writer under that reservation
    FIELDS(content, reservation, n)
    friend auto operator<=>(const BlockId&, const BlockId&) = default;
};

using Mac = std::array<u8, 16>; // HMAC-SHA256, truncated
using ReadKey = Mac;            // of a content: lets its blocks be read (docs/internals/architecture.md)

using Fingerprint = std::array<u8, 32>; // core/data/fingerprint.h

// Says that a block service has this block, whole and durable. Mac over the rest by the service's
// receipt key (derived from the cluster key and the service id).
struct Receipt {
    BlockServiceId service;
    Incarnation incarnation;
    BlockId id;
    u32 length = 0; // bytes of data, whole pages
    u64 sum = 0;    // the block's sum (core/data/checksum.h)
    Mac mac{};
    std::optional<Fingerprint> fingerprint{}; // of the bytes that the service has received, if the writer asked for it
    FIELDS(service, incarnation, id, length, sum, mac, fingerprint)
    GROWN(12, 6)
};

// Where a block of a span is. service 0 and id 0: left out at the commit, owed by repair.
struct BlockRef {
    BlockId id;
    BlockServiceId service;
    u64 sum = 0;
    bool bad = false;
    FIELDS(id, service, sum, bad)
};

// --- spans -------------------------------------------------------------------------------------------

// How a span is cut (core/data/geometry.h). data 0: a hole, without blocks.
struct Geometry {
    u8 data = 0, parity = 0;
    u32 cell = 0; // bytes, whole pages
    FIELDS(data, parity, cell)
    constexpr bool hole() const { return data == 0; }
    constexpr u32 blocks() const { return static_cast<u32>(data) + parity; }
};

// An edit can cut a span, so that several rows show parts of the same blocks:
//
//   as written   origin() |<---------------------- length ---------------------->|
//   this row              |<-- skipped -->| offset |<-- shown -->| end()
struct SpanRecord {
    u64 offset = 0;      // in the file, bytes
    u32 length = 0;      // bytes that were written to the blocks; holes may be longer, see hole_length
    u64 hole_length = 0; // of a hole, instead of length
    Geometry geometry;
    std::vector<BlockRef> blocks; // data blocks first, then parity; none in a hole
    u32 skipped = 0, shown = 0;   // both 0: the row shows the whole span
    bool repeats = false;         // an earlier row has the same blocks; counts and repairs use only that one
    bool checked = false;         // the commit or the scrub has found that the parity belongs to the data
    FIELDS(offset, length, hole_length, geometry, blocks, skipped, shown, repeats, checked)
    GROWN(5, 5, 12, 8)
    bool partial() const { return shown != 0; }
    u64 bytes() const { return geometry.hole() ? hole_length : partial() ? shown : length; }
    u64 end() const { return offset + bytes(); }
    u64 origin() const { return offset - skipped; }
    bool sameBlocks(const SpanRecord& other) const { return origin() == other.origin() && blocks == other.blocks; }
    // The part of this row within [from, to), which must not be empty.
    SpanRecord cut(u64 from, u64 to) const {
        SpanRecord part = *this;
        part.offset = std::max(from, offset);
        const u64 left = std::min(to, end()) - part.offset;
        if (geometry.hole()) {
            part.hole_length = left;
        } else if (left != length) {
            part.skipped = static_cast<u32>(part.offset - origin());
            part.shown = static_cast<u32>(left);
        }
        return part;
    }
};

// Bytes of a file that its shard keeps, and that hide what the spans have there (shard/content/patches.h).
struct Patch {
    u64 offset = 0; // in the file
    Bytes bytes;
    FIELDS(offset, bytes)
    u64 end() const { return offset + bytes.value.size(); }
    // The part within [from, to), which must not be empty.
    Patch cut(u64 from, u64 to) const {
        from = std::max(from, offset);
        return {from, {bytes.value.substr(from - offset, std::min(to, end()) - from)}};
    }
};

// --- attributes ---------------------------------------------------------------------------------------

struct Attributes {
    InodeId inode;
    u32 mode = 0; // type and permissions, as in st_mode
    u32 uid = 0, gid = 0;
    u32 nlink = 0;
    u64 size = 0;
    Wall atime, mtime, ctime, birth;
    u64 stored = 0;    // logical bytes that are stored (holes are not), for st_blocks
    ContentId content; // files
    Generation generation;
    u64 device = 0;  // device numbers of special files
    InodeId parent;  // directories
    u32 entries = 0; // directories: how many names
    FIELDS(inode, mode, uid, gid, nlink, size, atime, mtime, ctime, birth, stored, content, generation, device, parent, entries)
};

// --- policies ------------------------------------------------------------------------------------------

// Spans up to `up_to` bytes are stored as data + parity.
struct SchemeStep {
    u64 up_to = 0;
    u8 data = 0, parity = 0;
    FIELDS(up_to, data, parity)
};
// Values of Policy::commit. A larger one is the time in ns after which all changes of an open file are committed.
inline constexpr u64 kCommitOnClose = 1, kCommitAppends = 2;
// Zero or empty: inherited.
struct Policy {
    std::vector<SchemeStep> scheme;
    u32 cell = 0;        // bytes, whole pages
    u32 span = 0;        // bytes
    u32 inline_most = 0; // bytes + 1, so that 1 says "never inline"
    u64 retention = 0;   // ns + 1, so that 1 says "the 30 minutes only"
    std::string disk_class;
    u64 quota_bytes = 0, quota_entries = 0;
    InodeId quota_root{}; // the directory whose quota applies; its own policy has the limits
    u64 commit = 0;       // when open files are committed; if no directory says, the map's policy does, or kCommitOnClose
    FIELDS(scheme, cell, span, inline_most, retention, disk_class, quota_bytes, quota_entries, quota_root, commit)
    GROWN(5, 8, 12, 9)
};

} // namespace skua
