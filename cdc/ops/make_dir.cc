// MakeDir, MakeVolume: the directory first, then its name, so that a name never leads nowhere.
//
// Once a cluster has volumes, the name is locked before that, and its shard tells the volume and the policy that the directory
// begins with. Otherwise the policy comes last, when the parent has told it. By then others know the name, and the directory may
// be elsewhere (SetParent::created_in).
#include "cdc/ops/script.h"

namespace skua::cdc {

namespace {

enum Phase : u8 { kLock, kCreate, kName, kPolicy };

Phase phaseOf(const Txn& t) { return static_cast<Phase>(t.phase + (t.locks_first ? 0 : 1)); }

// Txn::policy_b is the parent's policy when the name was locked, and policy_a that when it was added.
Next create(const Txn& t, const MakeDir& op) {
    shard::CreateDir create{t.dir, op.dir, op.mode & 07777, op.uid, op.gid};
    create.volume = t.volume_a;
    create.above = t.policy_b;
    create.traits = op.traits;
    return Send{t.dir.shard(), create};
}

} // namespace

template <>
std::vector<EntryName> Script<MakeDir>::names(const MakeDir& op) {
    return {{op.dir, op.name}};
}

template <>
Result<> Script<MakeDir>::check(const MakeDir& op) {
    TRY_OK(checkDirectory(op.dir));
    return checkName(op.name);
}

template <>
Next Script<MakeDir>::forward(const Txn& t, const MakeDir& op) {
    switch (phaseOf(t)) {
        case kLock: return lockEntry(op.dir, op.name, InodeId{}, true);
        case kCreate: return create(t, op);
        case kName: return Send{op.dir.shard(), shard::AddEntry{op.dir, op.name, t.dir, t.volume_a}};
        case kPolicy: {
            if (t.policy_a == Policy{} || t.policy_a == t.policy_b) return Skip{};
            shard::SetParent set;
            set.dir = t.dir;
            set.parent = op.dir;
            set.resolved = t.policy_a;
            set.created_in = op.dir; // it may be elsewhere by now: renamed as soon as it had its name
            set.created_below = t.policy_b;
            return Send{t.dir.shard(), set};
        }
    }
    return Finish{};
}

template <>
Next Script<MakeDir>::backward(const Txn& t, const MakeDir& op) {
    if (phaseOf(t) == kLock) return unlockEntry(op.dir, op.name);
    if (phaseOf(t) == kCreate) return Send{t.dir.shard(), shard::DropDir{t.dir}};
    return Skip{};
}

template <>
Result<> Script<MakeDir>::took(Txn& t, const MakeDir&, const std::string& reply) {
    if (phaseOf(t) == kLock) {
        TRY(const auto locked, replyOf<shard::LockEntry::Reply>(reply));
        t.volume_a = locked.volume;
        t.policy_b = locked.resolved;
    } else if (phaseOf(t) == kCreate) {
        TRY(auto made, replyOf<shard::CreateDir::Reply>(reply));
        t.made = made.attributes;
    } else if (phaseOf(t) == kName) {
        // It has its name: an odd reply must not be asked for again, that would be Exists.
        if (auto added = replyOf<shard::AddEntry::Reply>(reply)) t.policy_a = added->resolved;
    }
    return Ok{};
}

template <>
bool Script<MakeDir>::pointOfNoReturn(const Txn& t, const MakeDir&) {
    return phaseOf(t) == kName;
}

template <>
std::string Script<MakeDir>::reply(const Txn& t, const MakeDir&) {
    MakeDir::Reply reply;
    reply.made = t.made;
    return wire::encode(reply);
}

} // namespace skua::cdc
