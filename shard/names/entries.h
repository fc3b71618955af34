// Entries: what the names of a directory name, and what they named until lately.
//
//   (none) ──add──► entry ──removeToPast──► past entry ──undelete──► entry (another name)
//                     │                         └──retention over──► purged: a pin less
//                     └──set──► names another; the old target to a past entry, or not
//
// A lock holds off everybody but its transaction. A locked absent name is a row without target.
// The directory's row changes along: mtime, ctime, count of entries, nlink for subdirectories.
#pragma once

#include "core/data/name_order.h"
#include "shard/context.h"

namespace skua::shard::entries {

inline EntryKey keyOf(InodeId dir, const std::string& name) { return {dir, hashOfName(name), name}; }
inline PastEntryKey pastKeyOf(InodeId dir, const std::string& name, Wall until) {
    return {dir, hashOfName(name), name, wire::Newest::of(until)};
}

// A refusal that quotes the name.
Error nameError(Code, const std::string& name);

// What is there for everybody to see; none: nothing.
std::optional<Entry> visible(const store::Reader&, InodeId dir, const std::string& name);
// Locked if a transaction other than `txn` holds the name.
Result<> checkUnlocked(const std::optional<Entry>&, TxnId txn = {});

// A directory that entries are changed in: one load, one store.
struct Dir {
    InodeId id;
    Inode row;
};
// NotFound (none, or closed), NotDirectory, Invalid (another shard).
Result<Dir> open(const Context&, InodeId dir);

// Gives `target` the name. Exists{inode}, Locked, Invalid and NameTooLong for bad names.
Result<> add(Context&, Dir&, const std::string& name, InodeId target, TxnId txn = {});
// The same in one go, for an operation that makes one entry.
Result<> add(Context&, InodeId dir, const std::string& name, InodeId target);

// How a name stops referring to its inode.
struct Removal {
    bool keep_past = false;           // The name becomes a past entry, and the inode loses a link.
    ClientId open_by{};               // This client has the inode open, and gets a hold on it.
    TxnId txn{};                      // This transaction may have locked the name.
    const Remover* remover = nullptr; // The past entry records it.
};
// The name goes on to name `target`, whatever it named. Any lock on it ends.
Result<> set(Context&, Dir&, const std::string& name, InodeId target, const Removal&);
// The name goes. NotFound if it names nothing.
Result<> remove(Context&, Dir&, const std::string& name, const Removal&);
void store(Context&, const Dir&); // call once after the changes

Result<> checkExpected(const store::Reader&, InodeId dir, const std::string& name, const Expected&);
// Names a new file, if the condition holds. Returns the inode that it has replaced, or 0. IsDirectory: that is a directory.
Result<InodeId> commit(Context&, InodeId dir, const std::string& name, InodeId file, CommitMode, const std::optional<Expected>&);

// --- past entries ---
Result<PastEntryRow> loadPast(const store::Reader&, const PastEntryKey&);
void erasePast(Context&, const PastEntryKey&, const PastEntryRow&); // the row and its expiry row
// Stores the row, and files its expiry row for `when`. It must not have one.
void filePast(Context&, const PastEntryKey&, PastEntryRow&, Due when);
void unfilePast(Context&, const PastEntryKey&, const PastEntryRow&); // only its expiry row
void expirePast(Context&, const PastEntryKey&);
PastEntry show(const ShardConfig&, const store::Reader&, const PastEntryKey&, const PastEntryRow&);

} // namespace skua::shard::entries
