#!/usr/bin/env python3
"""A disk that is much emptier than the others takes blocks of them, in the background; and files follow a new policy."""
import json, os, signal, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, wait_for


def share(disk):
    return disk["used"] / disk["capacity"]


@promise
def a_new_disk_fills_until_it_is_nearly_as_full_as_the_others():
    with Cluster(disks=7, shards=2, options=("--set", "capacity=256M")) as c:
        new = next(d for d in c.status()["disks"] if d["server"] == "blocks-6")["id"]
        c.skua("admin", "set-read-only", "--disk", new)
        files = {f"/f{i}": os.urandom(32 << 20) for i in range(8)}
        for path, data in files.items():
            c.skua("put", path, input=data)
        # Disks report their use with their next heartbeat.
        wait_for(lambda: all(share(d) > 0.2 for d in c.status()["disks"] if d["id"] != new), 30, "the use of the other disks")
        assert next(share(d) for d in c.status()["disks"] if d["id"] == new) < 0.01
        c.skua("admin", "set-up", "--disk", new)
        moving = lambda repair: repair and repair["rebalancing"]["bytes_per_s"] > 0     # null if a shard answers late
        wait_for(lambda: moving(c.status()["repair"]), 60, "blocks that move")
        wait_for(lambda: b"rebalancing: " in c.skua("status", "-v", check=False).stdout, 30, "the line about rebalancing")

        def level():
            disks = c.status()["disks"]
            fullest, own = max(map(share, disks)), next(share(d) for d in disks if d["id"] == new)
            return fullest - own < 0.1 and own
        reached = wait_for(level, 60, "a difference of less than 10 points")
        assert reached < 0.25, "it does not take more than its part"
        assert 'why="disk' in c.log("shard-0"), "a line of the log for each decision"
        assert c.skua("admin", "fsck").returncode == 0
        for name in ("blocks-0", "blocks-1"):
            c.kill(name)
        for path, data in files.items():
            assert c.skua("cat", path).stdout == data, path


@promise
def existing_files_follow_a_new_policy():
    with Cluster(disks=6, shards=2, options=("--set", "capacity=1G")) as c:
        c.skua("mkdir", "/d", "/d/e")
        c.skua("policy", "set", "/d", "scheme=1+2")
        files = {path: os.urandom(size) for path, size in
                 (("/d/long", 20_000_000), ("/d/e/short", 300_000), ("/d/tiny", 100), ("/d/e/three", 3_000_000))}
        for path, data in files.items():
            c.skua("put", path, input=data)
        apply = lambda *more: json.loads(c.skua("policy", "apply", "/d", "--json", *more).stdout)
        mtime = json.loads(c.skua("stat", "--json", "/d/long").stdout)
        assert apply()["rewritten"] == 0
        c.skua("policy", "set", "/d", "scheme=4+2")
        assert apply("--dry-run")["rewritten"] == 3
        assert apply()["rewritten"] == 3
        assert apply("--full-speed") == {"files": 4, "rewritten": 0, "bytes": 0, "changing": 0, "paused_ms": 0}
        retained = lambda: sum(v["kept_until_ns"] - v["until_ns"] > 3000e9     # the retention is an hour
                               for v in json.loads(c.skua("versions", "--json", "/d/e/three").stdout))
        assert retained() == 1, "earlier backups need the old copy"
        c.skua("policy", "set", "/d/e", "scheme=1+2")
        assert apply("--purge", "--full-speed")["rewritten"] == 2 and retained() == 1
        for path, data in files.items():
            assert c.skua("cat", path).stdout == data, path
        after = json.loads(c.skua("stat", "--json", "/d/long").stdout)
        assert [e["mtime_ns"] for e in (mtime, after)] == [mtime["mtime_ns"]] * 2, (mtime, after)
        assert c.skua("admin", "fsck").returncode == 0


@promise
def a_policy_is_applied_in_the_background():
    with Cluster(disks=6, shards=1, options=("--set", "capacity=1G")) as c:
        apply = lambda *words: c.skua("policy", "apply", *words, check=False)
        job = lambda verb: json.loads(apply("/d/", verb, "--json").stdout)
        c.skua("mkdir", "/d")
        c.skua("put", "/d/f", input=(data := os.urandom(3_000_000)))
        c.skua("policy", "set", "/d", "scheme=1+2")
        assert [apply("/missing", verb).returncode for verb in ("--background", "--status", "--stop")] == [1, 1, 1]
        assert apply("/d", "--background", "--stop").returncode == 2
        disks = [c.pid(f"blocks-{i}") for i in range(6)]
        try:
            for pid in disks:       # so that the job cannot finish
                os.kill(pid, signal.SIGSTOP)
            assert apply("/d", "--background").returncode == 0
            assert b"already runs" in apply("/d", "--background").stderr
            wait_for(lambda: "0 files checked" in job("--status")["progress"], 10, "a line of progress")
            assert job("--status")["state"] == "running"
        finally:
            stopped = apply("/d", "--stop")
            for pid in disks:
                os.kill(pid, signal.SIGCONT)
        assert stopped.returncode == 0 and job("--status")["state"] == "stopped" and apply("/d", "--status").returncode == 1
        job("--background")
        wait_for(lambda: job("--status")["state"] == "finished", 60, "the end of the job")
        assert b"1 of 1 files written anew" in c.skua("policy", "apply", "/d", "--status").stdout
        assert c.skua("cat", "/d/f").stdout == data


main()
