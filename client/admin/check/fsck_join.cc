#include "client/admin/check/fsck_join.h"

#include <fmt/format.h>
#include <array>
#include <charconv>
#include <span>
#include <utility>
#include "client/wording.h"

namespace skua::admin {

namespace {

// "entry 12 -3": takes the numbers behind the word off `text`. Ids have 64 bits, so a negative count wraps around.
bool numbers(std::string_view& text, std::span<u64> out) {
    for (u64& n : out) {
        if (!text.starts_with(' ')) return false;
        const bool negative = text.starts_with(" -");
        const auto parsed = std::from_chars(text.data() + (negative ? 2 : 1), text.data() + text.size(), n);
        if (parsed.ec != std::errc()) return false;
        if (negative) n = -n;
        text.remove_prefix(static_cast<std::size_t>(parsed.ptr - text.data()));
    }
    return true;
}

// What a Record says of the inode `id`. The inode's own record comes first.
enum Kind : u64 {
    kOpen,         // it is there: `other` is its parent, `first` its links, `second` its pins
    kClosed,       // the same for a removed directory
    kEntry,        // the directory `other` names it
    kPast,         // ... in a past entry
    kSubdirectory, // it names a directory
    kBelow,        // the directory `other` lies below it; `first`: that one is removed
    kIn,           // it is in the volume `other`
    kFrom,         // one of its names or past names is in the volume `other`
};

// The way up from `dir` leads through `above`.
void addWay(SortedRecords& ways, u64 dir, u64 above, i32 closed) {
    ways.add({dir, closed ? kClosed : kOpen, above});
    ways.add({above, kBelow, dir, closed});
}

} // namespace

void keepCommon(Findings& suspicious, const Findings& now) {
    std::erase_if(suspicious, [&](const auto& finding) { return !now.contains(finding.first); });
    for (auto& [key, words] : suspicious) words = now.at(key);
}

bool FsckJoin::take(std::string_view fact) {
    const std::string_view word = fact.substr(0, fact.find(' '));
    std::string_view rest = fact.substr(word.size());
    std::array<u64, 5> n{};
    const bool parsed = numbers(rest, std::span(n).first(word == "inode" ? 5 : word == "busy" ? 3 : 2));
    if (word == "busy") {
        if (!parsed || rest.empty()) return true; // a message on its way: what it will change is gone in the next look
        const std::string name = client::shellQuoted(std::string(rest.substr(1)));
        locks_[TxnId{n[0]}].emplace(fact,
                                    fmt::format("the {}name {} in directory {} is locked by transaction {}, which has ended",
                                                n[2] == 0 ? "" : "past ", name, n[1], n[0]));
        return true;
    }
    if (!parsed || !rest.empty()) return false;
    if (word == "inode") {
        const u64 inode = n[0], parent = n[3], closed = n[4] != 0;
        facts_.add({inode, closed ? kClosed : kOpen, parent, static_cast<i32>(n[1]), static_cast<i32>(n[2])});
        if (InodeId{inode}.isDirectory() && inode != kRoot.value) facts_.add({parent, kBelow, inode, static_cast<i32>(closed)});
    } else if (word == "entry" || word == "past") {
        facts_.add({n[1], word == "past" ? kPast : kEntry, n[0]});
        if (word == "entry" && InodeId{n[1]}.isDirectory()) facts_.add({n[0], kSubdirectory});
    } else if (word == "in" || word == "from") {
        facts_.add({n[0], word == "in" ? kIn : kFrom, n[1]});
    } else {
        return false;
    }
    return true;
}

struct FsckJoin::Node {
    Record own; // its `id` is set also if it is not there
    bool there = false;
    u64 named_in = 0; // by the last entry
    i64 entries = 0, pasts = 0, subdirectories = 0;
    u64 volume = 0;
    i64 from_own = 0, from_others = 0; // names outside the root volume
};

void FsckJoin::find(std::string key, std::string words) {
    if (only_ && !only_->contains(key)) return;
    if (found_.size() < kMostFindings) found_.emplace(std::move(key), std::move(words));
    else complete_ = false;
}

void FsckJoin::judge(const Node& n) {
    if (!n.there) return;
    const u64 number = n.own.id, parent = n.own.other;
    const i64 links = n.own.first, pins = n.own.second;
    const bool closed = n.own.kind == kClosed;
    if (pins != n.pasts)
        find(fmt::format("pins {} {}", number, pins - n.pasts),
             fmt::format("inode {} has {} pins and {} past entries", number, pins, n.pasts));
    // Only the top directory of a volume has its name outside, in the root volume.
    const i64 inside = n.volume == 0 || n.volume == number ? 0 : n.entries + n.pasts;
    if (n.from_others != 0 || n.from_own != inside)
        find(fmt::format("volume {}", number), fmt::format("inode {} has a name in another volume", number));
    if (!InodeId{number}.isDirectory()) {
        if (links != n.entries)
            find(fmt::format("links {} {}", number, links - n.entries),
                 fmt::format("inode {} has {} links and {} names", number, links, n.entries));
        return;
    }
    const i64 wanted = number == kRoot.value || closed ? 0 : 1;
    if (n.entries != wanted)
        find(fmt::format("names {} {}", number, n.entries),
             fmt::format("directory {}{} has {} names", number, closed ? ", which is removed," : "", n.entries));
    else if (wanted == 1 && n.named_in != parent)
        find(fmt::format("parent {} {} {}", number, parent, n.named_in),
             fmt::format("directory {} is named in {}, its parent is {}", number, n.named_in, parent));
    if (!closed && links != 2 + n.subdirectories)
        find(fmt::format("links {} {}", number, links - 2 - n.subdirectories),
             fmt::format("directory {} has {} links and {} subdirectories", number, links, n.subdirectories));
}

// Each round replaces the directory above by the one above that, so a depth of d takes log2(d) rounds. A directory drops out when
// the one above it has no record any more, as the root has none. When none drops out, the rest never lead to the root.
void FsckJoin::judgeWays(SortedRecords ways) {
    for (bool progress = true; progress;) {
        progress = false;
        SortedRecords next(inMemory_);
        Record above;
        while (const Record* record = ways.next()) {
            if (record->kind != kBelow) above = *record;
            else if (above.id == record->id) addWay(next, record->other, above.other, record->first);
            else progress = true;
        }
        if (outcome_) outcome_ = ways.outcome();
        ways = std::move(next);
    }
    while (const Record* record = ways.next())
        if (record->kind == kOpen)
            find(fmt::format("way {}", record->id), fmt::format("directory {} does not lead up to the root", record->id));
    if (outcome_) outcome_ = ways.outcome();
}

Findings FsckJoin::findings() {
    SortedRecords ways(inMemory_);
    Node node;
    while (const Record* fact = facts_.next()) {
        if (fact->id != node.own.id) judge(std::exchange(node, {.own = {fact->id}}));
        if (fact->kind == kOpen || fact->kind == kClosed) {
            node.own = *fact;
            node.there = true;
        } else if (fact->kind == kIn) {
            node.volume = fact->other;
        } else if (fact->kind == kFrom) {
            (fact->other == node.volume ? node.from_own : node.from_others)++;
        } else if (fact->kind == kSubdirectory) {
            node.subdirectories++;
        } else if (fact->kind == kBelow) {
            // Without a parent, the directory lies below itself, and never drops out.
            const bool leads_on = fact->id == kRoot.value || (node.there && InodeId{fact->id}.isDirectory());
            addWay(ways, fact->other, leads_on ? fact->id : fact->other, fact->first);
        } else {
            (fact->kind == kEntry ? node.entries : node.pasts)++;
            if (fact->kind == kEntry) node.named_in = fact->other;
            const char* what = fact->kind == kEntry ? "an entry" : "a past entry";
            if (!node.there)
                find(fmt::format("{}{} {}", what, fact->other, fact->id),
                     fmt::format("{} of directory {} names inode {}, which is not there", what, fact->other, fact->id));
        }
    }
    judge(node);
    outcome_ = facts_.outcome();
    facts_ = SortedRecords(inMemory_);
    judgeWays(std::move(ways));
    return std::move(found_);
}

} // namespace skua::admin
