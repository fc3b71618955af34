// MakeDir, MakeVolume: the directory first, then its name, so that a name never leads nowhere.
//
// Once a cluster has volumes, the name is locked before that, and its shard tells the volume and the policy that the directory
// begins with. Otherwise the policy comes last, when the parent has told it. By then others know the name, and the directory may
// be elsewhere (SetParent::created_in).
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

enum Phase : u8 { kLock, kCreate, kName, kPolicy };

Phase phaseOf(const Txn& t) { return static_cast<Phase>(t.phase + (t.locks_first ? 0 : 1)); }

class MakeDirScript final : public Script {
public:
    MakeDirScript(MakeDir op, std::optional<shard::Amount> volume) : op_(std::move(op)), volume_(volume) {}

    std::vector<EntryName> names() const override { return {{op_.dir, op_.name}}; }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.dir));
        return checkName(op_.name);
    }

    Next forward(const Txn& t) const override {
        switch (phaseOf(t)) {
            case kLock: return lockFreeEntry(op_.dir, op_.name);
            case kCreate: return create(t);
            case kName: return Send{op_.dir.shard(), shard::AddEntry{op_.dir, op_.name, t.dir, t.volume_a}};
            case kPolicy:
                if (t.policy_a == Policy{} || t.policy_a == t.policy_b) return Skip{};
                // It may be elsewhere by now: renamed as soon as it had its name.
                return Send{t.dir.shard(), shard::SetParent{.dir = t.dir,
                                                            .parent = op_.dir,
                                                            .resolved = t.policy_a,
                                                            .created_in = op_.dir,
                                                            .created_below = t.policy_b}};
        }
        return Finish{};
    }

    Next backward(const Txn& t) const override {
        if (phaseOf(t) == kLock) return unlockEntry(op_.dir, op_.name);
        if (phaseOf(t) == kCreate) return Send{t.dir.shard(), shard::DropDir{t.dir}};
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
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
        if (volume_ && !t.volume_a.none())
            return Error(Code::Invalid, "the parent directory is in a volume, and volumes do not nest");
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return phaseOf(t) == kName; }

    std::string reply(const Txn& t) const override { return wire::encode(MakeDir::Reply{t.made}); }

private:
    // Txn::policy_b is the parent's policy when the name was locked, and policy_a that when it was added.
    Next create(const Txn& t) const {
        shard::CreateDir create{t.dir, op_.dir, op_.mode & 07777, op_.uid, op_.gid};
        create.volume = t.volume_a;
        create.above = t.policy_b;
        create.traits = op_.traits;
        if (volume_) {
            create.volume = t.dir;
            create.above.quota_bytes = create.above.quota_entries = 0; // The volume's keys must not learn them.
            create.own.quota_bytes = volume_->bytes;
            create.own.quota_entries = volume_->inodes;
            if (*volume_ != shard::Amount{}) create.own.quota_root = t.dir;
        }
        return Send{t.dir.shard(), create};
    }

    const MakeDir op_;
    const std::optional<shard::Amount> volume_; // The directory is the top of a new volume, which has this quota.
};

} // namespace

std::unique_ptr<Script> makeScript(MakeDir op) { return std::make_unique<MakeDirScript>(std::move(op), std::nullopt); }
std::unique_ptr<Script> makeScript(MakeVolume op) { return std::make_unique<MakeDirScript>(std::move(op.top), op.quota); }

} // namespace skua::cdc
