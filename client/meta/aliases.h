// Aliases: the ids under which this client knows the inodes and contents of snapshots. Pure.
//
// An inode has the same id in all snapshots, but programs and caches must tell them apart. So an alias has bit 63 set, which
// servers refuse, and the high bits of its counter are replaced by the number of a slot in this table. Type and shard stay.
//
//   bit   63   62..61   60      59..36   35..16           15..0
//         1    type     index   slot     low of counter   shard
//
// A slot stands for a million ids in one scope. Slots that have not been used for long are forgotten, and their aliases are
// stale.
#pragma once

#include <map>
#include <optional>
#include "shard/messages.h"

namespace skua::client {

inline constexpr const char* kSnapshotsName = ".snapshots";

// A kernel gives a directory only one parent. So each directory in which a snapshot is entered has a scope of its own.
struct Scope {
    InodeId volume;
    SnapshotId snapshot; // none: this is the index, the directory `.snapshots` itself
    InodeId top;         // the directory whose `.snapshots` has led here
    friend auto operator<=>(const Scope&, const Scope&) = default;
};

constexpr bool isAlias(u64 id) { return id >> 63 != 0; }
constexpr bool isAlias(InodeId id) { return isAlias(id.value); }
// It is in a snapshot, so it never changes.
constexpr bool isFrozen(InodeId id) { return isAlias(id) && (id.value >> 60 & 1) == 0; }

class Aliases {
public:
    // Different seeds make it unlikely that a file handle of an earlier mount names another file.
    explicit Aliases(u64 seed) : last_(static_cast<u32>(seed)) {}

    // `id`: the value of an InodeId or a ContentId. 0 stays 0.
    u64 aliasOf(const Scope& scope, u64 id);
    struct Meaning {
        Scope scope;
        u64 id = 0;
    };
    std::optional<Meaning> meaningOf(u64 alias);
    // The inode number that programs see. For an alias, it depends only on the snapshot and the real id, so all clients agree.
    // Bit 63 is set, and the numbers of one snapshot never collide. Any other id, and a stale alias, is its own number.
    u64 shownNumber(u64 id);

private:
    using Range = std::pair<Scope, u32>; // with the high bits of the counters
    struct Slot {
        Range range;
        bool used = true; // since the last sweep
    };
    void sweep();

    std::map<Range, u32> numbers_;
    std::map<u32, Slot> slots_;
    u32 last_, sinceSweep_ = 0;
};

} // namespace skua::client
