#!/usr/bin/env python3
"""Writes the pages on commands, JSON and metrics into docs/reference (`make reference`). SKUA_BUILD names the programs' folder.

Each page has a module, which says where its facts come from. No page depends on the machine, on timing or on the build's flavour."""
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / folder) for folder in ("", "cluster")]
import reference_commands
import reference_json
import reference_metrics
from harness import ROOT


def main() -> None:
    for module in (reference_commands, reference_json, reference_metrics):
        Path(ROOT, module.PAGE).write_text(module.page(), encoding="utf-8")


if __name__ == "__main__":
    main()
