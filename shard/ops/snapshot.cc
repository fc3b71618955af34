// The requests about snapshots (shard/snapshots/README.md).
#include "core/data/name_order.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/snapshots/history.h"
#include "shard/snapshots/view.h"

namespace skua::shard {

namespace {

constexpr std::size_t kSavedRowsOfAListing = 4096;

Result<ReadDir::Reply> pageOf(Result<ReadDir::Reply> reply, const snapshots::View& view) {
    if (!reply || !view.stoppedAt()) return reply;
    reply->end = false;
    reply->resume = view.stoppedAt()->hash + kFirstCookie - 1;
    std::erase_if(reply->entries, [&](const DirEntry& entry) { return entry.cookie > reply->resume; });
    return reply;
}

} // namespace

raft::Answer readSnapshot(const Reading& r, const ReadSnapshot& op) {
    if (auto known = snapshots::checkKnown(r.rows, op.volume, op.snapshot); !known) return {known.error(), {}};
    if (op.anywhere && op.snapshot == kPresent) return {Error(Code::Invalid, "only a leader knows the present"), {}};
    snapshots::View view(r.rows, op.volume, op.snapshot);
    const Reading then{view, r.now, r.client, false, r.config, r.keys, nullptr, r.limits};
    // The view has only the inodes of its volume, but the contents of all.
    if (const auto* spans = std::get_if<Spans>(&op.read); spans && !r.volume().none())
        if (ContentVolumes::get(r.rows, {spans->content}).value_or(VolumeKey{}).volume != r.volume())
            return {Error(Code::Stale, "this content has no spans, or not any more: open the file again"), {}};
    if (const auto* list = std::get_if<ReadDir>(&op.read)) {
        view.limitScansOfEntries(kSavedRowsOfAListing);
        return raft::answerOf(pageOf(read(then, *list), view));
    }
    return std::visit([&]<class Op>(const Op& one) { return raft::answerOf(read<Op>(then, one)); }, op.read);
}

template <>
Result<GetVolumeOf::Reply> read(const Reading& r, const GetVolumeOf& op) {
    TRY(const Inode row, inodes::load(r.config, r.rows, op.inode));
    return GetVolumeOf::Reply{row.volume, snapshots::historyOf(r.rows, row.volume).newest != SnapshotId{}};
}

template <>
Result<GetSnapshots::Reply> read(const Reading& r, const GetSnapshots& op) {
    TRY_OK(raft::levelAllows(r.now, levelFor(Feature::kSnapshots)));
    return GetSnapshots::Reply{snapshots::snapshotsOf(r.rows, op.volume), snapshots::historyOf(r.rows, op.volume).kept_bytes};
}

template <>
Result<Done> apply(Context& ctx, const Freeze& op) {
    TRY_OK(snapshots::freeze(ctx, op));
    return Done{};
}

template <>
Result<Done> apply(Context& ctx, const Cut& op) {
    TRY_OK(snapshots::cut(ctx, op));
    return Done{};
}

template <>
Result<Done> apply(Context& ctx, const DropSnapshot& op) {
    snapshots::drop(ctx, op);
    return Done{};
}

} // namespace skua::shard
