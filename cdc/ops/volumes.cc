// MakeVolume and RemoveVolume: the scripts of MakeDir and RemoveDir, each with one step changed.
#include "cdc/ops/script.h"

namespace skua::cdc {

namespace {

template <class Action>
Action* actionIn(Next& next) {
    auto* const send = std::get_if<Send>(&next);
    return send ? std::get_if<Action>(&send->action) : nullptr;
}

} // namespace

template <>
std::vector<EntryName> Script<MakeVolume>::names(const MakeVolume& op) {
    return Script<MakeDir>::names(op.top);
}

template <>
Result<> Script<MakeVolume>::check(const MakeVolume& op) {
    return Script<MakeDir>::check(op.top);
}

template <>
Next Script<MakeVolume>::forward(const Txn& t, const MakeVolume& op) {
    Next next = Script<MakeDir>::forward(t, op.top);
    if (auto* create = actionIn<shard::CreateDir>(next)) {
        create->volume = t.dir;
        create->above.quota_bytes = create->above.quota_entries = 0; // The volume's keys must not learn them.
        create->own.quota_bytes = op.quota.bytes;
        create->own.quota_entries = op.quota.inodes;
        if (op.quota != shard::Amount{}) create->own.quota_root = t.dir;
    }
    return next;
}

template <>
Next Script<MakeVolume>::backward(const Txn& t, const MakeVolume& op) {
    return Script<MakeDir>::backward(t, op.top);
}

template <>
Result<> Script<MakeVolume>::took(Txn& t, const MakeVolume& op, const std::string& reply) {
    TRY_OK(Script<MakeDir>::took(t, op.top, reply));
    if (!t.volume_a.none()) return Error(Code::Invalid, "the parent directory is in a volume, and volumes do not nest");
    return Ok{};
}

template <>
bool Script<MakeVolume>::pointOfNoReturn(const Txn& t, const MakeVolume& op) {
    return Script<MakeDir>::pointOfNoReturn(t, op.top);
}

template <>
std::string Script<MakeVolume>::reply(const Txn& t, const MakeVolume& op) {
    return Script<MakeDir>::reply(t, op.top);
}

template <>
std::vector<EntryName> Script<RemoveVolume>::names(const RemoveVolume& op) {
    return Script<RemoveDir>::names(op.top);
}

template <>
Result<> Script<RemoveVolume>::check(const RemoveVolume& op) {
    return Script<RemoveDir>::check(op.top);
}

template <>
Next Script<RemoveVolume>::forward(const Txn& t, const RemoveVolume& op) {
    Next next = Script<RemoveDir>::forward(t, op.top);
    if (auto* close = actionIn<shard::CloseDir>(next)) close->volume = true;
    return next;
}

template <>
Next Script<RemoveVolume>::backward(const Txn& t, const RemoveVolume& op) {
    return Script<RemoveDir>::backward(t, op.top);
}

template <>
Result<> Script<RemoveVolume>::took(Txn& t, const RemoveVolume& op, const std::string& reply) {
    return Script<RemoveDir>::took(t, op.top, reply);
}

template <>
bool Script<RemoveVolume>::pointOfNoReturn(const Txn& t, const RemoveVolume& op) {
    return Script<RemoveDir>::pointOfNoReturn(t, op.top);
}

template <>
std::string Script<RemoveVolume>::reply(const Txn& t, const RemoveVolume& op) {
    return Script<RemoveDir>::reply(t, op.top);
}

} // namespace skua::cdc
