#!/usr/bin/env python3
"""Planting bugs takes hours, so a quick test checks that the tables of bugs still fit the code."""
import os, re, sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT, main, promise, run
from sim import mutations
from unit.raft import group_mutations


@promise
def every_bug_can_still_be_planted():
    outdated = []
    for name, edits, *_ in mutations.MUTATIONS + group_mutations.MUTATIONS:
        for path, old, new in edits:
            try:
                mutations.broken(path, Path(ROOT, path).read_text(encoding="utf-8"), old, new)
            except SystemExit as e:
                outdated.append(f"{name}: {e}")
    assert not outdated, "\n".join(outdated)


@promise
def the_copy_with_the_bugs_has_every_file_that_it_includes():
    copied = set(run("git", "ls-files", *mutations.TREE, cwd=ROOT).stdout.decode().split())
    included = {name for path in copied if path.endswith((".cc", ".h"))
                for name in re.findall(r'^#include "(.*)"', Path(ROOT, path).read_text(encoding="utf-8"), re.M)}
    assert included <= copied, sorted(included - copied)


if __name__ == "__main__":
    main()
