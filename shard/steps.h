// What the coordinator asks of shards, one step of a transaction after the other (docs/internals/architecture.md; cdc/ops has the
// scripts). A step goes to a shard as messages.h:Step.
#pragma once

#include <string>
#include <variant>
#include "core/base/message.h"
#include "core/data/remover.h"
#include "core/data/rows.h"
#include "core/wire/codec.h"
#include "shard/message_parts.h"

namespace skua::shard {

struct CreateDir {
    MESSAGE(1, CreateDir)
    InodeId dir, parent;
    u32 mode = 0, uid = 0, gid = 0;
    InodeId volume{};      // that of `parent`, or `dir` itself
    Policy own{}, above{}; // `above` is the parent's, if that is known yet
    DirectoryTraits traits{};
    FIELDS(dir, parent, mode, uid, gid, volume, own, above, traits)
    GROWN(9, 5, 10, 8)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
struct DropDir {
    MESSAGE(2, DropDir)
    InodeId dir;
    FIELDS(dir)
    using Reply = Done;
};
struct AddEntry {
    MESSAGE(3, AddEntry)
    InodeId dir;
    std::string name;
    InodeId target;
    InodeId volume{}; // CrossDevice: `dir` is in another one
    FIELDS(dir, name, target, volume)
    GROWN(9, 3)
    struct Reply {
        Policy resolved; // of `dir`, for the new directory
        FIELDS(resolved)
    };
};
// absent: the name must be free (Exists), and is held free. Else it must name `expected` (NotFound; 0:
// whatever it names, or nothing: then it is held free).
struct LockEntry {
    MESSAGE(4, LockEntry)
    InodeId dir;
    std::string name;
    InodeId expected;
    bool absent = false;
    FIELDS(dir, name, expected, absent)
    struct Reply {
        InodeId there;    // 0: nothing
        Policy resolved;  // of `dir`
        InodeId volume{}; // likewise
        FIELDS(there, resolved, volume)
        GROWN(9, 2)
    };
};
struct UnlockEntry {
    MESSAGE(5, UnlockEntry)
    InodeId dir;
    std::string name;
    FIELDS(dir, name)
    using Reply = Done;
};
// Only if it is empty (NotEmpty) and no name in it is locked (Locked). Nothing can be made in it any more.
struct CloseDir {
    MESSAGE(6, CloseDir)
    InodeId dir;
    bool volume = false; // whether it must be the top directory of one, or must not
    // NotEmpty also if it has uploads, or if this extended attribute has another value. A missing one has the empty value.
    std::optional<Xattr> if_unused{};
    FIELDS(dir, volume, if_unused)
    GROWN(9, 1, 10, 2)
    using Reply = Done;
};
struct OpenDir {
    MESSAGE(7, OpenDir)
    InodeId dir, parent;
    Policy resolved;
    FIELDS(dir, parent, resolved)
    using Reply = Done;
};
// `past`: what was named becomes a past entry and loses a link; else it goes on under another name.
struct RemoveEntry {
    MESSAGE(8, RemoveEntry)
    InodeId dir;
    std::string name;
    bool past = false;
    InodeId target; // another one there now: ours is gone already; none: any
    Remover remover{};
    FIELDS(dir, name, past, target, remover)
    GROWN(6, 4)
    using Reply = Done;
};
struct SetEntry {
    MESSAGE(9, SetEntry)
    InodeId dir;
    std::string name;
    InodeId target;
    bool past = false; // of what is replaced
    FIELDS(dir, name, target, past)
    using Reply = Done;
};
// `created_in`: of a directory that was made there and has its name since; whoever moved it, or gave it a policy,
// meanwhile knows better, and nothing is changed. 0: whatever it was.
struct SetParent {
    MESSAGE(10, SetParent)
    InodeId dir, parent;
    Policy resolved;
    InodeId created_in;
    Policy created_below{}; // CreateDir::above
    FIELDS(dir, parent, resolved, created_in, created_below)
    GROWN(9, 4)
    using Reply = Done;
};
struct AddLink {
    MESSAGE(11, AddLink)
    InodeId inode;
    InodeId quota{};  // of the directory that gets the name
    InodeId volume{}; // likewise
    FIELDS(inode, quota, volume)
    GROWN(5, 1, 9, 2)
    using Reply = Done;
};
struct DropLink {
    MESSAGE(12, DropLink)
    InodeId inode;
    FIELDS(inode)
    using Reply = Done;
};
struct LockPast {
    MESSAGE(13, LockPast)
    InodeId dir;
    std::string name;
    Wall until;
    InodeId expected;
    InodeId volume{}; // of the directory that gets the name
    FIELDS(dir, name, until, expected, volume)
    GROWN(9, 4)
    using Reply = Done;
};
struct UnlockPast {
    MESSAGE(14, UnlockPast)
    InodeId dir;
    std::string name;
    Wall until;
    FIELDS(dir, name, until)
    using Reply = Done;
};
struct DropPast {
    MESSAGE(15, DropPast)
    InodeId dir;
    std::string name;
    Wall until;
    FIELDS(dir, name, until)
    using Reply = Done;
};
using StepAction = std::variant<CreateDir, DropDir, AddEntry, LockEntry, UnlockEntry, CloseDir, OpenDir, RemoveEntry, SetEntry,
                                SetParent, AddLink, DropLink, LockPast, UnlockPast, DropPast>;

} // namespace skua::shard
