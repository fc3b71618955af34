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
        const auto newest = firstKeyIn<PastEntries>(rows, PastNamePrefix{dir, hashOfName(name), name});
        return !newest || newest->until.wall() < now;
    }

    bool operator()(const Among<Unlink, RemoveDirHere> auto& op) const { return name(op.dir, op.name); }
    bool operator()(const CommitBatch& op) const {
        return std::ranges::all_of(op.decisions, [&](const Decision& d) { return std::visit(*this, d.action); });
    }
    bool operator()(const RenameHere& op) const { return name(op.to_dir, op.to_name); }
    bool operator()(const CommitFile& op) const { return op.commit_mode == CommitMode::kCreate || name(op.dir, op.name); }
    bool operator()(const FinishUpload& op) const {
        return op.commit_mode == CommitMode::kCreate || op.upload.key.contains('\0') || name(op.dir, op.upload.fileName());
    }
    bool operator()(const Among<SetContent, RestoreContent> auto& op) const {
        const auto newest = firstKeyIn<PastContentRows>(rows, op.inode);
        return !newest || newest->until.wall() < now;
    }
    bool operator()(const Among<EditContent, FoldContent, ReplaceBlock, RecordParity> auto& op) const {
        return !firstKeyIn<Replaced>(rows, ContentPrefix{op.content}, ReplacedKey{op.content, now, 0});
    }
    bool operator()(const Step& op) const {
        if (const auto* remove = std::get_if<RemoveEntry>(&op.action)) return !remove->past || name(remove->dir, remove->name);
        if (const auto* set = std::get_if<SetEntry>(&op.action)) return !set->past || name(set->dir, set->name);
        return true;
    }
    // The other requests write times, but nothing in their order.
    bool operator()(const auto&) const { return true; }
};

} // namespace

bool Shard::fits(const store::Reader& rows, Wall now, std::string_view body) {
    Request request;
    if (body.empty() || !decodeRequest(body, request)) return true;
    return std::visit(Question{rows, now}, request);
}

} // namespace skua::shard
