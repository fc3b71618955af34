#!/usr/bin/env python3
"""Disks of a cluster on one machine come and go: `skua cluster add-disk`, and `skua admin remove`."""
import os, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, run, wait_for

OPTIONS = ("--set", "capacity=1G")


def servers(c):
    return {d["server"] for d in c.status()["disks"] if d["up"]}


def healthy(c, disks):
    return wait_for(lambda: (lambda s: s["healthy"] and len(s["disks"]) == disks and s)(c.status()), 30, f"a healthy cluster with {disks} disks")


@promise
def a_disk_is_added_while_the_cluster_runs_and_stays():
    with Cluster(disks=5, shards=1, options=OPTIONS) as c:
        own = f"{c.scratch}/own disk"
        os.mkdir(own)
        said = c.cluster("add-disk").stdout.decode()
        assert "disk 6 of blocks-5 was added" in said, said
        said = c.cluster("add-disk", own, "--capacity", "2G").stdout.decode()
        assert f"disk 7 of blocks-6 was added, in {own}" in said, said
        disks = healthy(c, 7)["disks"]
        assert [d["capacity"] >> 30 for d in disks] == [1] * 6 + [2], disks
        c.skua("put", "/f", input=b"x" * 3_000_000)     # 4+2: on six of them
        c.cluster("down")
        assert b"7 disks" in c.up().stdout
        healthy(c, 7)
        assert servers(c) == {f"blocks-{i}" for i in range(7)}
        assert c.skua("cat", "/f").stdout == b"x" * 3_000_000


@promise
def what_is_no_empty_folder_is_not_added():
    with Cluster(disks=3, shards=1, options=OPTIONS) as c:
        full = f"{c.scratch}/full"
        os.mkdir(full)
        open(f"{full}/photo", "w").close()
        for path, why in ((f"{c.scratch}/none", b"is not a directory"), (full, b"not empty"), (f"{c.dir}/blocks-1/disk0", b"the disk of blocks-1 already")):
            refused = c.cluster("add-disk", path, check=False)
            assert refused.returncode == 1 and why in refused.stderr, refused
        for capacity in ("lots", "-1", "1M", "999999T"):
            assert c.cluster("add-disk", f"--capacity={capacity}", check=False).returncode != 0
        c.cluster("down")
        refused = c.cluster("add-disk", check=False)
        assert b"`skua cluster up` starts it" in refused.stderr, refused
        assert b"3 disks" in c.up().stdout
        healthy(c, 3)
        assert b"disk 4 of blocks-3" in c.cluster("add-disk").stdout


@promise
def a_removed_disk_does_not_come_back():
    with Cluster(disks=5, shards=1, options=OPTIONS) as c:
        c.skua("put", "/f", input=b"x" * 300_000)
        assert b"admin drain blocks-1" in c.skua("admin", "remove-server", "blocks-1", check=False).stderr
        c.skua("admin", "drain", "blocks-1")
        wait_for(lambda: "is drained" in c.status_text(), 40, "an empty disk")
        said = c.skua("admin", "remove-server", "blocks-1").stdout.decode()
        assert "`skua cluster up` does not start it again" in said, said
        healthy(c, 4)
        assert b"blocks-1" not in c.cluster("status").stdout and c.status_text().startswith("healthy") and c.status_text().count("\n") == 1
        c.kill("blocks-1")      # as scripts do for servers whose disk they removed
        assert b"add-disk" in c.cluster("start", "blocks-1", check=False).stderr
        for _ in range(2):
            assert b"4 disks" in c.up().stdout
            healthy(c, 4)
            c.cluster("down")
        c.up()
        assert b"disk 6 of blocks-5" in c.cluster("add-disk").stdout
        healthy(c, 5)


@promise
def a_server_with_a_dead_disk_is_drained_and_undrained():
    with Cluster(disks=1, shards=1, options=OPTIONS) as c:
        folder = f"{c.dir}/blocks-0/disk0"
        c.kill("blocks-0")
        os.rename(folder, folder + ".dead")
        os.mkdir(folder)
        run(c.binary("skua-blocks"), "format", "--config", f"{c.dir}/skua.conf", "--capacity", "1G", folder)
        c.start("blocks-0")
        wait_for(lambda: f"disks 1, 2 ({folder})" in c.skua("admin", "servers").stdout.decode(), 30, "the new disk with its folder")
        wait_for(lambda: f"used, in {folder}\n" in c.skua("status", "-v", check=False).stdout.decode(), 30, "the folder in the status")
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", 1, check=False).returncode == 0, 30, "a dead disk")
        c.cluster("add-disk")       # the only failure domain cannot be drained
        for command, state in (("drain", "draining"), ("undrain", "up")):
            c.skua("admin", command, "blocks-0")
            assert [d["state"] for d in c.status()["disks"] if d["id"] == 2] == [state]
        c.skua("put", "/f", input=b"x" * 100_000)


main()
