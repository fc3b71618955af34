#!/usr/bin/env python3
"""A machine that slept for hours while files were being written."""
import os, struct, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, run, wait_for

MIB = 1 << 20


@promise
def files_that_were_being_written_are_whole_after_hours_of_sleep():
    with Cluster(disks=3, shards=1, up=False) as c:
        shift, library = os.path.join(c.scratch, "shift"), os.path.join(c.scratch, "shifted_clock.so")
        open(shift, "wb").write(struct.pack("<q", 0))
        run("gcc", "-O1", "-shared", "-fPIC", "-o", library, os.path.join(os.path.dirname(os.path.abspath(__file__)), "shifted_clock.c"))
        c.env.update(LD_PRELOAD=library, SHIFT_FILE=shift)
        c.up()
        m = c.mount()
        piece = os.urandom(MIB)
        files = [open(f"{m}/f{i}", "wb", buffering=0) for i in range(2)]
        copy = subprocess.Popen([c.binary(), "cp", "-", "skua:/copy"], stdin=subprocess.PIPE, env=c.env)
        for f in files + [copy.stdin]:
            for _ in range(60):
                f.write(piece)
        copy.stdin.flush()
        with open(shift, "r+b") as f:
            f.write(struct.pack("<q", 7200))
        wait_for(lambda: "reservation is gone" in c.log("mount"), 30, "the mount hearing that its reservation has ended")
        for f in files + [copy.stdin]:
            for _ in range(20):
                f.write(piece)
            f.close()
        assert copy.wait(timeout=limit(60)) == 0
        for name in ("f0", "f1", "copy"):
            assert c.skua("cat", f"/{name}").stdout == piece * 80, name
        assert not any("disk does not respond" in c.log(f"blocks-{n}") for n in range(3))


main()
