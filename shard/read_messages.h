// Requests that read names, attributes and contents, and change nothing. Parts of shard::Request (messages.h).
#pragma once

#include "shard/message_parts.h"
#include "shard/repair_messages.h"
#include "shard/steps.h"

namespace skua::shard {

struct Lookup {
    MESSAGE(1, Lookup)
    InodeId dir;
    std::string name;
    FIELDS(dir, name)
    struct Reply {
        InodeId inode;
        Wall edge;                            // when the name came to name it
        std::optional<Attributes> attributes; // when the inode lives here
        FIELDS(inode, edge, attributes)
    };
};
struct GetAttr {
    MESSAGE(2, GetAttr)
    std::vector<InodeId> inodes; // at most 4096
    FIELDS(inodes)
    struct Reply {
        std::vector<std::optional<Attributes>> attributes; // in the order asked; none: no such inode
        FIELDS(attributes)
    };
};
// Cookies: 0 start, 1 ".", 2 "..", else hash + 3. Returns what is greater; "." and ".." are the caller's
// (the reply names the parent). A reply never ends between two equal hashes.
struct ReadDir {
    MESSAGE(3, ReadDir)
    InodeId dir;
    u64 cookie = 0;
    u32 limit = 0;       // entries, 1..4096; a little more may come
    bool xattrs = false; // fill in DirEntry::xattrs
    FIELDS(dir, cookie, limit, xattrs)
    GROWN(7, 3)
    struct Reply {
        InodeId parent;
        std::vector<DirEntry> entries;
        bool end = false; // nothing follows
        u64 resume = 0;   // in a snapshot: a page may be empty, and then this cookie goes on
        FIELDS(parent, entries, end, resume)
        GROWN(11, 3)
    };
};
struct Open {
    MESSAGE(4, Open)
    InodeId inode;
    std::optional<ContentVersion> known{}; // the client has these inline bytes
    FIELDS(inode, known)
    GROWN(7, 1)
    struct Reply {
        Attributes attributes;
        std::optional<Bytes> inline_bytes;
        std::vector<SpanRecord> spans; // the first ones
        bool more = false;
        ReadKey read_key{};
        std::vector<Patch> patches{}; // as in Spans
        bool as_known = false;        // `inline_bytes` are left out, because they are the `known` ones
        FIELDS(attributes, inline_bytes, spans, more, read_key, patches, as_known)
        GROWN(5, 5, 7, 6)
    };
};
struct Spans {
    MESSAGE(5, Spans)
    ContentId content;
    Generation generation; // Stale, unless only patches came since; the reply includes those
    u64 from = 0;          // file offset
    u32 limit = 0;         // of spans, and of patched pages (16..256)
    OwnRange range{};      // with limit 0: a confined key needs it for a content that is not committed
    bool exact = false;    // later patches make it Stale, too
    FIELDS(content, generation, from, limit, range, exact)
    GROWN(9, 4, 10, 5)
    struct Reply {
        std::vector<SpanRecord> spans;
        bool more = false;
        ReadKey read_key{};
        std::vector<Patch> patches{}; // all that lie over `spans`, in order; the spans are cut where more would follow
        FIELDS(spans, more, read_key, patches)
        GROWN(5, 3)
    };
};
struct ReadLink {
    MESSAGE(6, ReadLink)
    InodeId inode;
    FIELDS(inode)
    struct Reply {
        std::string target;
        FIELDS(target)
    };
};
struct GetXattr {
    MESSAGE(7, GetXattr)
    InodeId inode;
    std::string name;
    FIELDS(inode, name)
    struct Reply {
        Bytes value;
        FIELDS(value)
    };
};
struct ListXattr {
    MESSAGE(8, ListXattr)
    InodeId inode;
    FIELDS(inode)
    struct Reply {
        std::vector<std::string> names;
        FIELDS(names)
    };
};
struct GetParent {
    MESSAGE(9, GetParent)
    InodeId dir;
    FIELDS(dir)
    struct Reply {
        InodeId parent;
        bool closed = false;
        FIELDS(parent, closed)
    };
};
// The past of one name, newest first.
struct Versions {
    MESSAGE(10, Versions)
    InodeId dir;
    std::string name;
    FIELDS(dir, name)
    struct Reply {
        std::vector<PastEntry> entries;
        FIELDS(entries)
    };
};
struct PastContents {
    MESSAGE(11, PastContents)
    InodeId inode;
    FIELDS(inode)
    struct Reply {
        std::vector<PastContent> contents;
        FIELDS(contents)
    };
};
// Open of a past content. The attributes are the file's, with the size and mtime of that content.
struct OpenPast {
    MESSAGE(38, OpenPast)
    InodeId inode;
    Wall until;
    FIELDS(inode, until)
    using Reply = Open::Reply;
};
// All past entries of a directory, by name hash then newest first; `after` is the last one seen.
struct ListPast {
    MESSAGE(12, ListPast)
    InodeId dir;
    std::string after_name; // empty: from the start
    Wall after_until;
    u32 limit = 0;
    bool endings = false; // fill in PastEntry::ending, which clients of earlier levels cannot read
    FIELDS(dir, after_name, after_until, limit, endings)
    GROWN(6, 4)
    struct Reply {
        std::vector<PastEntry> entries;
        bool end = false;
        FIELDS(entries, end)
    };
};
enum class FateOf : u8 { kKeep = 0, kReferenced = 1, kDead = 2 };
struct Fate {
    MESSAGE(13, Fate)
    BlockServiceId service;
    std::vector<BlockId> blocks; // of contents of this shard, at most 4096
    FIELDS(service, blocks)
    struct Reply {
        std::vector<FateOf> fates; // in the order asked
        FIELDS(fates)
    };
};
// Contents that have blocks on a service (repair, drain). Service 0: blocks that are owed or bad.
struct ServiceContents {
    MESSAGE(14, ServiceContents)
    BlockServiceId service;
    ContentId after;
    u32 limit = 0;
    FIELDS(service, after, limit)
    struct Reply {
        std::vector<ContentId> contents;
        bool end = false;
        FIELDS(contents, end)
    };
};
// Which of these disks TakeGarbage has blocks for. A block server asks it when the registry says that the shard has garbage.
struct FindGarbage {
    MESSAGE(49, FindGarbage)
    std::vector<BlockServiceId> disks; // at most 4096
    FIELDS(disks)
    struct Reply {
        std::vector<BlockServiceId> disks;
        FIELDS(disks)
    };
};
struct TakeGarbage {
    MESSAGE(15, TakeGarbage)
    BlockServiceId service;
    u32 limit = 0;
    FIELDS(service, limit)
    struct Reply {
        std::vector<BlockId> blocks;
        FIELDS(blocks)
    };
};
// Of the whole shard. A confined key gets that of its volume.
struct Usage {
    MESSAGE(16, Usage)
    FIELDS()
    struct Reply {
        u64 inodes = 0;                 // removed ones that are kept included
        u64 files = 0, directories = 0; // that have a name
        u64 bytes = 0;                  // logical bytes of current contents
        u64 past_bytes = 0;             // of past entries and contents, about
        u64 garbage_blocks = 0;
        FIELDS(inodes, files, directories, bytes, past_bytes, garbage_blocks)
    };
};
// Checks some rows against the invariants of docs/internals/consistency.md and goes on at the cursor (empty: start, end).
// Facts are what crosses groups, for `skua admin fsck` to join.
struct Check {
    MESSAGE(17, Check)
    Bytes cursor;
    bool volumes = false; // the sender knows the facts about volumes
    FIELDS(cursor, volumes)
    GROWN(9, 1)
    struct Reply {
        std::vector<std::string> problems;
        std::vector<std::string> facts;
        Bytes cursor;
        FIELDS(problems, facts, cursor)
    };
};
struct GetPolicy {
    MESSAGE(18, GetPolicy)
    InodeId dir;
    FIELDS(dir)
    struct Reply {
        Policy own, resolved;
        bool tight = false; // the shard's disk is filling up, so small files and edits should go to blocks
        FIELDS(own, resolved, tight)
        GROWN(5, 2)
    };
};
// Counts some rows of those that the totals (Usage) are of, and goes on at the cursor (empty: start, end). The parts are of
// one moment, and their sum is what the totals should be, if all replies have the same `changes`, not 0.
struct CheckTotals {
    MESSAGE(19, CheckTotals)
    Bytes cursor;
    bool volumes = false; // fill in the two digests
    FIELDS(cursor, volumes)
    GROWN(9, 1)
    struct Reply {
        TotalsRow counted; // in this part
        TotalsRow kept;    // what the totals say now
        u64 changes = 0;
        Bytes cursor;
        u64 counted_volumes = 0, kept_volumes = 0; // digests of the volumes' totals, which add up; the second comes last
        FIELDS(counted, kept, changes, cursor, counted_volumes, kept_volumes)
        GROWN(9, 4)
    };
};
// Open of the file that a name refers to, which the caller knows as `inode`. Stale: the name refers to another inode, or to
// nothing. The inode lives in the directory's shard; for another one ask Lookup and Open.
struct OpenNamed {
    MESSAGE(20, OpenNamed)
    InodeId dir;
    std::string name;
    InodeId inode;
    std::optional<ContentVersion> known{}; // as in Open
    FIELDS(dir, name, inode, known)
    GROWN(7, 3)
    using Reply = Open::Reply;
};
// A content, or a part of it, that has fewer intact blocks than it was written with.
struct EndangeredContent {
    ContentId content;
    u32 spans = 0;      // that miss a block
    u32 unreadable = 0; // of those, spans that miss more blocks than their parity replaces
    FIELDS(content, spans, unreadable)
};
// Spans that miss blocks: left out when they were written, reported bad, or on a service in `lost`. Looks at some spans from
// (content, offset) on, by content id; a content that is larger than one step comes again in the next answer. Spans with several
// blocks in one failure domain count, too.
struct Endangered {
    MESSAGE(21, Endangered)
    std::vector<BlockServiceId> lost; // at most 4096
    ContentId content;
    u64 offset = 0;
    FIELDS(lost, content, offset)
    struct Reply {
        std::vector<EndangeredContent> contents;
        ContentId content; // where to continue
        u64 offset = 0;
        bool end = false;
        FIELDS(contents, content, offset, end)
    };
};

} // namespace skua::shard
