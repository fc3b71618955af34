#include "shard/names/entries.h"
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "core/data/names.h"
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"
#include "shard/names/order.h"

namespace skua::shard::entries {

namespace {

// The directory changes with its entries.
void touch(const Context& ctx, Dir& dir) { dir.row.mtime = dir.row.ctime = ctx.stamp(); }

void gains(Context& ctx, Dir& dir, const std::string& name, InodeId target) {
    if (dir.row.directory->order != Order::kNone) Ordered::put(ctx.rows, {dir.id, order::keyOf(name, target)}, {target});
    SIM_CHECK(!dir.row.directory->closed && target != dir.id);
    dir.row.directory->entries++;
    if (target.isDirectory()) dir.row.nlink++;
}
void loses(Context& ctx, Dir& dir, const std::string& name, InodeId target) {
    if (dir.row.directory->order != Order::kNone) Ordered::erase(ctx.rows, {dir.id, order::keyOf(name, target)});
    SIM_CHECK(dir.row.directory->entries > 0 && dir.row.nlink >= (target.isDirectory() ? 3 : 2)); // invariant 3
    dir.row.directory->entries--;
    if (target.isDirectory()) dir.row.nlink--;
}

// What `name` named until now. A directory was pinned by CloseDir; anything else loses a link for a pin.
void toPast(Context& ctx, const Dir& dir, const std::string& name, const Entry& entry, const Removal& how, bool replaced) {
    const InodeId target = entry.target;
    const auto fate = expiry::fateOf(ctx, dir.row.directory->resolved);
    PastEntryRow past;
    past.target = target;
    if (ctx.now.has(Feature::kRemovers)) {
        past.ending = {entry.edge, ctx.decided, replaced, {}};
        if (how.remover) past.ending.remover = {how.remover->process, how.remover->program.substr(0, kMaxProgramName)};
    }
    past.purge = fate.purge;
    past.not_before = fate.not_before;
    filePast(ctx, pastKeyOf(dir.id, name, ctx.now.wall), past, Due::at(fate.purge));
    if (!target.isDirectory())
        inodes::count(ctx, {.inode = target, .nlink = -1, .pins = 1, .ctime = ctx.stamp(), .hold = how.open_by});
}

// The name names `target` from now on; what was there, if anything, was looked at.
void setOver(Context& ctx, Dir& dir, const EntryKey& key, const std::optional<Entry>& there, InodeId target, const Removal& how) {
    if (there && !there->target.none()) {
        loses(ctx, dir, key.name, there->target);
        if (how.keep_past) toPast(ctx, dir, key.name, *there, how, /*replaced=*/true);
    }
    Entries::put(ctx.rows, key, {target, ctx.now.wall, TxnId{}});
    gains(ctx, dir, key.name, target);
    touch(ctx, dir);
}

Result<> checkTarget(const Context& ctx, InodeId target) {
    if (!target.wellFormed() || !isShard(ctx, target.shard()))
        return Error(Code::Invalid, "an entry's target is no inode of this cluster");
    return Ok{};
}

Result<InodeId> replace(Context& ctx, InodeId id, const std::string& name, InodeId target) {
    TRY_OK(checkName(name));
    TRY_OK(checkTarget(ctx, target));
    TRY(Dir dir, open(ctx, id));
    const auto key = keyOf(id, name);
    const auto there = Entries::get(ctx.rows, key);
    const InodeId old = there ? there->target : InodeId{};
    if (old.isDirectory()) return nameError(Code::IsDirectory, name);
    if (!old.none() && old == target) return Error::exists(target);
    TRY_OK(checkUnlocked(there, TxnId{}));
    setOver(ctx, dir, key, there, target, {.keep_past = true});
    store(ctx, dir);
    return old;
}

} // namespace

Error nameError(Code code, const std::string& name) { return Error(code, "name " + name.substr(0, 120)); }

std::optional<Entry> visible(const store::Reader& rows, InodeId dir, const std::string& name) {
    auto entry = Entries::get(rows, keyOf(dir, name));
    if (entry && entry->target.none()) entry.reset();
    return entry;
}

Result<> checkUnlocked(const std::optional<Entry>& entry, TxnId txn) {
    if (!entry || entry->lock == TxnId{} || entry->lock == txn) return Ok{};
    PROBE("a name is locked by a transaction");
    return Code::Locked;
}

Result<Dir> open(const Context& ctx, InodeId dir) {
    TRY(Inode row, inodes::loadOpenDirectory(ctx.config, ctx.rows, dir));
    return Dir{dir, std::move(row)};
}

Result<> add(Context& ctx, Dir& dir, const std::string& name, InodeId target, TxnId txn) {
    TRY_OK(checkName(name));
    TRY_OK(checkTarget(ctx, target));
    const auto key = keyOf(dir.id, name);
    const auto there = Entries::get(ctx.rows, key);
    TRY_OK(checkUnlocked(there, txn));
    if (there && !there->target.none()) return Error::exists(there->target);
    setOver(ctx, dir, key, there, target, {});
    return Ok{};
}

Result<> add(Context& ctx, InodeId id, const std::string& name, InodeId target) {
    TRY(Dir dir, open(ctx, id));
    TRY_OK(add(ctx, dir, name, target));
    store(ctx, dir);
    return Ok{};
}

Result<> set(Context& ctx, Dir& dir, const std::string& name, InodeId target, const Removal& how) {
    TRY_OK(checkName(name));
    TRY_OK(checkTarget(ctx, target));
    const auto key = keyOf(dir.id, name);
    const auto there = Entries::get(ctx.rows, key);
    TRY_OK(checkUnlocked(there, how.txn));
    setOver(ctx, dir, key, there, target, how);
    return Ok{};
}

Result<> remove(Context& ctx, Dir& dir, const std::string& name, const Removal& how) {
    TRY_OK(checkName(name));
    const auto key = keyOf(dir.id, name);
    const auto there = Entries::get(ctx.rows, key);
    TRY_OK(checkUnlocked(there, how.txn));
    if (!there || there->target.none()) return nameError(Code::NotFound, name);
    Entries::erase(ctx.rows, key);
    loses(ctx, dir, name, there->target);
    touch(ctx, dir);
    if (how.keep_past) toPast(ctx, dir, name, *there, how, /*replaced=*/false);
    return Ok{};
}

// It was there and is open still: the totals stay as they are.
void store(Context& ctx, const Dir& dir) { Inodes::put(ctx.rows, {dir.id}, dir.row); }

Result<> checkExpected(const store::Reader& rows, InodeId dir, const std::string& name, const Expected& expected) {
    TRY_OK(checkName(name));
    const auto entry = visible(rows, dir, name);
    if (!entry || entry->target != expected.inode) return nameError(Code::Conflict, name);
    const auto row = Inodes::get(rows, {expected.inode});
    if (row && ContentVersion{row->content, row->generation} != expected.version) return nameError(Code::Conflict, name);
    return Ok{};
}

Result<InodeId> commit(Context& ctx, InodeId dir, const std::string& name, InodeId file, CommitMode mode,
                       const std::optional<Expected>& expected) {
    if (expected) TRY_OK(checkExpected(ctx.rows, dir, name, *expected));
    if (mode == CommitMode::kReplace) return replace(ctx, dir, name, file);
    if (mode != CommitMode::kCreate) return Error(Code::Invalid, "no such mode of committing");
    TRY_OK(add(ctx, dir, name, file));
    return InodeId{};
}

Result<PastEntryRow> loadPast(const store::Reader& rows, const PastEntryKey& key) {
    return PastEntries::find(rows, key,
                             Error(Code::NotFound, "no such version of " + key.name.substr(0, 120) + "; it may be purged"));
}

void erasePast(Context& ctx, const PastEntryKey& key, const PastEntryRow& row) {
    PastEntries::erase(ctx.rows, key);
    if (row.lock == TxnId{}) unfilePast(ctx, key, row);
}

void filePast(Context& ctx, const PastEntryKey& key, PastEntryRow& row, Due when) {
    row.filed = expiry::file(ctx, when, ExpiryKind::kPastEntry, key.dir.value, key.until.wall().value, key.name);
    PastEntries::put(ctx.rows, key, row);
}

void unfilePast(Context& ctx, const PastEntryKey& key, const PastEntryRow& row) {
    expiry::unfile(ctx, row.filed, ExpiryKind::kPastEntry, key.dir.value, key.until.wall().value, key.name);
}

PastEntry show(const ShardConfig& config, const store::Reader& rows, const PastEntryKey& key, const PastEntryRow& row) {
    return {key.name, key.until.wall(), row.target, row.purge, inodes::attributesHere(config, rows, row.target)};
}

// Retention is over. Holds need no look here: a held inode outlives its last pin until the hold ends.
void expirePast(Context& ctx, const PastEntryKey& key) {
    auto row = PastEntries::get(ctx.rows, key);
    if (!row || row->lock != TxnId{}) return;
    if (expiry::tooYoung(ctx, row->not_before)) {
        PROBE("a past name's retention is over before its thirty minutes");
        return filePast(ctx, key, *row, Due::at(row->not_before));
    }
    PastEntries::erase(ctx.rows, key);
    inodes::count(ctx, {.inode = row->target, .pins = -1});
    inodes::reconsider(ctx, key.dir);
}

} // namespace skua::shard::entries
