// Fits: after a clock that was ahead, may a command have the real time? Past names and contents, and the lists of replaced
// blocks, stand in the order of wall time. A command that would write among those that the wrong clock made gets the group's own
// time instead, which is behind all of them.
#include <algorithm>
#include "shard/names/entries.h"
#include "shard/state.h"

namespace skua::shard {

namespace {

struct Question {
    const store::Reader& rows;
    Wall now;

    bool name(InodeId dir, const std::string& name) const {
        bool latest = true;
        PastEntries::scan(rows, PastNamePrefix{dir, hashOfName(name), name}, [&](const PastEntryKey& key, const PastEntryRow&) {
            latest = key.until.wall() < now;
            return false;
        });
        return latest;
    }
    bool contentOf(InodeId inode) const {
        bool latest = true;
        PastContentRows::scan(rows, inode, [&](const PastContentKey& key, const PastContentRow&) {
            latest = key.until.wall() < now;
            return false;
        });
        return latest;
    }
    bool blocksOf(ContentId content) const {
        bool latest = true;
        Replaced::scan(
            rows, ContentPrefix{content}, [&](const ReplacedKey&, const ReplacedRow&) { return latest = false; },
            ReplacedKey{content, now, 0});
        return latest;
    }

    bool operator()(const Unlink& op) const { return name(op.dir, op.name); }
    bool operator()(const RemoveDirHere& op) const { return name(op.dir, op.name); }
    bool operator()(const CommitBatch& op) const {
        return std::ranges::all_of(op.decisions, [&](const Decision& d) { return std::visit(*this, d.action); });
    }
    bool operator()(const RenameHere& op) const { return name(op.to_dir, op.to_name); }
    bool operator()(const CommitFile& op) const { return op.commit_mode == CommitMode::kCreate || name(op.dir, op.name); }
    bool operator()(const FinishUpload& op) const {
        return op.commit_mode == CommitMode::kCreate || op.upload.key.contains('\0') || name(op.dir, op.upload.fileName());
    }
    bool operator()(const SetContent& op) const { return contentOf(op.inode); }
    bool operator()(const RestoreContent& op) const { return contentOf(op.inode); }
    bool operator()(const EditContent& op) const { return blocksOf(op.content); }
    bool operator()(const FoldContent& op) const { return blocksOf(op.content); }
    bool operator()(const ReplaceBlock& op) const { return blocksOf(op.content); }
    bool operator()(const RecordParity& op) const { return blocksOf(op.content); }
    bool operator()(const Step& op) const {
        if (const auto* remove = std::get_if<RemoveEntry>(&op.action)) return !remove->past || name(remove->dir, remove->name);
        if (const auto* set = std::get_if<SetEntry>(&op.action)) return !set->past || name(set->dir, set->name);
        return true;
    }
    template <class Other>
    bool operator()(const Other&) const {
        return true; // it writes times, but nothing in their order
    }
};

} // namespace

bool Shard::fits(const store::Reader& rows, Wall now, std::string_view body) {
    Request request;
    if (body.empty() || !decodeRequest(body, request)) return true;
    return std::visit(Question{rows, now}, request);
}

} // namespace skua::shard
