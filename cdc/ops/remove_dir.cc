// RemoveDir, RemoveVolume: the name is locked, the directory closed if it is empty, then the name becomes a past entry.
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

class RemoveDirScript final : public Script {
public:
    RemoveDirScript(RemoveDir op, bool volume) : op_(std::move(op)), volume_(volume) {}

    std::vector<EntryName> names() const override { return {{op_.dir, op_.name}}; }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.dir));
        return checkName(op_.name);
    }

    Next forward(const Txn& t) const override {
        switch (t.phase) {
            case 0: return lockEntry(op_.dir, op_.name);
            case 1:
                return Send{t.there_a.shard(), shard::CloseDir{.dir = t.there_a, .volume = volume_, .if_unused = op_.if_unused}};
            case 2:
                return Send{op_.dir.shard(),
                            shard::RemoveEntry{
                                .dir = op_.dir, .name = op_.name, .past = true, .target = t.there_a, .remover = op_.remover}};
            default: return Finish{};
        }
    }

    Next backward(const Txn& t) const override {
        if (t.phase == 0) return unlockEntry(op_.dir, op_.name);
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
        if (t.phase != 0) return Ok{};
        TRY(auto locked, replyOf<shard::LockEntry::Reply>(reply));
        t.there_a = locked.there;
        if (locked.there.none()) return Code::NotFound;
        if (!locked.there.isDirectory()) return Code::NotDirectory;
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return t.phase == 1; }

    std::string reply(const Txn& t) const override { return wire::encode(RemoveDir::Reply{t.there_a}); }

private:
    const RemoveDir op_;
    const bool volume_; // The directory must be the top of a volume, or must not.
};

} // namespace

std::unique_ptr<Script> makeScript(RemoveDir op) { return std::make_unique<RemoveDirScript>(std::move(op), false); }
std::unique_ptr<Script> makeScript(RemoveVolume op) { return std::make_unique<RemoveDirScript>(std::move(op.top), true); }

} // namespace skua::cdc
