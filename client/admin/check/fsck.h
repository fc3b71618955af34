// fsck: checks the invariants of docs/internals/consistency.md over all metadata, and whether files miss blocks, while clients
// work.
//
// Every group checks its own rows; what crosses groups is joined here (fsck_join.h). What only seems wrong because things
// change while they are looked at is looked at again, until it is gone or has stood for three looks.
#pragma once

#include <set>
#include <string>
#include "client/admin/check/endangered.h"

namespace skua::admin {

struct Fsck {
    std::set<std::string> problems;
    std::set<std::string> unjudged; // what could not be checked, and why: no problem
    Endangered endangered;          // files that miss blocks: a problem if they cannot be read
};
// Unavailable and the like: a group did not answer.
Task<Result<Fsck>> fsck(Client& client);

} // namespace skua::admin
