#!/usr/bin/env python3
"""The SPIN models name the code that they follow. A change of the code can break this, so it does not wait for the long tests."""
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT, main, promise


@promise
def what_the_models_follow_is_in_the_code():
    """Their headers name path/file.cc:function, :another of the same file."""
    bad = []
    models = sorted(Path(ROOT, "tests/model").glob("*.pml"))
    assert models
    for model in models:
        header = model.read_text().split("*/")[0]
        path, text = "", ""
        for file, name in re.findall(r"([\w-]+(?:/[\w-]+)+\.(?:cc|h))|:([A-Za-z]\w*)", header):
            if file:
                path, full = file, os.path.join(ROOT, file)
                text = Path(full).read_text() if os.path.exists(full) else ""
            if not re.search(r"\b" + name + r"\b" if name else r"\S", text):
                bad.append(f"{model.name}: there is no {path}:{name}")
    assert not bad, "\n".join(bad)


main()
