#!/usr/bin/env python3
"""`skua admin add-shards`: the namespace grows while clients work, and the new shards survive what the old ones survive."""
import json
import os
import shutil
import subprocess
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import under_load
from groups import leader, settled
from harness import Cluster, limit, main, promise, slow, wait_for
from lost_metadata import lose_all_metadata, metadata_servers
from stored.opened import open_stored

DATA = bytes(range(256)) * 1000


def stat(c, path):
    return json.loads(c.skua("stat", "--json", path).stdout)


def directories_on_all(c, shards):
    """{shard: a new directory on it}"""
    found = {}

    def one_more():
        path = f"/dir-{os.urandom(4).hex()}"
        c.skua("mkdir", path)
        found[stat(c, path)["shard"]] = path
        return len(found) == shards
    wait_for(one_more, 60, f"directories on {shards} shards")
    return found


def files_on_all(c, shards):
    paths = [f"{folder}/f" for folder in directories_on_all(c, shards).values()]
    for path in paths:
        c.skua("put", path, input=DATA)
    return paths


def is_whole(c, paths):
    return all(c.skua("cat", path).stdout == DATA for path in paths) and c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def mounts_that_ran_before_use_the_new_shards_and_no_inode_changes():
    with Cluster(disks=6, shards=2) as c:
        c.wait_for_level()
        one, two = c.another_mount(), c.another_mount("durable=fsync")
        old = files_on_all(c, 2)
        inodes = [os.stat(one + path).st_ino for path in old]
        assert b"the cluster has 5 shards now" in c.skua("admin", "add-shards", 3).stdout
        wait_for(lambda: c.status()["shards"] == {"count": 5, "adding": 0, "to_add": 0, "inodes": [3, 2, 0, 0, 0]}, 30, "five shards")
        new = directories_on_all(c, 5)
        os.rename(one + old[0], f"{one}{new[4]}/moved")
        os.link(two + old[1], f"{two}{new[3]}/linked")
        os.rename(two + new[3], f"{two}{new[2]}/below")
        shutil.copy(f"{two}{new[4]}/moved", f"{two}{new[2]}/copy")
        c.skua("umount", two)
        paths = [f"{new[4]}/moved", f"{new[2]}/below/linked", f"{new[2]}/copy"]
        assert [os.stat(one + path).st_ino for path in paths[:2]] == inodes
        c.cluster("down")
        c.up()
        assert is_whole(c, paths) and c.status()["shards"]["count"] == 5


@promise
@slow
def adding_goes_on_when_the_command_and_the_leaders_are_killed():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        c.wait_for_level()
        settled(c)
        with under_load(c):
            killed = [leader(c, "registry"), leader(c, "cdc"), leader(c, "shard")]
            c.kill(killed[2])       # the registry still takes it for running, and gives it the new groups
            with subprocess.Popen([c.binary(), "admin", "add-shards", "4"], env=c.env, stdout=subprocess.DEVNULL) as adding:
                wait_for(lambda: adding.poll() is not None or c.status()["shards"]["adding"] == 4, 60, "the start of the growth")
                adding.kill()
            for name in killed[:2]:
                c.kill(name)
            for name in killed:
                c.start(name)
            if adding.wait(limit(10)) == 1:     # this machine was so slow that the registry had missed the server
                settled(c)
                c.skua("admin", "add-shards", 4)
            paths = files_on_all(c, 6)
            settled(c)
        assert is_whole(c, paths)


@promise
def a_backup_from_before_and_one_from_after_can_both_be_restored():
    with Cluster(disks=6, shards=1) as c:
        c.wait_for_level()
        paths = {1: files_on_all(c, 1)}
        c.skua("admin", "backup", f"{c.scratch}/1")
        c.skua("admin", "add-shards", 2)
        paths[3] = files_on_all(c, 3)
        c.skua("admin", "backup", f"{c.scratch}/3")
        lost = {stat(c, path)["inode"] for path in paths[3]}
        for shards in (3, 1):
            lose_all_metadata(c)
            c.cluster("start", *metadata_servers(c))
            c.skua("admin", "restore", f"{c.scratch}/{shards}", timeout=180)
            c.cluster("up")
            assert c.status()["shards"]["count"] == shards
            assert all(c.skua("cat", path).stdout == DATA for path in paths[shards])
        assert b"not confirmed" in c.skua("admin", "add-shards", 2, check=False).stderr
        c.skua("admin", "restore", "--confirm")
        c.skua("admin", "add-shards", 2)      # the disks still have blocks of these shards
        new = files_on_all(c, 3)
        assert is_whole(c, paths[1] + new)
        assert not lost & {stat(c, path)["inode"] for path in new}, "a mount that still has the old file would write into the new one"


@promise
def a_rebuilt_registry_knows_the_added_shards():
    with Cluster(disks=6, shards=1) as c:
        c.wait_for_level()
        c.skua("admin", "add-shards", 2)
        paths = files_on_all(c, 3)
        c.kill("registry-0")
        shutil.rmtree(f"{c.dir}/registry-0")
        assert b"5 groups" in c.skua("admin", "rebuild-registry").stdout
        c.cluster("up")
        c.skua("admin", "add-shards", 1)
        assert is_whole(c, paths + files_on_all(c, 4))


@promise
def what_cannot_be_added_is_refused_and_changes_nothing():
    with open_stored("format-2") as c:
        before = c.status()["shards"]["count"]
        refused = c.skua("admin", "add-shards", 1, check=False)
        assert refused.returncode == 1 and b"level 8" in refused.stderr, refused
        for words in ((), ("0",), ("-1",), ("many",), ("4096",), ("1", "2")):
            assert c.skua("admin", "add-shards", *words, check=False).returncode == 2, words
        assert (c.status()["shards"]["count"], c.status()["shards"]["adding"]) == (before, 0)


main()
