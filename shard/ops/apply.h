// One function per operation, one file each in this folder; a missing one is found by the linker.
//
//   read<Op>     a query, on a leader that may read
//   admit<Op>    the leader's check before it proposes, of what is not state: receipts, the level. Most need none
//   apply<Op>    a logged request, on every replica. An error changes nothing (the host drops the writes)
//   act<Action>  a step of the coordinator (ops/step.cc remembers what it answered)
#pragma once

#include "shard/context.h"

namespace skua::shard {

template <class Op>
Result<typename Op::Reply> read(const Reading&, const Op&);
template <class Op>
Result<typename Op::Reply> apply(Context&, const Op&);
template <class Action>
Result<typename Action::Reply> act(Context&, TxnId, const Action&);

template <class Op>
Result<> admit(const Reading&, const Op&) {
    return Ok{};
}
template <>
Result<> admit<ReserveIds>(const Reading&, const ReserveIds&);
template <>
Result<> admit<StageSpans>(const Reading&, const StageSpans&);
template <>
Result<> admit<CommitFile>(const Reading&, const CommitFile&);
template <>
Result<> admit<SetContent>(const Reading&, const SetContent&);
template <>
Result<> admit<EditContent>(const Reading&, const EditContent&);
template <>
Result<> admit<FoldContent>(const Reading&, const FoldContent&);
template <>
Result<> admit<ReplaceBlock>(const Reading&, const ReplaceBlock&);
template <>
Result<> admit<AbandonBlocks>(const Reading&, const AbandonBlocks&);
template <>
Result<> admit<SetLock>(const Reading&, const SetLock&);
template <>
Result<> admit<RemoveDirHere>(const Reading&, const RemoveDirHere&);
template <>
Result<> admit<TakeLease>(const Reading&, const TakeLease&);
template <>
Result<> admit<AddPart>(const Reading&, const AddPart&);
template <>
Result<> admit<FinishUpload>(const Reading&, const FinishUpload&);

// The reads that other operations run.
template <>
Result<Lookup::Reply> read<Lookup>(const Reading&, const Lookup&);
template <>
Result<GetAttr::Reply> read<GetAttr>(const Reading&, const GetAttr&);
template <>
Result<ReadDir::Reply> read<ReadDir>(const Reading&, const ReadDir&);
template <>
Result<Open::Reply> read<Open>(const Reading&, const Open&);
template <>
Result<Spans::Reply> read<Spans>(const Reading&, const Spans&);
template <>
Result<ReadLink::Reply> read<ReadLink>(const Reading&, const ReadLink&);
template <>
Result<GetXattr::Reply> read<GetXattr>(const Reading&, const GetXattr&);
template <>
Result<ListXattr::Reply> read<ListXattr>(const Reading&, const ListXattr&);
template <>
Result<GetParent::Reply> read<GetParent>(const Reading&, const GetParent&);
template <>
Result<GetPolicy::Reply> read<GetPolicy>(const Reading&, const GetPolicy&);

// The operations that a batch runs (ops/commit_batch.cc).
template <>
Result<CommitFile::Reply> apply<CommitFile>(Context&, const CommitFile&);
template <>
Result<EditContent::Reply> apply<EditContent>(Context&, const EditContent&);
template <>
Result<SetAttr::Reply> apply<SetAttr>(Context&, const SetAttr&);
template <>
Result<Symlink::Reply> apply<Symlink>(Context&, const Symlink&);
template <>
Result<MakeDirHere::Reply> apply<MakeDirHere>(Context&, const MakeDirHere&);
template <>
Result<RemoveDirHere::Reply> apply<RemoveDirHere>(Context&, const RemoveDirHere&);
template <>
Result<Unlink::Reply> apply<Unlink>(Context&, const Unlink&);
template <>
Result<RenameHere::Reply> apply<RenameHere>(Context&, const RenameHere&);
template <>
Result<LinkHere::Reply> apply<LinkHere>(Context&, const LinkHere&);

// Encoded reply of Step's action: Step::Reply is only a name for it.
Result<std::string> applyStep(Context&, const Step&);
// Likewise of the read in a snapshot.
raft::Answer readSnapshot(const Reading&, const ReadSnapshot&);
// PurgeNow of a past content.
Result<> purgeContentNow(Context&, InodeId inode, Wall until); // ops/purge_content.cc

} // namespace skua::shard
