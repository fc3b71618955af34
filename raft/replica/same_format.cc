#include "raft/replica/same_format.h"

#include <algorithm>

namespace skua::raft {

bool beginsWith(const GroupLog& log, const Format& format) {
    Entry first;
    return log.has(Index{1}) && wire::decodeRow(*log.at(Index{1}).bytes, first) && first.payload.value == wire::encode(format);
}

bool renumbered(const std::vector<Member>& known, const std::vector<Member>& told) {
    return std::ranges::any_of(told, [&](const Member& m) {
        return m.store != 0 && std::ranges::any_of(known, [&](const Member& k) {
                   return k.store == m.store && k.server.value != 0 && k.server != m.server;
               });
    });
}

} // namespace skua::raft
