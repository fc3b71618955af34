// What several of a shard's requests and replies contain (messages.h).
#pragma once

#include <optional>
#include "core/base/message.h"
#include "core/base/result.h"
#include "core/data/remover.h"
#include "core/data/rows.h"
#include "core/wire/codec.h"

namespace skua::shard {

// The proof that the block at the same place in SpanRecord::blocks is durable; with the span's record it
// makes a Receipt. For a block that was left out (service 0) it has only the fingerprint.
struct Proof {
    Incarnation incarnation;
    Mac mac{};
    std::optional<Fingerprint> fingerprint{}; // if the span is `checked`
    FIELDS(incarnation, mac, fingerprint)
    GROWN(12, 2)
};
struct SpanWithProofs {
    SpanRecord span;
    std::vector<Proof> proofs; // as many as span.blocks
    FIELDS(span, proofs)
};
// A file's bytes: inline, or spans that cover 0..size without a gap; staged ones (StageSpans) come first
// and are not repeated here.
struct NewContent {
    ContentId content; // from the reservation's range; also for inline bytes
    u64 size = 0;
    std::optional<Bytes> inline_bytes;
    u32 span_count = 0;                // staged and given together
    std::vector<SpanWithProofs> spans; // at most kMaxSpansPerCommit
    FIELDS(content, size, inline_bytes, span_count, spans)
};
struct Xattr {
    std::string name;
    Bytes value;
    FIELDS(name, value)
};
struct DirEntry {
    u64 cookie = 0; // of this entry: pass it to go on behind it
    std::string name;
    InodeId inode;
    std::optional<Attributes> attributes;       // where the inode lives in this shard
    std::optional<std::vector<Xattr>> xattrs{}; // all of them, if ReadDir asks, `attributes` are there, and they are short
    FIELDS(cookie, name, inode, attributes, xattrs)
    GROWN(7, 4)
};
// One state of a file's bytes.
struct ContentVersion {
    ContentId content;
    Generation generation;
    FIELDS(content, generation)
};
// The condition of a write: its name must refer to this inode, and the inode must have these bytes. Else the answer is Conflict.
// Of an inode in another shard, only the id is checked.
struct Expected {
    InodeId inode;
    ContentVersion version;
    FIELDS(inode, version)
};
// Says how long a content stays after another has replaced it. The shard prefers its own row of the directory.
struct KeptAsIn {
    InodeId dir;
    u64 retention = 0; // of that directory, as in Policy
    FIELDS(dir, retention)
};
enum class CommitMode : u8 {
    kCreate = 0,  // the name is taken: Exists{inode}
    kReplace = 1, // the old target becomes a past entry (a directory there: IsDirectory)
};
// What a new directory has from its first moment.
struct DirectoryTraits {
    std::vector<Xattr> xattrs;
    bool ordered = false; // it has an index of its names (shard/names/order.h)
    FIELDS(xattrs, ordered)
};
// How a name came to an end. Shards keep this from level 6 on.
struct Ending {
    Wall since;            // when the name began to name the inode; 0: unknown
    Wall decided;          // in a batch, whose entries all have one time: when the client decided it, by its own clock
    bool replaced = false; // the name went on to name another inode
    Remover remover;
    FIELDS(since, decided, replaced, remover)
};
struct PastEntry {
    std::string name;
    Wall until; // when the name stopped naming it: with the name, its identity
    InodeId inode;
    Wall purge; // when retention ends
    std::optional<Attributes> attributes;
    Ending ending{}; // only if ListPast asks for it
    FIELDS(name, until, inode, purge, attributes, ending)
    GROWN(6, 5)
};
struct PastContent {
    Wall until;
    u64 size = 0;
    Wall mtime, purge;
    ContentId content;
    FIELDS(until, size, mtime, purge, content)
};
// Shows that a shard has given these ids to a client of the sender's volume (GetWriteKey).
struct OwnRange {
    u64 first = 0;
    u32 count = 0;
    Mac key{};
    FIELDS(first, count, key)
};

// A shard's totals as it keeps them (what they are: Usage). Signed: differences are added.
struct TotalsRow {
    i64 inodes = 0, files = 0, directories = 0, bytes = 0, past_bytes = 0, garbage_blocks = 0;
    FIELDS(inodes, files, directories, bytes, past_bytes, garbage_blocks)
    TotalsRow& operator+=(const TotalsRow& more) {
        fields([&](auto&... sum) { more.fields([&](const auto&... n) { ((sum += n), ...); }); });
        return *this;
    }
};

} // namespace skua::shard
