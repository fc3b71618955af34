#!/usr/bin/env python3
"""`skua admin remove` and files that are still being written."""
import os, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, wait_for


@promise
def a_disk_is_not_removed_under_a_writer():
    data = os.urandom(1 << 20) * 24
    with Cluster(disks=6, shards=2, options=["--set", "capacity=256M"]) as c:
        c.wait_for_level()
        with subprocess.Popen([c.binary(), "put", "/recording"], stdin=subprocess.PIPE, env=c.env) as put:
            put.stdin.write(data)
            put.stdin.flush()
            wait_for(lambda: all(disk["used"] >= 4 << 20 for disk in c.status()["disks"]), 60, "a block on each disk")
            c.cluster("add-disk", "--capacity", "256M")
            c.skua("admin", "drain", 1)
            refused = c.skua("admin", "remove", 1, check=False)
            assert refused.returncode == 1 and b"still being written" in refused.stderr, refused
            assert "waits for a file that is still being written" in c.status_text(), c.status_text()
            assert not any(disk.get("drained") for disk in c.status()["disks"])
        assert put.returncode == 0
        wait_for(lambda: c.skua("admin", "remove", 1, check=False).returncode == 0, 90, "the removal")
        assert c.skua("cat", "/recording").stdout == data


main()
