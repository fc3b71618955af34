#!/usr/bin/env python3
"""What a program had written when it was killed takes no space for longer than `--set reservation` says."""
import os, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, wait_for


@promise
def the_space_of_a_killed_program_is_free_soon():
    with Cluster(disks=6, shards=1, options=("--set", "capacity=1G", "--set", "reservation=30s")) as c:
        used = lambda: sum(d["used"] for d in c.status()["disks"])
        c.wait_for_level()      # The shard reaches it after the registry, and gives out ids for an hour until then.
        with subprocess.Popen([c.binary("skua"), "put", "/f"], stdin=subprocess.PIPE, env=c.env) as writer:
            writer.stdin.write(os.urandom(60_000_000))
            wait_for(lambda: used() > 0, 20, "some of it on the disks")
            writer.kill()
        started = time.monotonic()
        wait_for(lambda: used() == 0, 300, "the space")
        print(f"free after {time.monotonic() - started:.0f} s")


main()
