#!/usr/bin/env python3
"""What a mount overwrites is kept for the retention of the file's directory."""
import json
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise


def days_kept(c, path):
    newest = json.loads(c.skua("versions", "--json", path).stdout)[0]
    return round((newest["kept_until_ns"] - newest["until_ns"]) / 86400e9)


@promise
def the_longest_retention_of_a_files_links_holds():
    with Cluster(disks=1, shards=1) as c:
        c.wait_for_level()
        for name, days in (("kept", 30), ("scratch", 2)):
            c.skua("mkdir", f"/{name}")
            c.skua("policy", "set", f"/{name}", f"retention={days}d")
        kept, scratch = Path(c.mount(), "kept/f"), Path(c.mounted, "scratch/f")
        kept.write_text("1", encoding="ascii")
        for step in (lambda: None, lambda: os.link(kept, scratch), scratch.unlink):
            step()
            kept.write_text("2", encoding="ascii")
            assert days_kept(c, "/kept/f") == 30
        kept.rename(scratch)
        scratch.write_text("3", encoding="ascii")
        assert days_kept(c, "/scratch/f") == 2


main()
