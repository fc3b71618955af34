// Order: the names of a directory in the order of their bytes, with '/' after those of directories. So a depth-first walk
// gives whole paths in that order.
//
//   kNone ──OrderDirectory──► kBuilding ──Purge, in bounded steps──► kComplete ◄── made with DirectoryTraits::ordered
//
// Entries are stored by hash. A small directory is sorted when it is read, and a large one needs an index, which entries.cc
// keeps from kBuilding on. Names that a transaction only holds free are left out.
#pragma once

#include "shard/context.h"

namespace skua::shard::order {

inline constexpr u32 kMostSorted = 1'024; // entries of a directory without an index

inline std::string keyOf(const std::string& name, InodeId target) { return target.isDirectory() ? name + '/' : name; }
inline bool isReadable(const Directory& dir) { return dir.order == Order::kComplete || dir.entries <= kMostSorted; }

struct Name {
    std::string key;
    InodeId target;
};
// The names from `from` on, of a directory that isReadable(). With an index, at most `most`.
std::vector<Name> read(const store::Reader&, InodeId id, const Directory& dir, const std::string& from, std::size_t most);

// Adds a bounded number of entries to the index that is being built, and files the next step.
void buildFrom(Context&, const EntryKey& from);

} // namespace skua::shard::order
