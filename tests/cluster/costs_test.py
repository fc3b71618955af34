#!/usr/bin/env python3
"""What real servers spend while the cluster is idle, and on metadata that is larger than their cache or has moved away."""
import json
import os
import re
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import settled
from harness import Cluster, main, promise, run, slow, wait_for
from own_server import BlockServer, new_disk
from watching import text_with, watched


def requests(address):
    """The number of requests that a server has taken. Reading its metrics adds none, whereas `skua status` would."""
    text = text_with(address, "/metrics", "\nskua_requests_admitted_total")
    return float(re.search(r"^skua_requests_admitted_total\S* (\S+)$", text, re.MULTILINE)[1])


def idle_requests(registry, shards):
    """The number of requests that the shards take while the registry takes 40 heartbeats and polls."""
    before, enough = requests(shards), requests(registry) + 40
    wait_for(lambda: requests(registry) >= enough, 60, "the registry's 40th request")
    return requests(shards) - before


def serves_all(c, disks):
    status = c.status()
    return status["healthy"] and len(status["disks"]) == disks


@promise
@slow
def idle_disks_do_not_poll_the_shards():
    for disks, shards in ((6, 2), (60, 20)):
        with Cluster(disks=1, shards=shards) as c:
            addresses = watched(c, "registry-0"), watched(c, "shard-0")
            folders = [new_disk(c, f"{c.scratch}/disk{n}") for n in range(disks)]
            with BlockServer(c, folders, "many"):
                c.wait_for_level()
                wait_for(lambda c=c, disks=disks: serves_all(c, disks + 1), 60, f"a healthy cluster with {disks} more disks")
                wait_for(lambda addresses=addresses: idle_requests(*addresses) <= 10, 60, f"quiet shards with {disks} disks")


@promise
def metadata_that_is_larger_than_the_cache_is_served_after_a_restart():
    with Cluster(disks=1, shards=2) as c:
        words = ("--op", "create", "--size", 0, "--in-flight", 256, "--count", 100_000, "--dirs", 4, "--keep", "--json")
        folder = json.loads(c.skua("bench", "meta", *words, timeout=600).stdout)["dir"]
        c.cluster("down")
        with open(f"{c.dir}/run/shard-0.cmd", "a", encoding="utf-8") as f:
            f.write("--cache-mib\n8\n")
        c.cluster("start", "registry-0", "cdc-0", "shard-0", "blocks-0")
        assert "caches rows mib=8\n" in c.log("shard-0")
        c.skua("mv", f"{folder}/d1/n1", f"{folder}/d2/moved")
        assert sum(len(c.skua("ls", f"{folder}/d{n}").stdout.split()) for n in range(4)) == 100_000 + 4
        assert c.skua("admin", "fsck", timeout=600).stdout == b"no problems found\n"
        for size in ("7", "1000T", "much"):
            refused = run(c.binary("skua-shard"), "--name", "x", "--dir", f"{c.scratch}/x", "--cache-mib", size, env=c.env, check=False)
            assert refused.returncode == 2 and b"--cache-mib" in refused.stderr, refused


@promise
@slow
def a_server_frees_the_rows_of_a_group_that_has_moved_away():
    with Cluster(disks=1, shards=4, replicas=3, options=("--set", "dead_after=5s")) as c:
        with open(f"{c.dir}/run/shard-0.cmd", encoding="utf-8") as old, open(f"{c.dir}/run/shard-3.cmd", "w", encoding="utf-8") as new:
            new.write(old.read().replace("shard-0", "shard-3"))
        c.skua("bench", "meta", "--op", "create", "--size", 0, "--count", 2000, "--dirs", 8, "--keep")
        c.start("shard-3")
        for n in range(3):
            wait_for(lambda n=n: "the space of a group that has left is free" in c.log(f"shard-{n}"), 120, f"free space on shard-{n}")
        c.kill("shard-0")
        c.start("shard-0")
        settled(c)
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


main()
