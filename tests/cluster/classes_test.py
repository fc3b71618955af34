#!/usr/bin/env python3
"""A policy puts small files on one class of disks and large ones on another, and they stay there."""
import json, os, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, run, wait_for

SMALL, LARGE = 768 << 10, 5 << 20       # whole pages, so that the disks' use is exact


def used(c):
    """Bytes of blocks on the disks that respond, by class."""
    disks = [d for d in c.status()["disks"] if d["up"]]
    return {name: sum(d["used"] for d in disks if d["class"] == name) for name in ("ssd", "hdd")}


def await_use(c, ssd, hdd):
    wait_for(lambda: used(c) == {"ssd": ssd, "hdd": hdd}, 60, f"{ssd} bytes on flash and {hdd} on hard disks")


@promise
def files_go_to_the_class_of_their_size_and_repair_keeps_them_there():
    with Cluster(disks=8, shards=1) as c:
        for n in range(8):
            c.kill(f"blocks-{n}")
            with open(f"{c.dir}/run/blocks-{n}.cmd", "a", encoding="utf-8") as f:
                f.write(f"--class\n{'ssd' if n < 4 else 'hdd'}\n")
            c.start(f"blocks-{n}")
        wait_for(lambda: (s := c.status())["healthy"] and all(d["class"] for d in s["disks"]), 60, "the classes")
        assert b", class ssd" in c.skua("status", "-v", check=False).stdout
        c.skua("mkdir", "/d")
        assert b"but 0 have a disk of class sdd" in c.skua("policy", "set", "/d", "class=sdd").stdout
        assert b"sdd" not in c.skua("policy", "set", "/d", "class=").stdout
        assert c.skua("policy", "set", "/d", "class=hdd,1M:ssd", check=False).returncode == 2
        assert b"failure domains" not in c.skua("policy", "set", "/d", "scheme=1+2", "class=1M:ssd,hdd").stdout

        # `put` reads a pipe, so it learns the size only at the end.
        files = {f"/d/{n}": os.urandom(SMALL if n else LARGE) for n in range(13)}
        for path, data in files.items():
            c.skua("put", path, input=data)
        await_use(c, 3 * 12 * SMALL, 3 * LARGE)

        c.kill("blocks-0")
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", "blocks-0", check=False).returncode == 0, 30, "a dead disk")
        wait_for(lambda: c.status()["healthy"], 60, "the end of the repair")
        await_use(c, 3 * 12 * SMALL, 3 * LARGE)

        rewritten = lambda: json.loads(c.skua("policy", "apply", "/d", "--json", "--full-speed").stdout)["rewritten"]
        assert rewritten() == 0
        c.skua("policy", "set", "/d", "class=sdd")
        assert rewritten() == 0, "no disk has that class, so a new copy would be no better"
        c.skua("policy", "set", "/d", "class=hdd")
        assert (rewritten(), rewritten()) == (12, 0)
        await_use(c, 3 * 12 * SMALL, 3 * LARGE + 3 * 12 * SMALL)       # the old copies are past versions
        for path, data in files.items():
            assert c.skua("cat", path).stdout == data, path

        refused = run(c.binary("skua-blocks"), "--dir", "/none/a", "--class", "/none/b=ssd", check=False, env=c.env)
        assert refused.returncode == 2 and b"which --dir does not list" in refused.stderr, refused.stderr


main()
