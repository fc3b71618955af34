#!/usr/bin/env python3
"""Many kills under a checked workload of 16 clients: kill -9 of leaders and followers of each kind, of block services, sometimes
of two at once; and beside them half as many are stopped for a while. Every hundred kills the clients pause and everything is checked.

    kills_long.py [KILLS]       1,000 unless said; SEED=n for another order. Of `make test-long`.
"""
import collections, os, random, signal, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
KILLS = int(sys.argv.pop(1)) if len(sys.argv) > 1 and sys.argv[1].isdigit() else 1000
from checked import under_load
from harness import Cluster, main, promise

BETWEEN_CHECKS, DISKS = 100, 8


def pick(rng, groups):
    """A process, and what it is: leader or follower of a group, or a block service."""
    if rng.random() < 0.2:
        return f"blocks-{rng.randrange(DISKS)}", "blocks"
    kind = rng.choice(["registry", "cdc", "shard"])
    g = rng.choice([g for g in groups if g["kind"] == kind])
    followers = [m for m in g["members"] if m != g["leader"]]
    if g["leader"] and rng.random() < 0.5:
        return g["leader"], kind + " leader"
    return rng.choice(followers), kind + " follower"


def fault(c, rng, groups, counts):
    """One or two processes are killed or stopped, and go on. How many were killed."""
    two = rng.random() < 0.15
    victims = dict(pick(rng, groups) for _ in range(2 if two else 1))
    stopped, killed = [], []
    for name, what in victims.items():
        if rng.random() < 0.35:
            pid = c.pid(name)
            os.kill(pid, signal.SIGSTOP)
            stopped.append(pid)
            counts["stop of " + what] += 1
        else:
            c.kill(name)
            killed.append(name)
            counts["kill of " + what] += 1
    try:
        time.sleep(rng.random() * 2)        # the fault's own length, drawn from the seed
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)
    for name in killed:
        c.start(name)
    return len(killed)


@promise
def many_kills_of_everybody_lose_nothing_acknowledged():
    seed = int(os.environ.get("SEED", "1"))
    print(f"seed={seed} kills={KILLS}", flush=True)
    rng = random.Random(seed)
    counts = collections.Counter()
    killed, known = 0, None
    with Cluster(disks=DISKS, shards=4, replicas=3) as c:
        while killed < KILLS:
            until = min(killed + BETWEEN_CHECKS, KILLS)
            with under_load(c, seed * 1000 + killed, known, pause=0) as workers:
                while killed < until:
                    killed += fault(c, rng, c.status()["groups"], counts)
                    time.sleep(rng.random() * 0.5)
            known = [w.known for w in workers]
            print(f"killed={killed} stopped={sum(counts.values()) - killed}", flush=True)
        print(" ".join(f"{what}={n}" for what, n in sorted(counts.items())))


main()
