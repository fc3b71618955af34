#!/usr/bin/env python3
"""Metadata groups of three: a server dies or hangs, and nothing stops for long. members_test.py has what takes longer."""
import json, os, re, shutil, signal, statistics, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import HOSTS, healthy, leader, settled
from harness import LONG, Cluster, Skip, limit, main, promise, wait_for

ROUNDS = 50 if LONG else 6


@promise
def a_leader_is_killed_and_writes_go_on_within_seconds():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        took = {"shard": [], "cdc": []}
        for i in range(ROUNDS):
            kind = ("shard", "cdc")[i % 2]
            name = leader(c, kind)
            c.kill(name)
            started = time.monotonic()
            if kind == "shard":
                c.skua("touch", f"/file-{i}")       # the root is on shard 0
            else:
                c.skua("mkdir", f"/dir-{i}")
            took[kind].append(time.monotonic() - started)
            # Who has to explain a pause finds in the log when the group was won and served.
            assert any(re.search("leads group=0 term=[0-9]+ won_ms_ago=", c.log(m)) for m in HOSTS if m.startswith(kind) and m != name)
            c.start(name)
            healthy(c)
        for kind, seconds in took.items():
            print(f"{kind}: killed to the next write, median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s")
            assert max(seconds) < limit(5), seconds
        names = {e["name"] for e in json.loads(c.skua("ls", "--json", "/").stdout)}
        assert len(names) == ROUNDS, names
        assert b"no problems" in c.skua("admin", "fsck").stdout


@promise
def a_follower_that_missed_many_small_files_gets_only_those():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        if shutil.disk_usage(c.scratch).free < 6 << 30:
            raise Skip("a leader keeps no backlog on a disk with so little space")
        c.wait_for_level()
        os.mkdir(f"{c.scratch}/files")
        for n in range(700):    # twice what the leader keeps in memory
            with open(f"{c.scratch}/files/{n}", "wb") as f:
                f.write(os.urandom(60_000))
        settled(c)
        first = leader(c, "shard")
        away, third = (f"shard-{n}" for n in range(3) if f"shard-{n}" != first)
        elections = lambda: sum(c.log(name).count("leads group=0") for name in (first, third))
        before = elections()
        c.kill(away)
        c.skua("cp", "-r", f"{c.scratch}/files", "skua:/files")
        c.start(away)
        settled(c)
        if elections() > before:
            raise Skip("the leader has changed, and a new one does not have the backlog")
        c.kill(third)
        c.skua("touch", "/needs-the-follower")
        assert "copies all rows" not in c.log(away)
        c.skua("admin", "replace-server", third)    # an empty server does need all rows
        wait_for(lambda: "copies all rows" in c.log(third), 60, "a snapshot")


@promise
def the_registrys_leader_is_killed_and_nobody_notices():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        c.skua("put", "/before", input=b"1" * 100_000)
        for _ in range(2):
            name = leader(c, "registry")
            c.kill(name)
            c.skua("put", "/after", input=b"2" * 100_000)
            assert c.skua("cat", "/before").stdout == b"1" * 100_000
            wait_for(lambda: (lambda l: l and l != name)(leader(c, "registry")), 20, "another leader")
            c.start(name)
            healthy(c)


@promise
def a_leader_that_hangs_is_replaced_and_says_nothing_old_when_it_goes_on():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        c.skua("put", "/f", input=b"old")
        name = leader(c, "shard")
        pid = c.pid(name)
        os.kill(pid, signal.SIGSTOP)
        try:
            started = time.monotonic()
            c.skua("put", "/f", input=b"new")
            took = time.monotonic() - started
            print(f"stopped to the next write: {took:.2f} s")
            assert took < limit(5)
            assert c.skua("cat", "/f").stdout == b"new"
        finally:
            os.kill(pid, signal.SIGCONT)
        for _ in range(5):
            assert c.skua("cat", "/f").stdout == b"new"
        healthy(c)


@promise
def status_says_healthy_degraded_or_neither_and_ends_with_0_or_1():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        settled(c)
        told = c.skua("status").stdout.decode()
        assert re.fullmatch(r"healthy: 1 machine, 6 disks, .* of .* used\n", told), told
        details = c.skua("status", "-v").stdout.decode()
        assert details.startswith("healthy: 1 machine") and "leads in term" in details and "server registry-0 at" in details, details
        c.kill("shard-1")
        wait_for(lambda: "only 2 of 3 members are there" in c.status_text(), 20, "a group that misses a member")
        told = c.skua("status", check=False)
        assert told.returncode == 1 and told.stdout.startswith(b"degraded, everything works: "), told.stdout
        json_too = c.skua("status", "--json", check=False)
        assert json_too.returncode == 1 and not json.loads(json_too.stdout)["healthy"]
        c.kill("shard-2")
        # A lease may still answer, and hints are seconds old.
        wait_for(lambda: c.status_text().startswith("NOT HEALTHY: "), 30, "NOT HEALTHY")
        started = time.monotonic()
        assert c.status_text().startswith("NOT HEALTHY: ") and time.monotonic() - started < limit(10), "status waits for a group that is down"
        for name in ("shard-1", "shard-2"):
            c.start(name)
        healthy(c)
        assert c.skua("status").returncode == 0


main()
