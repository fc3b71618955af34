// Link between shards: the free name is locked, the inode counts one more, the name names it.
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

class LinkScript final : public Script {
public:
    explicit LinkScript(Link op) : op_(std::move(op)) {}

    std::vector<EntryName> names() const override { return {{op_.dir, op_.name}}; }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.dir));
        if (!op_.inode.wellFormed()) return Error(Code::Invalid, "the id is not an inode's");
        if (op_.inode.isDirectory()) return Error(Code::NotPermitted, "a directory has one name only");
        return checkName(op_.name);
    }

    Next forward(const Txn& t) const override {
        switch (t.phase) {
            case 0: return lockFreeEntry(op_.dir, op_.name);
            case 1:
                return Send{op_.inode.shard(),
                            shard::AddLink{.inode = op_.inode, .quota = t.policy_a.quota_root, .volume = t.volume_a}};
            case 2: return setEntry(op_.dir, op_.name, op_.inode);
            default: return Finish{};
        }
    }

    Next backward(const Txn& t) const override {
        if (t.phase == 0) return unlockEntry(op_.dir, op_.name);
        if (t.phase == 1) return Send{op_.inode.shard(), shard::DropLink{op_.inode}};
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
        if (t.phase != 0) return Ok{};
        if (const auto locked = replyOf<shard::LockEntry::Reply>(reply)) {
            t.policy_a.quota_root = locked->resolved.quota_root;
            t.volume_a = locked->volume;
        }
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return t.phase == 2; }

private:
    const Link op_;
};

} // namespace

std::unique_ptr<Script> makeScript(Link op) { return std::make_unique<LinkScript>(std::move(op)); }

} // namespace skua::cdc
