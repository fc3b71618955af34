#include "core/data/file_locks.h"

#include <algorithm>
#include <utility>

namespace skua {

bool sameOwner(const FileLock& a, const FileLock& b) { return a.client == b.client && a.owner == b.owner && a.kind == b.kind; }

const FileLock* findConflict(const std::vector<FileLock>& locks, const FileLock& wanted) {
    const auto found = std::ranges::find_if(locks, [&](const FileLock& l) {
        const bool exclusive = l.type == LockType::kExclusive || wanted.type == LockType::kExclusive;
        return exclusive && l.kind == wanted.kind && l.from < wanted.to && wanted.from < l.to && !sameOwner(l, wanted);
    });
    return found == locks.end() ? nullptr : &*found;
}

void setLock(std::vector<FileLock>& locks, FileLock wanted) {
    std::vector<FileLock> after;
    after.reserve(locks.size() + 2);
    for (const FileLock& l : locks) {
        const bool touches = l.from <= wanted.to && wanted.from <= l.to;
        if (!sameOwner(l, wanted) || !touches) {
            after.push_back(l);
        } else if (l.type == wanted.type) { // one longer lock
            wanted.from = std::min(wanted.from, l.from);
            wanted.to = std::max(wanted.to, l.to);
        } else {
            if (l.from < wanted.from) {
                after.push_back(l);
                after.back().to = wanted.from;
            }
            if (l.to > wanted.to) {
                after.push_back(l);
                after.back().from = wanted.to;
            }
        }
    }
    if (wanted.type != LockType::kNone) after.push_back(wanted);
    locks = std::move(after);
}

} // namespace skua
