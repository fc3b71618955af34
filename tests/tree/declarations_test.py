#!/usr/bin/env python3
"""A change of a declaration that would break earlier releases or what they have stored is refused, with the right way to make it."""
import os, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import declarations
from harness import main, promise

HEADERS = declarations.headers()
LAST = max(declarations.snapshots())
NEXT = LAST + 1     # the level that a change of today belongs to


def complaint(path, *edits):
    """What is said after these edits of one header; empty: nothing."""
    text = HEADERS[path]
    for old, new in edits:
        assert old in text, f"{path} has no {old} any more"
        text = text.replace(old, new, 1)
    return "\n".join(declarations.complaints({**HEADERS, path: text}))


@promise
def this_tree_reads_and_writes_what_earlier_releases_do():
    assert not declarations.complaints(HEADERS)


@promise
def fields_are_added_at_the_end_and_say_since_when():
    attributes, old = "core/data/rows.h", "device, parent, entries)"
    added = complaint(attributes, (old, "device, parent, entries, flags)"), ("u32 entries = 0; ", "u32 entries = 0, flags = 0; "))
    assert "rows.h:" in added and f"GROWN({NEXT}, 16)" in added, added
    servers, fields = "core/cluster/registry_messages.h", "FIELDS(id, up, silent_ms, leads, low"
    grown = "u32 level = 0, other = 0; " + fields
    assert not complaint(servers, (fields + ")", f"{grown}, level) GROWN({NEXT}, 5)"))
    assert not complaint(servers, (fields + ")", f"{grown}, level, other) GROWN({NEXT}, 5, {NEXT + 1}, 6)"))
    assert f"GROWN({NEXT}, 5)" in complaint(servers, (fields + ")", f"{grown}, level, other) GROWN({NEXT}, 6)"))
    assert "was `bool low` and is `u32 level`" in complaint(servers, (fields + ")", grown.replace("low", f"level, low) GROWN({NEXT}, 5)")))


@promise
def a_message_cannot_claim_a_level_whose_release_lacks_it():
    said = complaint("core/data/backup.h", ("SINCE(4)", "SINCE(3)"))
    assert "backup::RestoreRows" in said and "Write `SINCE(4)`" in said, said


@promise
def keys_never_change():
    assert "Make another table" in complaint("shard/schema.h", ("FIELDS(service, block)", "u8 more = 0; FIELDS(service, block, more) GROWN(3, 2)"))


@promise
def types_tags_letters_and_numbers_stay():
    types = "core/base/types.h"
    assert f"`WIDENED_ID(ServerId, u32, {NEXT}, u64)`" in complaint(types, ("STRONG_ID(ServerId, u32)", "STRONG_ID(ServerId, u64)"))
    assert not complaint(types, ("STRONG_ID(ServerId, u32)", f"WIDENED_ID(ServerId, u32, {NEXT}, u64)"))
    assert "was `u32 blocks` and is `u64 blocks`" in complaint("shard/schema.h", ("u32 blocks = 0; // of the content, there", "u64 blocks = 0;"))
    assert "Tags are never reused" in complaint("blocks/messages.h", ("MESSAGE(5, DropBlock)", "MESSAGE(12, DropBlock)"), ("MESSAGE(11, Troubles)", "MESSAGE(5, Troubles)"))
    assert "keep it, and answer it" in complaint("shard/read_messages.h", ("MESSAGE(17, Check)", "MESSAGE(29, Check)"))
    assert "keep the table" in complaint("shard/schema.h", ("Table<'y'", "Table<'l'"))
    assert "Numbers stay with their values" in complaint("core/cluster/registry_messages.h", ("kReadOnly = 1, kDraining = 2", "kReadOnly = 1, kNew = 2, kDraining = 5"))
    assert not complaint("core/cluster/registry_messages.h", ("kRemoved = 4", "kRemoved = 4, kNew = 5"))


@promise
def every_release_counts_not_only_the_first():
    messages = "core/cluster/registry_messages.h"
    assert "Tags are never reused" in complaint(messages, ("MESSAGE(11, Announce)", "MESSAGE(15, Announce)"), ("MESSAGE(12, GetLevels)", "MESSAGE(11, GetLevels)"))
    assert f"WIDENED_ID(ServerId, u32, {NEXT}, u64)" in complaint("core/base/types.h", ("STRONG_ID(ServerId, u32)", f"WIDENED_ID(ServerId, u32, {LAST}, u64)"))


main()
