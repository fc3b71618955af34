#!/usr/bin/env python3
"""The registry is lost completely, without a backup, and made anew from what other servers know."""
import json, os, shutil, sys
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, wait_for

REGISTRIES = [f"registry-{i}" for i in range(3)]


def settled(c):
    def look():
        status = c.status()
        return status["healthy"] and all(len(g["members"]) == 3 and g["learners"] == 0 for g in status["groups"]) and status
    return wait_for(look, 60, "all members in step")


def kept_by(c, name):
    return os.path.exists(f"{c.dir}/{name}/map")


def lose_registry(c):
    wait_for(lambda: kept_by(c, "shard-0") and kept_by(c, "cdc-1"), 20, "the map in the folders of other servers")
    for name in REGISTRIES:
        c.kill(name)
        shutil.rmtree(os.path.join(c.dir, name))


def numbers(c):
    """Of servers, and of the disks that each has."""
    return {s["name"]: (s["id"], s["disks"]) for s in json.loads(c.skua("admin", "servers", "--json").stdout)}


@promise
def a_lost_registry_is_rebuilt_and_the_cluster_goes_on_with_all_its_files():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        before = numbers(c)
        c.skua("mkdir", "/d")
        for i in range(10):
            c.skua("put", f"/d/{i}", input=b"%d" % i * 100_000)
        lose_registry(c)
        said = c.skua("admin", "rebuild-registry", timeout=60).stdout.decode()
        assert "/map: 15 servers, 6 disks, 4 groups" in said, said
        c.cluster("up")
        settled(c)
        assert numbers(c) == before
        for i in range(10):
            assert c.skua("cat", f"/d/{i}").stdout == b"%d" % i * 100_000
        c.skua("put", "/new", input=b"new" * 100_000)
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"
        # What it gives out from now on is new, and it survives as before.
        c.kill("registry-0")
        c.skua("policy", "set", "/", "retention=1d", timeout=60)
        assert c.skua("cat", "/new").stdout == b"new" * 100_000


@promise
def a_new_registry_that_was_made_by_mistake_changes_nothing_and_is_replaced():
    with Cluster(disks=3, shards=2, replicas=3) as c:
        settled(c)
        before = numbers(c)
        c.skua("put", "/f", input=b"f" * 100_000)
        lose_registry(c)
        for name in REGISTRIES:
            c.start(name)
        wait_for(lambda: "rebuild-registry" in c.status_text(), 60, "the advice in `skua status`")
        refused = c.skua("admin", "rebuild-registry", check=False)
        assert refused.returncode == 1 and b"still runs at" in refused.stderr, refused.stderr
        for name in REGISTRIES:
            c.kill(name)
        c.skua("admin", "rebuild-registry", timeout=60)
        settled(c)
        assert numbers(c) == before
        assert c.skua("cat", "/f").stdout == b"f" * 100_000
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def a_damaged_map_is_refused_and_another_one_is_named():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        settled(c)
        lose_registry(c)
        copy = os.path.join(c.scratch, "map")
        shutil.copy(f"{c.dir}/cdc-0/map", copy)
        with open(copy, "r+b") as f:
            f.seek(100)
            f.write(b"damage")
        refused = c.skua("admin", "rebuild-registry", "--map", copy, check=False)
        assert refused.returncode == 1 and b"damaged" in refused.stderr, refused.stderr
        said = c.skua("admin", "rebuild-registry", "--map", f"{c.dir}/shard-2/map", timeout=60).stdout
        assert b"shard-2/map" in said, said
        assert json.loads(c.skua("status", "--json", check=False).stdout)["cluster"]
        settled(c)


if __name__ == "__main__":
    main()
