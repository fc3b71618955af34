// How a transaction of each kind goes: what to do in a phase, and what its answer leads to. Pure functions
// of the transaction's row, one file per kind; cdc/state.cc does the rest (log, locks, retries, answers).
//
//   MakeDir      0 CreateDir ─ 1 AddEntry ─ 2 SetParent (only where a policy is not the default)
//                with volumes: 0 LockEntry ─ 1 CreateDir ─ 2 AddEntry ─ 3 SetParent (only if the policy has changed)
//   RemoveDir    0 LockEntry ─ 1 CloseDir* ─ 2 RemoveEntry
//   Rename       0 LockEntry from ─ 1 LockEntry to ─ 2 walk up ─ 3 CloseDir* replaced ─ 4 SetParent* ─
//                5 SetEntry* to ─ 6 RemoveEntry
//   Link         0 LockEntry ─ 1 AddLink ─ 2 SetEntry*
//   Exchange     0, 1 LockEntry ─ 2, 3 walk up ─ 4, 5 SetParent* ─ 6, 7 SetEntry*
//   UndeleteDir  0 LockEntry ─ 1 LockPast ─ 2 OpenDir* ─ 3 SetEntry ─ 4 DropPast
//
// * from its first success on the transaction only goes forward. Before that, an error turns it back: the
// phases done are undone in falling order, and the error is the answer.
#pragma once

#include <memory>
#include <optional>
#include <variant>
#include "cdc/schema.h"
#include "shard/messages.h"

namespace skua::cdc {

// A step for a shard.
struct Send {
    ShardId to;
    shard::StepAction action;
};
// Follow parents from `from` up to the root; meeting `avoid` is a loop. Under the move lock.
struct Walk {
    InodeId from, avoid;
};
struct Skip {};   // this phase has nothing to do here
struct Finish {}; // all phases are done
using Next = std::variant<Skip, Send, Walk, Finish>;

// The entries that it will touch.
struct EntryName {
    InodeId dir;
    std::string name;
};

// The steps of one request, which it owns.
class Script {
public:
    virtual ~Script() = default;
    virtual std::vector<EntryName> names() const = 0;
    virtual Result<> check() const = 0;            // of the request's shape
    virtual Next forward(const Txn& t) const = 0;  // what phase t.phase does
    virtual Next backward(const Txn& t) const = 0; // how the finished phase t.phase is undone
    // The answer of phase t.phase: takes from it what later phases need. An error here turns it back.
    virtual Result<> took(Txn& t, const std::string& reply) const = 0;
    virtual bool pointOfNoReturn(const Txn& t) const = 0; // the success of phase t.phase
    // The request's encoded Reply.
    virtual std::string reply(const Txn&) const { return wire::encode(Done{}); }
};

std::unique_ptr<Script> makeScript(MakeDir op);
std::unique_ptr<Script> makeScript(MakeVolume op);
std::unique_ptr<Script> makeScript(RemoveDir op);
std::unique_ptr<Script> makeScript(RemoveVolume op);
std::unique_ptr<Script> makeScript(Rename op);
std::unique_ptr<Script> makeScript(Link op);
std::unique_ptr<Script> makeScript(Exchange op);
std::unique_ptr<Script> makeScript(UndeleteDir op);

// --- what several scripts share -----------------------------------------------------------------------

// Locks a name. If `expected` is given, the name must lead there.
Send lockEntry(InodeId dir, const std::string& name, InodeId expected = {});
// Locks a name that must not exist.
Send lockFreeEntry(InodeId dir, const std::string& name);
Send unlockEntry(InodeId dir, const std::string& name);
// `past`: what the name led to becomes a past entry.
Send setEntry(InodeId dir, const std::string& name, InodeId target, bool past = false);
Send setParent(InodeId dir, InodeId parent, const Policy& resolved);
Result<> checkDirectory(InodeId dir);
template <class Reply>
Result<Reply> replyOf(const std::string& bytes) {
    Reply reply;
    if (!wire::decode(bytes, reply)) return Error(Code::Corrupt, "a shard's reply to a step does not decode");
    return reply;
}

} // namespace skua::cdc
