// How a transaction's row moves on, purely: begin, the answer of its step, its end. Used by state.cc.
#pragma once

#include "cdc/ops/script.h"
#include "cdc/schema.h"
#include "raft/state_machine.h"

namespace skua::cdc {

bool beginsTransaction(const Request& request);
// Null: the request begins no transaction.
std::unique_ptr<Script> scriptOf(Request&& request);
// Null: the row's request does not decode.
std::unique_ptr<Script> findScript(const Txn& t);
// The same for a transaction that has started. Its request has decoded before.
std::unique_ptr<Script> scriptOf(const Txn& t);

// What the row's current phase is to do now; Finish: answer the client. Skips phases that have nothing to do by moving `t` on.
Next due(const Script& script, Txn& t);

// The current step was answered. Moves `t` on: next phase, backwards, or the same again later.
void took(const Script& script, Txn& t, const Error& error, const std::string& reply, raft::Time now);

} // namespace skua::cdc
