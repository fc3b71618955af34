#include "client/tree/removal.h"

#include <algorithm>
#include <map>
#include <span>

namespace skua::client {

namespace {

constexpr u64 kLongestStall = kHour;    // of one process; later, its number may be another's
constexpr u64 kTemporaryLife = kSecond; // a name that lived longer is no temporary one
constexpr u64 kNoticeablePause = 200 * kMillisecond;

u64 nsBetween(Instant earlier, Instant later) { return later.wall > earlier.wall ? later.wall - earlier.wall : 0; }

bool mayBeBy(const RemovedName& name, const std::string& program) {
    return program.empty() || name.remover.program.empty() || name.remover.program == program;
}

// For each name, the previous one that the same process of rm or the like removed; without one, the name itself.
std::vector<std::size_t> previousOfProcess(const std::vector<RemovedName>& names) {
    std::vector<std::size_t> previous(names.size());
    std::map<u64, std::size_t> latest;
    for (std::size_t i = 0; i < names.size(); i++) {
        previous[i] = i;
        if (!onlyRemoves(names[i].remover.program)) continue;
        std::size_t& before = latest.try_emplace(names[i].remover.process, i).first->second;
        if (nsBetween(names[before].removed, names[i].removed) <= kLongestStall) previous[i] = before;
        before = i;
    }
    return previous;
}

// Whether `first` is the youngest name of the tree, lived briefly, and stands apart from the `rest`, which has the latest first.
bool wasTemporary(const RemovedName& first, std::span<const RemovedName* const> rest) {
    if (rest.size() < 2) return false;
    const RemovedName& next = *rest.back();
    if (onlyRemoves(first.remover.program) && first.remover == next.remover) return false;
    bool files = false, one_process = next.remover.process != 0;
    u64 longest = 0;
    for (std::size_t i = 0; i < rest.size(); i++) {
        if (rest[i]->made > first.made) return false;
        files = files || !rest[i]->directory;
        one_process = one_process && (rest[i]->remover == next.remover || rest[i]->remover.process == 0);
        if (i > 0) longest = std::max(longest, nsBetween(rest[i]->removed, rest[i - 1]->removed));
    }
    const u64 lived = nsBetween(first.made, first.removed), pause = nsBetween(first.removed, next.removed);
    const bool other_process = one_process && first.remover.process != 0 && first.remover != next.remover;
    return files && lived < kTemporaryLife && (other_process || pause > std::max({kNoticeablePause, 4 * longest, lived}));
}

} // namespace

RemovedName RemovedName::of(const shard::PastEntry& entry, Wall not_before) {
    const shard::Ending& ending = entry.ending;
    const u64 birth = entry.attributes ? entry.attributes->birth.value : 0;
    const u64 made = ending.since != Wall{} ? ending.since.value : std::max(birth, not_before.value);
    return {{made, birth}, {entry.until.value, ending.decided.value}, ending.remover, entry.inode.isDirectory()};
}

// Another program may remove the directories afterwards, as in `rm d/*; rmdir d`.
bool Removal::includes(const RemovedName& name) const {
    return name.removed >= began && (name.directory || mayBeBy(name, program));
}

bool onlyRemoves(const std::string& program) { return program == "rm" || program == "find" || program == "skua"; }

void RemovalFinder::add(RemovedName name) {
    names_.push_back(std::move(name));
    if (names_.size() >= thinAt_) thin();
}

void RemovalFinder::sort() { std::ranges::sort(names_, {}, &RemovedName::removed); }

void RemovalFinder::thin() {
    sort();
    std::size_t kept = 1;
    for (std::size_t i = 1; i < names_.size(); i++) {
        const RemovedName& before = names_[kept - 1];
        RemovedName& name = names_[i];
        RemovedName* const after = i + 1 < names_.size() ? &names_[i + 1] : nullptr;
        const bool inside = after && before.remover == name.remover && after->remover == name.remover &&
                            std::max(name.made, after->made) <= before.removed &&
                            nsBetween(before.removed, after->removed) < kNoticeablePause;
        if (inside) {
            after->made = std::max(after->made, name.made);
            after->directory = after->directory && name.directory;
        } else if (kept++ != i) {
            names_[kept - 1] = std::move(name);
        }
    }
    names_.resize(kept);
    thinAt_ = std::max(thinAt_, 2 * kept);
}

std::optional<Removal> RemovalFinder::last() {
    if (names_.empty()) return std::nullopt;
    sort();
    const std::vector<std::size_t> previous = previousOfProcess(names_);
    std::vector<const RemovedName*> taken; // the latest first
    std::string program;
    bool files = false;
    Instant made;                            // the youngest of `taken`
    std::size_t certain = names_.size() - 1; // from here on, a process of the removal was at work
    for (std::size_t i = names_.size(); i-- > 0;) {
        const RemovedName& name = names_[i];
        if (!mayBeBy(name, program)) continue;
        if (i < certain && (name.removed < made || nsBetween(name.removed, taken.back()->removed) > kLongestRemovalPause)) break;
        if (!files && !name.directory) program = name.remover.program;
        files = files || !name.directory;
        taken.push_back(&name);
        made = std::max(made, name.made);
        certain = std::min(certain, previous[i]);
    }
    if (wasTemporary(*taken.back(), std::span(taken).first(taken.size() - 1))) taken.pop_back();
    return Removal{taken.back()->removed, Wall{names_.back().removed.wall}, program};
}

} // namespace skua::client
