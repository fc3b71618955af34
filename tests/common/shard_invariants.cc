#include "tests/common/shard_invariants.h"

#include <fmt/format.h>
#include <map>
#include <set>
#include "core/wire/print.h"
#include "shard/snapshots/kept_spans.h"

namespace skua::shard::invariants {
namespace {

std::string number(u64 n) { return std::to_string(n); }
std::string show(ContentId c) { return "content " + number(c.value); }

// 9.
void checkTotals(const store::Reader& rows, Problems& out) {
    TotalsRow right;
    u64 volumes = 0;
    std::string cursor;
    do {
        if (!countPart(rows, cursor, 1u << 20, right, &volumes)) break;
    } while (!cursor.empty());
    const TotalsRow kept = Totals::get(rows, {}).value_or(TotalsRow{});
    if (!(kept == right)) out.push_back("totals say " + wire::toString(kept) + ", there are " + wire::toString(right));
    if (volumes != digestOfVolumes(rows)) out.emplace_back("the totals of a volume differ from what it has");
}

// Every content is named once, and has no spans else.
void checkNames(const store::Reader& rows, Problems& out) {
    std::set<ContentId> named;
    auto name = [&](ContentId c) {
        if (!c.none() && !named.insert(c).second) out.push_back(show(c) + " is named twice");
        return true;
    };
    Inodes::scan(rows, OnlyKey{}, [&](const InodeKey&, const Inode& row) { return name(row.content); });
    PastContentRows::scan(rows, OnlyKey{}, [&](const PastContentKey&, const PastContentRow& row) { return name(row.content); });
    Staged::scan(rows, OnlyKey{}, [&](const ContentKey& key, const StagedRow&) { return name(key.content); });
    Uploads::scan(rows, OnlyKey{}, [&](const ContentKey& key, const UploadRow& row) {
        return row.state == UploadState::kFinished || name(key.content);
    });
    KeptContents::scan(rows, OnlyKey{},
                       [&](const ContentKey& key, const KeptContentRow& row) { return !row.ended || name(key.content); });
    Expiries::scan(rows, OnlyKey{},
                   [&](const ExpiryKey& key, const Expiry&) { return key.kind != ExpiryKind::kDyingContent || name({key.id}); });
    SmallContents::scan(rows, OnlyKey{}, [&](const ContentKey& key, const SmallRow&) {
        if (!named.contains(key.content)) out.push_back(show(key.content) + " has bytes, and nothing names it");
        return true;
    });
    ContentVolumes::scan(rows, OnlyKey{}, [&](const ContentKey& key, const VolumeKey&) {
        if (!named.contains(key.content)) out.push_back(show(key.content) + " has a volume, and nothing names it");
        return true;
    });
    std::map<std::pair<ContentId, u64>, i64> uncounted; // pages, by window
    PatchedPages::scan(rows, OnlyKey{},
                       [&](const PageKey& key, const PatchedPage&) { return ++uncounted[{key.content, key.window}] > 0; });
    Windows::scan(rows, OnlyKey{}, [&](const WindowKey& key, const WindowRow& row) {
        uncounted[{key.content, key.window}] -= row.pages;
        return true;
    });
    for (const auto& [window, pages] : uncounted) {
        if (!named.contains(window.first)) out.push_back(show(window.first) + " has patches, and nothing names it");
        if (pages > 0) out.push_back(show(window.first) + " has more patched pages than its window counts");
    }
    ContentId last;
    SpanRows::scan(rows, OnlyKey{}, [&](const SpanKey& key, const SpanRecord&) {
        if (key.content != last && !named.contains(key.content))
            out.push_back(show(key.content) + " has spans, and nothing names it");
        last = key.content;
        return true;
    });
}

// The counts in KeptContents, KeptSpans and Histories are those of the saved rows.
void checkSnapshotCounts(const store::Reader& rows, Problems& out) {
    std::map<InodeId, u64> bytes;
    std::map<ContentId, std::pair<u32, u64>> of_content; // saved inodes, and all saved rows
    std::map<std::pair<ContentId, u64>, u32> of_span;
    SavedRows::scan(rows, SavedRows::All{}, [&](const SavedKey& key, const SavedRow& row) {
        bytes[key.volume] += row.bytes();
        of_content[row.keeps].first += key.key().starts_with(Inodes::kTable) ? 1 : 0;
        of_content[row.keeps].second++;
        of_span[{row.keeps, row.place}]++;
        return true;
    });
    KeptContents::scan(rows, KeptContents::All{}, [&](const ContentKey& key, const KeptContentRow& row) {
        bytes[row.volume] += row.ended.value_or(0);
        if (row.rows == 0 || of_content[key.content] != std::pair(row.inodes, row.rows))
            out.push_back(fmt::format("content {} has other saved rows than it counts", key.content.value));
        return true;
    });
    KeptSpans::scan(rows, KeptSpans::All{}, [&](const KeptSpanKey& key, const KeptSpanRow& row) {
        const InodeId volume = KeptContents::get(rows, {key.content}).value_or(KeptContentRow{}).volume;
        if (!row.current) bytes[volume] += SpanRows::get(rows, {key.content, key.place}).value_or(SpanRecord{}).length;
        if (row.rows == 0 || of_span[{key.content, key.place}] != row.rows)
            out.push_back(fmt::format("a kept span of content {} has other saved rows than it counts", key.content.value));
        return true;
    });
    SpanRows::scan(rows, SpanRows::All{}, [&](const SpanKey& key, const SpanRecord&) {
        if (snapshots::isKept(key.offset) && !of_span.contains({key.content, key.offset}))
            out.push_back(fmt::format("content {} keeps a span that no snapshot shows", key.content.value));
        return true;
    });
    Histories::scan(rows, Histories::All{}, [&](const VolumeKey& key, const HistoryRow& row) {
        if (row.kept_bytes != bytes[key.volume])
            out.push_back(fmt::format("the snapshots of volume {} keep {} bytes, not {}", key.volume.value, bytes[key.volume],
                                      row.kept_bytes));
        return true;
    });
}

struct Node {
    i32 nlink = 0, pins = 0;
    bool directory = false, closed = false;
    InodeId parent;
    i32 entries = 0, pasts = 0, subdirectories = 0;
    InodeId named_in, volume;
};

} // namespace

Problems checkShard(const store::Reader& rows) {
    Problems problems;
    Check check;
    do {
        const auto part = checkPart(rows, check, 1u << 20);
        if (!part) break;
        problems.insert(problems.end(), part->problems.begin(), part->problems.end());
        check.cursor = part->cursor;
    } while (!check.cursor.value.empty());
    checkTotals(rows, problems);
    checkNames(rows, problems);
    checkSnapshotCounts(rows, problems);
    if (rows.failed()) problems.push_back("a row does not decode, or could not be read");
    return problems;
}

Problems checkAcross(const std::vector<const store::Reader*>& shards) {
    Problems out;
    std::map<InodeId, Node> nodes;
    for (const store::Reader* rows : shards) {
        Inodes::scan(*rows, OnlyKey{}, [&](const InodeKey& key, const Inode& row) {
            Node& n = nodes[key.inode];
            n.nlink = row.nlink;
            n.pins = row.pins;
            n.volume = row.volume;
            n.directory = row.directory.has_value();
            n.closed = n.directory && row.directory->closed;
            if (n.directory) n.parent = row.directory->parent;
            return true;
        });
    }
    auto at = [&](InodeId dir, InodeId target, std::string_view what) -> Node* {
        auto node = nodes.find(target);
        if (node != nodes.end()) {
            const InodeId outside = node->second.volume == target ? InodeId{} : node->second.volume;
            if (const auto from = nodes.find(dir); from != nodes.end() && from->second.volume != outside)
                out.push_back(std::string(what) + " of directory " + number(dir.value) + " leads into another volume");
            return &node->second;
        }
        out.push_back(std::string(what) + " of directory " + number(dir.value) + " names inode " + number(target.value) +
                      ", which is not there");
        return nullptr;
    };
    for (const store::Reader* rows : shards) {
        Entries::scan(*rows, OnlyKey{}, [&](const EntryKey& key, const Entry& row) {
            if (row.target.none()) return true;
            Node* n = at(key.dir, row.target, "an entry");
            if (!n) return true;
            n->entries++;
            n->named_in = key.dir;
            if (auto dir = nodes.find(key.dir); n->directory && dir != nodes.end()) dir->second.subdirectories++;
            return true;
        });
        PastEntries::scan(*rows, OnlyKey{}, [&](const PastEntryKey& key, const PastEntryRow& row) {
            if (Node* n = at(key.dir, row.target, "a past entry")) n->pasts++;
            return true;
        });
    }
    for (const auto& [id, n] : nodes) {
        const std::string who = "inode " + number(id.value);
        if (n.pins != n.pasts)
            out.push_back(who + " has pins " + std::to_string(n.pins) + " and " + std::to_string(n.pasts) + " past entries");
        if (!n.directory) {
            if (n.nlink != n.entries)
                out.push_back(who + " has nlink " + std::to_string(n.nlink) + " and " + std::to_string(n.entries) + " entries");
            continue;
        }
        const i32 wanted = id == kRoot || n.closed ? 0 : 1;
        if (n.entries != wanted)
            out.push_back("directory " + number(id.value) + " has " + std::to_string(n.entries) + " entries");
        if (wanted == 1 && n.entries == 1 && n.named_in != n.parent)
            out.push_back("directory " + number(id.value) + " is named in " + number(n.named_in.value) + ", its parent is " +
                          number(n.parent.value));
        if (!n.closed && n.nlink != 2 + n.subdirectories)
            out.push_back("directory " + number(id.value) + " has nlink " + std::to_string(n.nlink) + " and " +
                          std::to_string(n.subdirectories) + " subdirectories");
        // 2: the way up ends at the root.
        InodeId up = id;
        std::size_t steps = 0;
        while (up != kRoot && steps++ <= nodes.size()) {
            auto parent = nodes.find(up);
            if (parent == nodes.end()) break;
            up = parent->second.parent;
        }
        if (up != kRoot && !n.closed) out.push_back("directory " + number(id.value) + " does not lead up to the root");
    }
    return out;
}

} // namespace skua::shard::invariants
