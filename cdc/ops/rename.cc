// Rename: both names locked; a directory that changes its parent is moved under the move lock, since two
// moves that are each harmless can close a loop together (write skew).
#include "cdc/ops/script.h"
#include "core/data/names.h"

namespace skua::cdc {

namespace {

class RenameScript final : public Script {
public:
    explicit RenameScript(Rename op) : op_(std::move(op)) {}

    std::vector<EntryName> names() const override {
        if (sameEntry()) return {{op_.from_dir, op_.from_name}};
        return {{op_.from_dir, op_.from_name}, {op_.to_dir, op_.to_name}};
    }

    Result<> check() const override {
        TRY_OK(checkDirectory(op_.from_dir));
        TRY_OK(checkDirectory(op_.to_dir));
        TRY_OK(checkName(op_.from_name));
        return checkName(op_.to_name);
    }

    Next forward(const Txn& t) const override {
        const InodeId moved = t.there_a, replaced = t.there_b;
        if (t.phase >= 2 && nothingToDo(t)) { // forward in name only: give the locks back
            if (t.phase == 2) return unlockEntry(op_.from_dir, op_.from_name);
            if (t.phase == 3 && !sameEntry()) return unlockEntry(op_.to_dir, op_.to_name);
            return Finish{};
        }
        switch (t.phase) {
            case 0: return lockEntry(op_.from_dir, op_.from_name, op_.moved);
            case 1:
                if (sameEntry()) return Skip{};
                return lockEntry(op_.to_dir, op_.to_name);
            case 2:
                if (!changesParent(t)) return Skip{};
                return Walk{op_.to_dir, moved};
            case 3:
                if (!replaced.isDirectory() || replaced.none()) return Skip{};
                return Send{replaced.shard(), shard::CloseDir{replaced}};
            case 4:
                if (!changesParent(t)) return Skip{};
                return setParent(moved, op_.to_dir, t.policy_b);
            case 5: return setEntry(op_.to_dir, op_.to_name, moved, !replaced.none());
            case 6:
                return Send{op_.from_dir.shard(),
                            shard::RemoveEntry{.dir = op_.from_dir, .name = op_.from_name, .target = moved}};
            default: return Finish{};
        }
    }

    Next backward(const Txn& t) const override {
        if (t.phase == 0) return unlockEntry(op_.from_dir, op_.from_name);
        if (t.phase == 1 && !sameEntry()) return unlockEntry(op_.to_dir, op_.to_name);
        return Skip{};
    }

    Result<> took(Txn& t, const std::string& reply) const override {
        if (t.phase == 0) {
            TRY(auto locked, replyOf<shard::LockEntry::Reply>(reply));
            t.there_a = locked.there;
            t.policy_a = locked.resolved;
            t.volume_a = locked.volume;
            if (locked.there.none()) return Code::NotFound;
            if (sameEntry() && op_.no_replace) return Error::exists(locked.there);
        } else if (t.phase == 1) {
            TRY(auto locked, replyOf<shard::LockEntry::Reply>(reply));
            t.there_b = locked.there;
            t.policy_b = locked.resolved;
            TRY_OK(shard::checkSameVolume(t.volume_a, locked.volume));
            TRY_OK(shard::checkSameQuota(t.policy_a.quota_root, t.policy_b.quota_root));
            if (locked.there.none()) return Ok{};
            if (op_.no_replace) return Error::exists(locked.there);
            if (nothingToDo(t)) return Ok{};
            if (t.there_a.isDirectory() && !t.there_b.isDirectory()) return Code::NotDirectory;
            if (!t.there_a.isDirectory() && t.there_b.isDirectory()) return Code::IsDirectory;
        }
        return Ok{};
    }

    bool pointOfNoReturn(const Txn& t) const override { return nothingToDo(t) ? t.phase >= 2 : t.phase >= 3; }

    std::string reply(const Txn& t) const override { return wire::encode(Rename::Reply{nothingToDo(t) ? InodeId{} : t.there_b}); }

private:
    bool sameEntry() const { return op_.from_dir == op_.to_dir && op_.from_name == op_.to_name; }
    // The two names are links of one inode, or one name: nothing is to be done but unlock.
    bool nothingToDo(const Txn& t) const { return sameEntry() || t.there_b == t.there_a; }
    bool changesParent(const Txn& t) const { return t.there_a.isDirectory() && op_.from_dir != op_.to_dir; }

    const Rename op_;
};

} // namespace

std::unique_ptr<Script> makeScript(Rename op) { return std::make_unique<RenameScript>(std::move(op)); }

} // namespace skua::cdc
