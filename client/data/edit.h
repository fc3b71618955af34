// Edits of existing files: dirty bytes are laid over what is there now, in one EditContent.
//
//   Edit edit;  edit.inode = inode;  edit.pieces = {{offset, buffer}, ...};
//   CO_TRY(Attributes now, co_await editFile(client, std::move(edit)));
//
// A small edit becomes patches (shard/content/patches.h); a larger one becomes new spans (edit_plan.h). Somebody else's
// commit in between (Conflict) is met by doing it again over what is there then, so byte ranges of two
// writers merge. Files that fit stay inline. Order: first cut, then pieces in order, then append, then size.
#pragma once

#include <optional>
#include <utility>
#include <vector>
#include "client/client.h"

namespace skua::client {

struct EditPiece {
    u64 offset = 0;
    Buffer bytes;
};
struct Edit {
    InodeId inode;
    std::optional<u64> cut;        // the smallest size it was truncated to: bytes from there on are zero
    std::vector<EditPiece> pieces; // any order, may overlap: later ones win
    std::vector<EditPiece> holes;  // bytes empty, see `hole_lengths`; punched before the pieces
    std::vector<u64> hole_lengths; // one per hole
    std::vector<Buffer> append;    // go behind the end found at each try
    std::optional<u64> size;       // exactly this afterwards; none: as far as base and pieces reach
    u64 least_size = 0;            // without `size`: the file grows to this, and a longer one keeps its size
    std::optional<Wall> mtime;
    Wall ctime;    // 0: the time of the commit
    Policy policy; // resolved, of the file's directory; empty: the cluster's default
    // Only over this generation of this content: else OutcomeUnknown, and nothing is done.
    std::optional<std::pair<ContentId, Generation>> over;
    // The file as the caller last saw it. Patches then need no read; if it has changed, the edit takes one more try.
    std::optional<Attributes> known;
    bool reserved = false; // it fills space that fallocate has reserved, and must not need more if there is no more
};
// What a commit would make of the file: who hears no outcome (OutcomeUnknown) finds out by it whether it was applied.
struct Sent {
    ContentId content;
    Generation generation; // 0: the content was made by this commit, its id says it
    u64 size = 0;
    u64 appended_at = 0; // where the first byte of `append` went
    bool begun = false;  // a long one: its first steps are done, and `append` has its place
    std::vector<Patch> patches{};
};

// `sent`: of the last try; generation 0 if there was none.
Task<Result<Attributes>> editFile(Client& client, Edit edit, Sent* sent = nullptr);

} // namespace skua::client
