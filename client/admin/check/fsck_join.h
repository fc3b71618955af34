// FsckJoin: what crosses groups, for `skua admin fsck`: takes the facts of all shards (shard/check/invariants.h: a line each) and
// says where they do not fit together (docs/internals/consistency.md, "Invariants", 1 to 3):
//   every name's target is there; a directory has one name, in its parent; every way up ends at the root; links
//   and pins are counted right; only the name of a volume crosses volumes.
// It also gathers the locked names (8): whether their transactions have ended only the coordinator knows.
//
// Facts of several shards are never of one moment, so on a cluster at work some seem not to fit. Such a finding is about
// what changed while it was looked at; one that stands in several looks, with the same difference, is a problem:
//
//   FsckJoin join;  for (fact : all facts) join.take(fact);  Findings now = join.findings();  keepCommon(suspicious, now);
//
// It sorts the facts by inode, in a temporary file if they are many (sorted_records.h), so its memory is bounded.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include "client/admin/check/sorted_records.h"

namespace skua::admin {

// What it is about and how far it is off -> in words, with the numbers of this look.
using Findings = std::map<std::string, std::string>;
// Only what is in both stays, in the words of `now`.
void keepCommon(Findings& suspicious, const Findings& now);

class FsckJoin {
public:
    static constexpr std::size_t kMostFindings = 200'000;

    // `only`: findings of an earlier look; others are left out. It outlives this object.
    explicit FsckJoin(const Findings* only = nullptr, std::size_t in_memory = SortedRecords::kInMemory)
        : only_(only), inMemory_(in_memory), facts_(in_memory) {}
    // False: no fact as we know them.
    bool take(std::string_view fact);
    // Once, after all facts. They are worth nothing unless outcome() is Ok afterwards.
    Findings findings();
    const Result<>& outcome() const { return outcome_; }
    bool complete() const { return complete_; } // false: there were more than kMostFindings
    std::size_t inMemory() const { return facts_.inMemory(); }
    // What each transaction has locked: findings, if it has ended.
    const std::map<TxnId, Findings>& locks() const { return locks_; }

private:
    struct Node;
    void find(std::string key, std::string words);
    void judge(const Node& node);
    void judgeWays(SortedRecords ways);

    const Findings* only_;
    std::size_t inMemory_;
    SortedRecords facts_;
    std::map<TxnId, Findings> locks_;
    Findings found_;
    Result<> outcome_ = Ok{};
    bool complete_ = true;
};

} // namespace skua::admin
