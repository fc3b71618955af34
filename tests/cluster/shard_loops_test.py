#!/usr/bin/env python3
"""Shard servers that spread their shards over several event loops."""
import concurrent.futures
import glob
import json
import os
import pathlib
import sys
import threading

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import leader, settled
from harness import Cluster, main, promise, run, slow, wait_for

FILES, DIRS = 8000, 16


def create(c):
    words = ("--op", "create", "--size", 0, "--in-flight", 256, "--count", FILES, "--dirs", DIRS, "--keep", "--json")
    return json.loads(c.skua("bench", "meta", *words, timeout=600).stdout)["dir"]


def create_until(c, stop):
    folders = [create(c)]
    while not stop.is_set():
        folders.append(create(c))
    return folders


def has_all(c, folder):
    return sum(len(c.skua("ls", f"{folder}/d{n}").stdout.split()) for n in range(DIRS)) == FILES + DIRS


def other_loops(c, name):
    return [pathlib.Path(task).read_text(encoding="ascii") for task in glob.glob(f"/proc/{c.pid(name)}/task/*/comm")].count("group loop\n")


def restart(c, name, loops):
    c.kill(name)
    c.env["SKUA_LOOPS"] = str(loops)
    c.start(name)


@promise
def the_number_of_loops_may_change_with_every_start():
    with Cluster(disks=1, shards=8) as c:
        folders = []
        for loops in (4, 1, 3):
            restart(c, "shard-0", loops)
            folders.append(create(c))
            assert other_loops(c, "shard-0") == loops - 1
        assert all(has_all(c, folder) for folder in folders)
        assert c.skua("admin", "fsck", timeout=600).stdout == b"no problems found\n"
        refused = run(c.binary("skua-shard"), "--name", "x", "--dir", f"{c.scratch}/x", "--loops", "65", env=c.env, check=False)
        assert refused.returncode == 2 and b"--loops must be at most 64" in refused.stderr, refused


@promise
@slow
def servers_with_different_numbers_of_loops_take_over_from_each_other():
    with Cluster(disks=1, shards=8, replicas=3) as c:
        for n in range(3):
            restart(c, f"shard-{n}", n + 2)
        settled(c)
        victim = leader(c, "shard", 1)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            stop = threading.Event()
            creating = thread.submit(create_until, c, stop)
            try:
                wait_for(lambda: other_loops(c, victim) > 0, 300, "work on several loops")
                restart(c, victim, 5)
            finally:
                stop.set()
            folders = creating.result()
        settled(c)
        c.kill("shard-0")
        c.skua("admin", "replace-server", "shard-0")
        wait_for(lambda: "copies all rows" in c.log("shard-0"), 60, "the copy")
        settled(c)
        c.kill("shard-1")       # the copy is needed now
        c.skua("admin", "balance-leaders", check=False)
        assert all(has_all(c, folder) for folder in (*folders, create(c)))
        c.start("shard-1")
        settled(c)
        assert c.skua("admin", "fsck", timeout=600).stdout == b"no problems found\n"


main()
