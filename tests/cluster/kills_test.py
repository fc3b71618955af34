#!/usr/bin/env python3
"""kill -9 of every kind of process under a checked workload: what was acknowledged is there, the rest is whole or absent."""
import os, random, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import under_load
from harness import LONG, Cluster, main, promise, slow, wait_for

ROUNDS = 100 if LONG else 2


@promise
@slow
def kill_9_of_each_kind_under_load_loses_nothing_acknowledged():
    seed = int(os.environ.get("SEED", "1"))
    print(f"seed={seed}")
    rng = random.Random(seed)
    with Cluster(disks=8) as c:
        names = [name for _ in range(ROUNDS) for name in ("shard-0", "cdc-0", "registry-0", f"blocks-{rng.randrange(8)}", "shard-0")]
        rng.shuffle(names)
        with under_load(c, pause=0):
            for name in names:
                c.kill(name)
                time.sleep(rng.random() * 0.5)          # the fault's own length, drawn from the seed
                c.start(name)
                time.sleep(rng.random())


@promise
def three_of_seven_members_die_and_reads_and_writes_go_on():
    with Cluster(disks=3, shards=1, replicas=7) as c:
        groups = wait_for(lambda: (lambda s: s["healthy"] and s["groups"])(c.status()), 30, "a healthy cluster")
        assert all(len(g["members"]) == 7 for g in groups), groups
        c.skua("put", "/before", input=b"1" * 100_000)
        for g in groups:
            others = [m for m in g["members"] if m != g["leader"]]
            for name in [g["leader"], *others[:2]]:
                c.kill(name)
        c.skua("put", "/after", input=b"2" * 100_000)
        c.skua("mkdir", "/made")
        assert c.skua("cat", "/before").stdout == b"1" * 100_000 and c.skua("cat", "/after").stdout == b"2" * 100_000
        assert sorted(c.skua("ls", "/").stdout.split()) == [b"after", b"before", b"made"]
        assert b"no problems" in c.skua("admin", "fsck").stdout


main()
