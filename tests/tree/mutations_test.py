#!/usr/bin/env python3
"""Planting bugs takes hours, so a quick test checks that the tables of bugs still fit the code."""
import os, sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT, main, promise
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


if __name__ == "__main__":
    main()
