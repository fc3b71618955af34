// The invariants in bounded steps. A cursor is the last row's key, or the letter of the table to begin with. A directory or a
// content that is longer than a step stays unfinished: then the cursor is a Place, with what was found of it so far.
#include "shard/check/invariants.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <algorithm>
#include <set>
#include "core/data/geometry.h"
#include "shard/check/object_rows.h"
#include "shard/check/snapshot_rows.h"
#include "shard/content/contents.h"
#include "shard/content/patches.h"
#include "shard/content/small_contents.h"
#include "shard/content/span_rows.h"
#include "shard/snapshots/kept_spans.h"
#include "shard/space/totals.h"

namespace skua::shard::invariants {
namespace {

constexpr char kWithin = '+';               // a cursor that is a Place
constexpr std::size_t kRowsAtOnce = 64;     // in memory
constexpr std::size_t kBytesOfARow = 1'024; // a longer one counts as several

struct CountOn {
    BlockServiceId service;
    u32 blocks = 0;
    FIELDS(service, blocks)
};
struct Unfinished {
    Bytes row;        // its key; empty: nothing is unfinished
    u64 next = 0;     // offset of the next span, or hash of the last entry
    std::string name; // of the last entry
    u64 covered = 0, stored = 0;
    u32 spans = 0, entries = 0;
    std::vector<CountOn> on;
    u64 was = 0, was_too = 0;           // of the row; when they change meanwhile, nothing is judged
    u64 patch_bytes = 0, next_page = 0; // `entries` counts the patched pages
    FIELDS(row, next, name, covered, stored, spans, entries, on, was, was_too, patch_bytes, next_page)
    GROWN(5, 10)
};
struct Place {
    Bytes after; // the cursor behind the row before
    Unfinished unfinished;
    FIELDS(after, unfinished)
};
struct Step {
    u32 budget = 0;      // rows that may still be looked at
    std::string after{}; // the whole key of the last row that is finished; empty: none of this table is
    Unfinished unfinished{};
    std::string jump{};               // the visitor has seen to all rows up to this key
    ContentId bare_from{}, bare_to{}; // contents from the first up to, but not including, the second have no spans
    SpanVisitor each_span{};
    bool volumes = false; // The sender wants the facts about volumes.

    bool spend() {
        if (budget == 0) return false;
        budget--;
        return true;
    }
    // False: the row has changed since the step before.
    bool same(u64 a, u64 b = 0) {
        Unfinished& u = unfinished;
        if (u.spans == 0 && u.entries == 0) u.was = a, u.was_too = b;
        return u.was == a && u.was_too == b;
    }
};

std::string show(const BlockId& b) { return fmt::format("block {}/{}/{}", b.content.value, b.reservation.value, b.n); }

// Visits the spans of a content from where the step before has stopped, while there is budget. False: not finished.
bool visitSpans(const store::Reader& rows, ContentId content, Step& step, const auto& visit) {
    bool finished = true;
    const auto spend = [&](const SpanKey& key, const SpanRecord& span) {
        finished = step.spend();
        if (finished) visit(key, span);
        else step.unfinished.next = key.offset;
        return finished;
    };
    SpanRows::scan(rows, ContentPrefix{content}, spend, SpanKey{content, step.unfinished.next});
    return finished;
}

// --- one content -------------------------------------------------------------------------------------------

void checkSpanRow(const SpanKey& key, const SpanRecord& s, u64 expected, std::set<BlockId>& seen, ServiceCounts& on,
                  Problems& out) {
    const auto bad = [&](const std::string& why) {
        out.push_back(fmt::format("content {} span at {}: {}", key.content.value, s.offset, why));
    };
    if (key.offset != s.offset) bad(fmt::format("filed at {}", key.offset));
    if (s.offset != expected) bad(fmt::format("expected at {}", expected));
    if (s.bytes() == 0) bad("is empty");
    if (s.geometry.hole()) {
        if (!s.blocks.empty()) bad("is a hole with blocks");
        return;
    }
    if (!geometry::valid(s.geometry, s.length) || s.blocks.size() != s.geometry.blocks()) bad("no such geometry");
    if (s.skipped > s.offset || s.skipped + s.bytes() > s.length) bad("shows bytes that its blocks do not have");
    if (s.repeats) return;
    on.add(s);
    std::set<BlockServiceId> services;
    for (const BlockRef& b : s.blocks) {
        if (b.service.value == 0) continue;
        if (!services.insert(b.service).second) bad(fmt::format("two blocks on service {}", b.service.value));
        if (b.id.content != key.content) bad(show(b.id) + " is of another content");
        if (!seen.insert(b.id).second) bad(show(b.id) + " is referenced twice");
    }
}

// Of a row that repeats blocks.
bool isCounted(const store::Reader& rows, ContentId content, const SpanRecord& s, std::set<BlockId>& seen) {
    if (std::ranges::all_of(s.blocks, [&](const BlockRef& b) { return b.service.value == 0 || seen.contains(b.id); }))
        return true;
    const std::vector<SpanRecord> all = rowsOfBlocks(rows, content, s);
    for (const BlockRef& b : s.blocks) seen.insert(b.id);
    return !all.empty() && !all.front().repeats;
}

// Counts the patches of a content, and checks each page. False: not finished.
bool checkPages(const store::Reader& rows, ContentId content, u64 size, Step& step, Problems& out) {
    Unfinished& found = step.unfinished;
    bool finished = true;
    const auto visit = [&](const PageKey& key, const PatchedPage& page) {
        if (!step.spend()) return finished = false;
        u64 end = key.page * kPage;
        bool fine = !page.patches.empty() && Windows::has(rows, {content, end / kPatchWindow});
        for (const Patch& patch : page.patches) {
            fine = fine && patch.offset >= end && patch.end() <= std::min(size, (key.page + 1) * kPage);
            end = patch.end();
            found.patch_bytes += patch.bytes.value.size();
        }
        if (!fine) out.push_back(fmt::format("content {}: the patches of page {} are out of place", content.value, key.page));
        found.entries++;
        found.next_page = key.page + 1;
        return true;
    };
    PatchedPages::scan(rows, ContentPrefix{content}, visit,
                       PageKey{content, found.next_page * kPage / kPatchWindow, found.next_page});
    return finished;
}

// 5, of blocks that wait to become garbage: `seen` are referenced.
void checkReplaced(const store::Reader& rows, ContentId content, const std::set<BlockId>& seen, Problems& out) {
    std::size_t left = contents::kMostSpans;
    Replaced::scan(rows, ContentPrefix{content}, [&](const ReplacedKey&, const ReplacedRow& row) {
        for (const BlockRef& b : row.blocks)
            if (seen.contains(b.id)) out.push_back(show(b.id) + " is referenced, and waits to become garbage");
        return --left > 0;
    });
}

// A scan costs more than all else that a small file needs. So one scan stands for the following contents without spans, too.
void noteNoSpans(const store::Reader& rows, ContentId content, Step& step) {
    step.bare_from = content;
    const auto next = firstKeyIn<SpanRows>(rows, SpanRows::All{}, SpanKey{content, 0});
    step.bare_to = next ? next->content : ContentId{~u64{0}};
}

// 4 and 10: its spans, their blocks, its on-service rows. False: not finished. Blocks that are referenced twice are found where
// both spans are looked at in one step.
bool checkContent(const store::Reader& rows, ContentId content, Step& step, Problems& out, bool in_parts = false) {
    Unfinished& found = step.unfinished;
    if (found.spans == 0 && step.bare_from <= content && content < step.bare_to) return true;
    std::set<BlockId> seen;
    ServiceCounts on;
    const bool finished = visitSpans(rows, content, step, [&](const SpanKey& key, const SpanRecord& s) {
        if (step.each_span) step.each_span(s);
        if (snapshots::isKept(key.offset)) return checkSpanRow(key, s, s.offset, seen, on, out);
        const bool begins_part = in_parts && s.offset > found.covered && s.offset % kPartStride == 0;
        checkSpanRow(key, s, begins_part ? s.offset : found.covered, seen, on, out);
        if (s.repeats && !isCounted(rows, content, s, seen))
            out.push_back(fmt::format("content {} span at {}: no earlier row counts its blocks", content.value, s.offset));
        found.covered = s.end();
        found.spans++;
        if (!s.geometry.hole()) found.stored += s.bytes();
    });
    for (const CountOn& before : found.on) on.add(BlockRef{{}, before.service, 0, false}, before.blocks);
    found.on.clear();
    for (const auto& [service, blocks] : on.all()) found.on.push_back({service, static_cast<u32>(blocks)});
    if (!seen.empty()) checkReplaced(rows, content, seen, out);
    if (!finished) return false;
    if (found.spans == 0) noteNoSpans(rows, content, step);
    for (const CountOn& there : found.on) {
        const auto row = OnServices::get(rows, {there.service, content});
        if (!row || row->blocks != there.blocks)
            out.push_back(fmt::format("content {}: {} blocks on service {}, the on-service row says {}", content.value,
                                      there.blocks, there.service.value, row ? std::to_string(row->blocks) : "nothing"));
    }
    return true;
}

// A current or past content as the row that names it says it is.
template <class Row>
bool checkNamed(const store::Reader& rows, const std::string& who, const Row& row, Step& step, Problems& out) {
    EditedRow edited;
    if (row.generation != kFirstGeneration) edited = Edited::get(rows, {row.content}).value_or(edited);
    // A fold keeps the generation, but removes patches.
    if (!step.same(row.content.value ^ edited.patch_bytes << 32, row.generation.value)) return true;
    if (edited.generation != Generation{} && !checkPages(rows, row.content, row.size, step, out)) return false;
    if (!checkContent(rows, row.content, step, out)) return false;
    const Unfinished& c = step.unfinished;
    if (small::is(row)) {
        if (c.spans != 0) out.push_back(who + " has inline bytes and spans");
        if (row.apart) step.budget -= std::min(step.budget, static_cast<u32>(row.size / kBytesOfARow));
        const auto bytes = small::bytesOf(rows, row);
        if (!bytes) out.push_back(who + ": " + bytes.error().message());
        else if ((*bytes)->value.size() != row.size || row.stored != row.size)
            out.push_back(who + " has another size than its inline bytes");
        return true;
    }
    if (ContentVolumes::get(rows, {row.content}).value_or(VolumeKey{}).volume != row.volume)
        out.push_back(who + " is in another volume than its content");
    if (c.covered != row.size) out.push_back(fmt::format("{}: spans cover {} of {} bytes", who, c.covered, row.size));
    if (c.entries != edited.patched_pages || c.patch_bytes != edited.patch_bytes ||
        (c.entries > 0 && c.stored != edited.span_bytes))
        out.push_back(who + " has other patches or spans than its content's row counts");
    const u64 stored = c.entries > 0 ? storedWithPatches(edited, row.size) : c.stored;
    if (stored != row.stored) out.push_back(fmt::format("{}: {} bytes are stored, the row says {}", who, stored, row.stored));
    if (c.spans != 0 && contents::generationOf(rows, row.content) != row.generation)
        out.push_back(who + " has another generation than its content");
    return true;
}

// --- one row of each kind -----------------------------------------------------------------------------------------

bool checkDirectory(const store::Reader& rows, InodeId id, const Inode& row, Step& step, Problems& out) {
    if (!step.same(row.ctime.value, row.directory->entries)) return true; // changed while it was counted
    Unfinished& found = step.unfinished;
    bool finished = true;
    Entries::scan(
        rows, DirPrefix{id},
        [&](const EntryKey& key, const Entry& e) {
            if (key.hash == found.next && key.name == found.name) return true; // counted by the step before
            if (!step.spend()) return finished = false;
            found.entries += !e.target.none();
            found.next = key.hash;
            found.name = key.name;
            return true;
        },
        EntryKey{id, found.next, found.name});
    if (!finished) return false;
    const u32 entries = found.entries;
    if (entries != row.directory->entries)
        out.push_back(fmt::format("inode {}: {} entries, its row says {}", id.value, entries, row.directory->entries));
    if (row.directory->closed && entries != 0) out.push_back(fmt::format("inode {} is closed and has entries", id.value));
    return true;
}

bool checkInode(const store::Reader& rows, InodeId id, const Inode& row, Step& step, Problems& out) {
    const std::string who = fmt::format("inode {}", id.value);
    const bool is_dir = S_ISDIR(row.mode), is_file = S_ISREG(row.mode);
    if (is_dir != id.isDirectory() || is_file != id.isFile() || row.directory.has_value() != is_dir)
        out.push_back(who + ": its id, its mode and its row have different types");
    if (is_file) return checkNamed(rows, who, row, step, out);
    return !row.directory || checkDirectory(rows, id, row, step, out);
}

bool checkUpload(const store::Reader& rows, const ContentKey& key, const UploadRow& row, Step& step, Problems& out) {
    if (!step.same(row.until.value, row.stored ^ row.next_part)) return true;
    if (row.state != UploadState::kFinished) {
        if (!checkContent(rows, key.content, step, out, /*in_parts=*/true)) return false;
        if (step.unfinished.stored != row.stored)
            out.push_back(fmt::format("upload {} has other spans than its row says", key.content.value));
    }
    checkRow(rows, key, row, out);
    return true;
}

// 5 for the garbage rows of one content on one service, which stand together.
bool checkGarbage(const store::Reader& rows, BlockServiceId service, ContentId content, Step& step, Problems& out) {
    if (!OnServices::has(rows, {service, content})) return true;
    return visitSpans(rows, content, step, [&](const SpanKey&, const SpanRecord& s) {
        for (const BlockRef& b : s.blocks)
            if (!s.repeats && b.service == service && Garbage::has(rows, {service, b.id}))
                out.push_back(show(b.id) + " is referenced, and garbage");
    });
}

// 10 from the other side: the row has spans. Of a long content one is enough: checkContent() counts them.
bool checkOnService(const store::Reader& rows, const OnServiceKey& key, const OnService& row, Step& step, Problems& out) {
    ServiceCounts counts;
    const bool finished = visitSpans(rows, key.content, step, [&](const SpanKey&, const SpanRecord& s) { counts.add(s); });
    const auto at = counts.all().find(key.service);
    const i64 blocks = at == counts.all().end() ? 0 : at->second;
    const bool in_parts = !finished || step.unfinished.next != 0;
    if (in_parts && blocks > 0) return true;
    if (!finished) return false;
    if (blocks != row.blocks)
        out.push_back(fmt::format("on-service row of service {} and content {} says {}, there are {}", key.service.value,
                                  key.content.value, row.blocks, blocks));
    return true;
}

std::string lockFact(TxnId txn, InodeId dir, Wall until, const std::string& name) {
    return fmt::format("busy {} {} {} {}", txn.value, dir.value, until.value, name);
}

std::string inodeFact(InodeId id, const Inode& row) {
    return fmt::format("inode {} {} {} {} {}", id.value, row.nlink, row.pins, row.directory ? row.directory->parent.value : 0,
                       row.directory && row.directory->closed ? 1 : 0);
}

// --- in parts ------------------------------------------------------------------------------------------------------

// Calls visit(key, row) -> bool for the table's rows behind `step.after`, while there is budget. It returns
// false if it has not finished the row. True: the table is done; else `step.after` is where to go on.
template <class T, class V>
bool part(const store::Reader& rows, Step& step, V&& visit) {
    struct Found {
        std::string at;
        typename T::Key key;
        typename T::Row row;
        u32 cost = 0;
    };
    const std::string table(1, T::kTable), end = wire::afterPrefix(table);
    for (;;) {
        std::vector<Found> some;
        rows.scan(step.after.empty() ? table : step.after + '\0', end, [&](std::string_view k, std::string_view v) {
            Found one;
            if (!wire::decodeKey(k.substr(1), one.key) || !wire::decodeRow(v, one.row)) {
                rows.fail();
                return false;
            }
            one.at = k;
            one.cost = static_cast<u32>(1 + v.size() / kBytesOfARow);
            some.push_back(std::move(one));
            return some.size() < kRowsAtOnce;
        });
        if (some.empty() || rows.failed()) {
            step.after.clear();
            return true;
        }
        for (const Found& one : some) {
            if (step.budget == 0) return false;
            if (step.unfinished.row.value != one.at) {
                step.unfinished = Unfinished();
                step.unfinished.row.value = one.at;
            }
            step.budget -= std::min(step.budget, one.cost);
            if (!visit(one.key, one.row)) return false;
            step.unfinished = Unfinished();
            step.after = one.at;
            if (step.jump.empty()) continue;
            step.after = std::exchange(step.jump, {});
            break;
        }
    }
}

// Through the tables of `order`.
template <class F>
Result<> inParts(std::string_view order, std::string& cursor, Step step, F&& checkTable) {
    const Error none(Code::Invalid, "that is no cursor of this check");
    if (cursor.starts_with(kWithin)) {
        Place place;
        if (!wire::decode(std::string_view(cursor).substr(1), place)) return none;
        cursor = std::move(place.after.value);
        step.unfinished = std::move(place.unfinished);
    }
    std::size_t table = cursor.empty() ? 0 : order.find(cursor[0]);
    if (table == order.npos) return none;
    if (cursor.size() > 1) step.after = cursor;
    for (; table < order.size() && step.budget > 0; table++) {
        if (checkTable(order[table], step)) continue;
        cursor = step.after.empty() ? std::string(1, order[table]) : step.after;
        if (!step.unfinished.row.value.empty()) cursor = kWithin + wire::encode(Place{Bytes{cursor}, std::move(step.unfinished)});
        return Ok{};
    }
    cursor = table < order.size() ? std::string(1, order[table]) : std::string();
    return Ok{};
}

// Of a table whose rows are checked one by one.
template <class T>
bool checkRows(const store::Reader& rows, Step& step, Problems& out) {
    return part<T>(rows, step, [&](const auto& key, const auto& row) { return checkRow(rows, key, row, out), true; });
}

bool checkTable(const store::Reader& rows, char table, Step& step, Problems& out, std::vector<std::string>& facts) {
    InodeId last_dir, its_volume;
    const auto tellVolume = [&](InodeId dir, InodeId target) {
        if (!step.volumes || target.none()) return;
        if (std::exchange(last_dir, dir) != dir) its_volume = Inodes::get(rows, {dir}).value_or(Inode{}).volume;
        if (!its_volume.none()) facts.push_back(fmt::format("from {} {}", target.value, its_volume.value));
    };
    switch (table) {
        case 'i':
            return part<Inodes>(rows, step, [&](const InodeKey& key, const Inode& row) {
                if (!checkInode(rows, key.inode, row, step, out)) return false;
                facts.push_back(inodeFact(key.inode, row));
                if (step.volumes && !row.volume.none())
                    facts.push_back(fmt::format("in {} {}", key.inode.value, row.volume.value));
                return true;
            });
        case 'e': {
            InodeId there;
            std::optional<Inode> dir;
            return part<Entries>(rows, step, [&](const EntryKey& key, const Entry& row) {
                if (!row.target.none()) facts.push_back(fmt::format("entry {} {}", key.dir.value, row.target.value));
                tellVolume(key.dir, row.target);
                if (row.lock != TxnId{}) facts.push_back(lockFact(row.lock, key.dir, {}, key.name));
                if (std::exchange(there, key.dir) != key.dir) dir = Inodes::get(rows, {key.dir});
                if (dir && dir->directory) checkOrdered(rows, dir->directory->order, key, row, out);
                else out.push_back(fmt::format("an entry of directory {}, which is not there", key.dir.value));
                return true;
            });
        }
        case 'v':
            return part<PastContentRows>(rows, step, [&](const PastContentKey& key, const PastContentRow& row) {
                return checkNamed(rows, fmt::format("past content of inode {}", key.inode.value), row, step, out);
            });
        case 'p':
            return part<PastEntries>(rows, step, [&](const PastEntryKey& key, const PastEntryRow& row) {
                facts.push_back(fmt::format("past {} {}", key.dir.value, row.target.value));
                tellVolume(key.dir, row.target);
                if (row.lock != TxnId{}) facts.push_back(lockFact(row.lock, key.dir, key.until.wall(), key.name));
                return true;
            });
        case 't':
            return part<Staged>(rows, step, [&](const ContentKey& key, const StagedRow& row) {
                if (!step.same(row.covered)) return true;
                if (!checkContent(rows, key.content, step, out)) return false;
                const Unfinished& c = step.unfinished;
                if (c.covered != row.covered || c.spans != row.spans || c.stored != row.stored)
                    out.push_back(fmt::format("staged content {} has other spans than its row says", key.content.value));
                return true;
            });
        case 'I':
            return part<Uploads>(
                rows, step, [&](const ContentKey& key, const UploadRow& row) { return checkUpload(rows, key, row, step, out); });
        case 'F':
            return part<KeptContents>(rows, step, [&](const ContentKey& key, const KeptContentRow& row) {
                return !row.ended || !step.same(row.rows) || checkContent(rows, key.content, step, out);
            });
        case 'S': return checkRows<SavedRows>(rows, step, out);
        case 'G': return checkRows<ChangedKeys>(rows, step, out);
        case 'H': return checkRows<KeptSpans>(rows, step, out);
        case 'E': return checkRows<Ordered>(rows, step, out);
        case 'U': return checkRows<ListedUploads>(rows, step, out);
        case 'D': return checkRows<DirUploads>(rows, step, out);
        case 'T': return checkRows<Parts>(rows, step, out);
        case 'o':
            return part<OnServices>(rows, step, [&](const OnServiceKey& key, const OnService& row) {
                return checkOnService(rows, key, row, step, out);
            });
        case 'g':
            return part<Garbage>(rows, step, [&](const GarbageKey& key, const Nothing&) {
                if (!checkGarbage(rows, key.service, key.block.content, step, out)) return false;
                step.jump = Garbage::at({key.service, {key.block.content, ReservationId{~u64{0}}, ~0u}});
                return true;
            });
        case 'q':
            return part<Outbox>(rows, step, [&](const OutboxKey&, const OutboxRow&) {
                facts.push_back("busy 1");
                return true;
            });
    }
    return true;
}

} // namespace

Result<Check::Reply> checkPart(const store::Reader& rows, const Check& op, u32 budget, const SpanVisitor& each_span) {
    Check::Reply reply{.problems{}, .facts{}, .cursor = op.cursor};
    const auto check = [&](char table, Step& step) { return checkTable(rows, table, step, reply.problems, reply.facts); };
    TRY_OK(inParts("ievptIEUDTFSGHogq", reply.cursor.value, {.budget = budget, .each_span = each_span, .volumes = op.volumes},
                   check));
    return reply;
}

u64 digestOfVolumes(const store::Reader& rows) {
    u64 digest = 0;
    for (const auto& [key, row] : collectRows<TotalsOfVolumes>(rows, TotalsOfVolumes::All{}))
        digest += totals::digestOf(key.volume, row);
    return digest;
}

Result<> countPart(const store::Reader& rows, std::string& cursor, u32 budget, TotalsRow& counted, u64* volumes) {
    const auto count = [&](InodeId volume, const TotalsRow& more) {
        counted += more;
        if (volumes) *volumes += totals::digestOf(volume, more);
        return true;
    };
    return inParts("ivIg", cursor, {.budget = budget}, [&](char table, Step& step) {
        switch (table) {
            case 'i':
                return part<Inodes>(rows, step, [&](const InodeKey& key, const Inode& row) {
                    TotalsRow one{.inodes = 1};
                    one.directories = row.directory && !row.directory->closed;
                    one.files = key.inode.isFile() && row.nlink > 0;
                    if (!row.directory) (row.nlink > 0 ? one.bytes : one.past_bytes) = static_cast<i64>(row.stored);
                    return count(row.volume, one);
                });
            case 'v':
                return part<PastContentRows>(rows, step, [&](const PastContentKey&, const PastContentRow& row) {
                    return count(row.volume, {.past_bytes = static_cast<i64>(row.stored)});
                });
            case 'I':
                return part<Uploads>(rows, step, [&](const ContentKey&, const UploadRow& row) {
                    const TotalsRow one{.inodes = 1, .files = 1, .bytes = static_cast<i64>(row.stored)};
                    return row.state == UploadState::kFinished || count(row.volume, one);
                });
            default:
                return part<Garbage>(rows, step, [&](const GarbageKey&, const Nothing&) {
                    counted.garbage_blocks++;
                    return true;
                });
        }
    });
}

} // namespace skua::shard::invariants
