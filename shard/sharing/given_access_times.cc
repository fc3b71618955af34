#include "shard/sharing/given_access_times.h"

#include <algorithm>
#include <utility>
#include "shard/names/inodes.h"

namespace skua::shard {

namespace {

template <class Op>
bool givesAccessTime(const Op& op) {
    if constexpr (std::is_same_v<Op, SetAttr>) return !op.by_reading && (op.atime || op.atime_now);
    else return op.atime.has_value();
}

} // namespace

Result<> GivenAccessTimes::admit(const Reading& reading, const Request& request) {
    const auto noteIfGiven = [&](const auto* op) {
        if (op && givesAccessTime(*op)) note(op->inode, {reading.now.wall, reading.client});
    };
    const auto* set = std::get_if<SetAttr>(&request);
    if (set && set->by_reading && set->atime && givenAfter(reading, set->inode, *set->atime))
        return Error(Code::Conflict, show(set->inode) + " has changed since this read, and keeps its access time");
    noteIfGiven(set);
    noteIfGiven(std::get_if<SetContent>(&request));
    noteIfGiven(std::get_if<EditContent>(&request));
    if (const auto* batch = std::get_if<CommitBatch>(&request))
        for (const Decision& decision : batch->decisions) {
            noteIfGiven(std::get_if<SetAttr>(&decision.action));
            noteIfGiven(std::get_if<EditContent>(&decision.action));
        }
    return Ok{};
}

void GivenAccessTimes::note(InodeId inode, Given given) {
    if (newer_.size() >= kGeneration) {
        for (const auto& forgotten : older_) completeSince_ = std::max(completeSince_, forgotten.second.at);
        older_ = std::exchange(newer_, {});
    }
    newer_[inode.value] = given;
}

bool GivenAccessTimes::givenAfter(const Reading& reading, InodeId inode, Wall read) const {
    for (const auto* generation : {&newer_, &older_})
        if (const auto given = generation->find(inode.value); given != generation->end())
            return given->second.at > read && given->second.by != reading.client; // A client orders its own calls.
    if (read >= completeSince_) return false;
    const auto row = inodes::load(reading.config, reading.rows, inode);
    return row && row->ctime > read;
}

} // namespace skua::shard
