// A veto turns back a transaction that has locked a name late.
//
// A shard answers each step number once, and then repeats that answer. The veto takes the number of the transaction's next step,
// and asks for something that every release refuses. The leader logs the lock only after the shard has answered the veto.
//
// So every later leader gets the refusal when it sends the real step: also one of an earlier release, and one whose log a
// recovery has shortened.
#pragma once

#include <optional>
#include "cdc/schema.h"
#include "raft/state_machine.h"
#include "shard/messages.h"

namespace skua::cdc {

struct Veto {
    ShardId to;
    shard::Step step;
};

// `lock` is the answer to the current step of `row`. None: that answer turns the transaction back anyway.
std::optional<Veto> vetoAfterLock(Txn row, const StepDone& lock, raft::Time now);

// Turns a shard's refusal of a vetoed step into the error for the client. Other errors stay as they are.
Error explainVeto(const Error& refusal);

} // namespace skua::cdc
