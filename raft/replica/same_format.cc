#include "raft/replica/same_format.h"

#include <algorithm>
#include "core/base/probe.h"

namespace skua::raft {

namespace {

bool beginsWith(const GroupLog& log, const Format& format) {
    Entry first;
    return log.has(Index{1}) && wire::decodeRow(*log.at(Index{1}).bytes, first) && first.payload.value == wire::encode(format);
}

// The stores are known under other numbers: they come from a registry that was made anew while the groups were there.
bool renumbered(const std::vector<Member>& known, const std::vector<Member>& told) {
    return std::ranges::any_of(told, [&](const Member& m) {
        return m.store != 0 && std::ranges::any_of(known, [&](const Member& k) {
                   return k.store == m.store && k.server.value != 0 && k.server != m.server;
               });
    });
}

} // namespace

std::optional<Error> answerIfMade(const Applied& applied, const Group* group, const Format& format) {
    const char* const otherwise = "the group is there already, formatted otherwise";
    if (applied.index.value != 0) { // once; again only if it is the very same
        if (applied.cluster != format.cluster || applied.config != format.config) return Error(Code::Exists, otherwise);
        if (group && renumbered(group->members().voters, format.members))
            return Error(Code::Exists, "the group is there already, of a registry that gave its servers other numbers");
        PROBE("a group is formatted again, the same");
        return Error();
    }
    if (!group || group->empty()) return std::nullopt;
    // It is in the log, and not applied yet. Members begin with the same entry, because an index and a term say what an entry is.
    if (format.members.size() > 1 && !beginsWith(group->log(), format)) return Error(Code::Exists, otherwise);
    if (group->members().voters.size() > 1 && group->durable().value > 0) return Error();
    return Error(Code::Busy, "the group is being formatted");
}

} // namespace skua::raft
