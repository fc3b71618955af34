// One function per operation, one file each in this folder; a missing one is found by the linker.
//
//   read<Op>     a query, on a leader that may read
//   admit        the leader's check before it proposes, of what is not state: receipts, the level. Most have no overload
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
Result<> admit(const Reading&, const ReserveIds&);
Result<> admit(const Reading&, const StageSpans&);
Result<> admit(const Reading&, const CommitFile&);
Result<> admit(const Reading&, const SetContent&);
Result<> admit(const Reading&, const EditContent&);
Result<> admit(const Reading&, const FoldContent&);
Result<> admit(const Reading&, const ReplaceBlock&);
Result<> admit(const Reading&, const AbandonBlocks&);
Result<> admit(const Reading&, const SetLock&);
Result<> admit(const Reading&, const RemoveDirHere&);
Result<> admit(const Reading&, const TakeLease&);
Result<> admit(const Reading&, const AddPart&);
Result<> admit(const Reading&, const FinishUpload&);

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

} // namespace skua::shard
