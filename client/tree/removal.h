// Finds the moment at which the removal of a tree began, from the times at which its names were removed. Pure.
//
// No request says "a tree is being removed", so this goes back from the last removed name, and takes in earlier ones until
//   - nothing was removed for kLongestRemovalPause, or
//   - a name was made in the tree, which shows that the tree was still in use.
// From level 6 on, shards also know which process removed a name. Then
//   - all that one process of rm, find or skua removed belongs together, however slow it was, and
//   - what another program removed, such as the journal of a database, is no part of the removal.
// A temporary file that was removed just before is left out, too.
#pragma once

#include <vector>
#include "shard/messages.h"

namespace skua::client {

inline constexpr u64 kLongestRemovalPause = 3 * kSecond;

// The operations of a batch share one time of the shard. The times of the client that decided them order these.
struct Instant {
    u64 wall = 0, in_batch = 0;
    friend auto operator<=>(const Instant&, const Instant&) = default;
};

struct RemovedName {
    Instant made, removed;
    Remover remover;
    bool directory = false;
    // `not_before`: the end of the name's previous version, if it has one.
    static RemovedName of(const shard::PastEntry& entry, Wall not_before = {});
};

struct Removal {
    Instant began;
    Wall ended;
    std::string program; // empty: unknown
    bool includes(const RemovedName& name) const;
};

// A process of this program removes what it was told to, and ends.
bool onlyRemoves(const std::string& program);

// Takes names in any order. Memory is limited: of very many, it drops those in the middle of a dense series.
class RemovalFinder {
public:
    void add(RemovedName name);
    std::optional<Removal> last(); // none: no name was added

private:
    void sort();
    void thin();
    std::vector<RemovedName> names_;
    std::size_t thinAt_ = 200'000;
};

} // namespace skua::client
