#!/usr/bin/env python3
"""The tree keeps its own rules: arrows between folders, co_await, sizes, references."""
import os, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import lint, references
from harness import ROOT, main, promise


@promise
def arrows_between_folders_go_one_way_and_co_await_stands_alone():
    done = subprocess.run([sys.executable, os.path.join(ROOT, "tests/lint.py")], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout


def complaints(check, *args):
    return [why for _, why in check(*args)]


@promise
def references_that_lead_nowhere_are_found():
    page = "docs/internals/failures.md"
    assert complaints(references.in_page, page, "[a](consistency.md#time) `raft/process/shell.cc:request` `raft/process/shell.cc` [b](#clients-and-mounts)") == []
    assert complaints(references.in_page, page, "[a](no.md)") == ["docs/internals/no.md does not exist"]
    assert complaints(references.in_page, page, "[a](consistency.md#tea)") == ["docs/internals/consistency.md has no heading #tea"]
    assert complaints(references.in_page, page, "`raft/process/shell.cc:noSuchName`") == ["raft/process/shell.cc has no noSuchName"]
    assert complaints(references.in_page, page, "`raft/no.cc`") == ["raft/no.cc does not exist"]
    assert complaints(references.in_source, '// as docs/internals/consistency.md,\n// "Time" says') == []
    assert complaints(references.in_source, "// see metadata.md") == ["metadata.md does not exist"]
    assert complaints(references.in_source, '// docs/internals/consistency.md, "Tea"') == ['docs/internals/consistency.md has no heading "Tea"']


@promise
def wrong_layers_wire_types_and_dangerous_defaults_are_found():
    def found(check, *args):
        said = []
        check(*args, lambda _, why: said.append(why))
        return len(said)
    assert found(lint.check_client_layers, "client/data/a.cc", '#include "client/vfs/vfs.h"\n#include "client/map/cluster.h"') == 1
    assert found(lint.check_client_layers, "client/admin/a.cc", '#include "client/admin/status/status.h"\n#include "client/admin/calls.h"') == 1
    assert found(lint.check_wire_types, "fuse/a.cc", "shard::SetAttr set; cdc::MakeDir make;") == 2
    assert found(lint.check_wire_types, "client/cli/files/a.cc", '#include "shard/messages.h"\nshard::Xattr x; // cdc::MakeDir') == 2
    assert found(lint.check_wire_types, "client/tree/a.cc", '#include "shard/messages.h"\nshard::Xattr x;') == 0
    assert found(lint.check_default_arguments, "Task<> f(InodeId a = {}, Remover b = {});") == 1
    assert found(lint.check_encoded_variants, "wire::encode(shard::Request(op)); wire::encode(GroupRequest{}); net::encodeRequest(op);") == 1


main()
