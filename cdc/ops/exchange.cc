// Exchange: two names change places, whatever they name.
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

class ExchangeScript final : public Script {
public:
    explicit ExchangeScript(Exchange op) : op_(std::move(op)) {}

    std::vector<EntryName> names() const override { return {{op_.dir_a, op_.name_a}, {op_.dir_b, op_.name_b}}; }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.dir_a));
        TRY_OK(checkDirectory(op_.dir_b));
        if (sameEntry()) return Error(Code::Invalid, "a name cannot be exchanged with itself");
        TRY_OK(checkName(op_.name_a));
        return checkName(op_.name_b);
    }

    Next forward(const Txn& t) const override {
        const InodeId a = t.there_a, b = t.there_b;
        switch (t.phase) {
            case 0: return lockEntry(op_.dir_a, op_.name_a, op_.inode_a);
            case 1: return lockEntry(op_.dir_b, op_.name_b, op_.inode_b);
            case 2:
                if (!moves(a)) return Skip{};
                return Walk{op_.dir_b, a};
            case 3:
                if (!moves(b)) return Skip{};
                return Walk{op_.dir_a, b};
            case 4:
                if (!moves(a)) return Skip{};
                return setParent(a, op_.dir_b, t.policy_b);
            case 5:
                if (!moves(b)) return Skip{};
                return setParent(b, op_.dir_a, t.policy_a);
            case 6: return setEntry(op_.dir_a, op_.name_a, b);
            case 7: return setEntry(op_.dir_b, op_.name_b, a);
            default: return Finish{};
        }
    }

    Next backward(const Txn& t) const override {
        if (t.phase == 0) return unlockEntry(op_.dir_a, op_.name_a);
        if (t.phase == 1) return unlockEntry(op_.dir_b, op_.name_b);
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
        if (t.phase > 1) return Ok{};
        TRY(auto locked, replyOf<shard::LockEntry::Reply>(reply));
        (t.phase == 0 ? t.there_a : t.there_b) = locked.there;
        (t.phase == 0 ? t.policy_a : t.policy_b) = locked.resolved;
        if (locked.there.none()) return Code::NotFound;
        if (t.phase == 0) t.volume_a = locked.volume;
        TRY_OK(shard::checkSameVolume(t.volume_a, locked.volume));
        if (t.phase == 1) TRY_OK(shard::checkSameQuota(t.policy_a.quota_root, t.policy_b.quota_root));
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return t.phase >= 4; }

private:
    bool sameEntry() const { return op_.dir_a == op_.dir_b && op_.name_a == op_.name_b; }
    bool moves(InodeId inode) const { return inode.isDirectory() && op_.dir_a != op_.dir_b; }

    const Exchange op_;
};

} // namespace

std::unique_ptr<Script> makeScript(Exchange op) { return std::make_unique<ExchangeScript>(std::move(op)); }

} // namespace skua::cdc
