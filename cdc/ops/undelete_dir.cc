// UndeleteDir: a removed directory is opened again under a free name. What was in it comes after, one by one.
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

class UndeleteDirScript final : public Script {
public:
    explicit UndeleteDirScript(UndeleteDir op) : op_(std::move(op)) {}

    std::vector<EntryName> names() const override { return {{op_.to_dir, op_.to_name}}; }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.dir));
        TRY_OK(checkDirectory(op_.to_dir));
        TRY_OK(checkDirectory(op_.inode));
        TRY_OK(checkName(op_.name));
        return checkName(op_.to_name);
    }

    Next forward(const Txn& t) const override {
        switch (t.phase) {
            case 0: return lockFreeEntry(op_.to_dir, op_.to_name);
            case 1:
                return Send{
                    op_.dir.shard(),
                    shard::LockPast{
                        .dir = op_.dir, .name = op_.name, .until = op_.wall, .expected = op_.inode, .volume = t.volume_a}};
            case 2:
                return Send{op_.inode.shard(), shard::OpenDir{.dir = op_.inode, .parent = op_.to_dir, .resolved = t.policy_a}};
            case 3: return setEntry(op_.to_dir, op_.to_name, op_.inode);
            case 4: return Send{op_.dir.shard(), shard::DropPast{op_.dir, op_.name, op_.wall}};
            default: return Finish{};
        }
    }

    Next backward(const Txn& t) const override {
        if (t.phase == 0) return unlockEntry(op_.to_dir, op_.to_name);
        if (t.phase == 1) return Send{op_.dir.shard(), shard::UnlockPast{op_.dir, op_.name, op_.wall}};
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
        if (t.phase != 0) return Ok{};
        TRY(auto locked, replyOf<shard::LockEntry::Reply>(reply));
        t.policy_a = locked.resolved;
        t.volume_a = locked.volume;
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return t.phase >= 2; }

private:
    const UndeleteDir op_;
};

} // namespace

std::unique_ptr<Script> makeScript(UndeleteDir op) { return std::make_unique<UndeleteDirScript>(std::move(op)); }

} // namespace skua::cdc
