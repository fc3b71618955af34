#!/usr/bin/env python3
"""A running cluster becomes secure, and its key is rotated, while clients work."""
import os
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import Editor, Worker, under_load
from groups import settled
from harness import Cluster, main, promise, slow, wait_for
from keyed import client_of, demands_tls, keys_of, read, refusal, rotate, with_key

LARGE = os.urandom(3_000_000)


def workers_of(client):
    """The editors' mount waits for servers, so none of their calls may fail."""
    point = client.another_mount()
    workers = [Worker(client, n) for n in range(3)] + [Editor(client, n, point) for n in range(3, 6)]
    client.skua("mkdir", *[worker.dir for worker in workers])
    for worker in workers:
        worker.known["none"] = {None}       # This tells under_load that the directories exist.
        worker.pause = 0.1
    return workers


def progress(workers):
    before = [worker.done for worker in workers]
    wait_for(lambda: all(worker.done >= done + 2 for worker, done in zip(workers, before)), 60, "work of all clients")


@promise
@slow
def a_running_cluster_becomes_secure_and_refuses_unnamed_keys_for_good():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        c.skua("volume", "create", "/lab")
        assert "skua admin secure" in c.status_text()
        copied = f"{c.scratch}/copied"
        os.mkdir(copied)
        for name in ("skua.conf", "local.key"):
            shutil.copy(f"{c.dir}/{name}", copied)
        old = client_of(c, f"{copied}/skua.conf")
        old.skua("put", "/lab/f", input=LARGE)
        own_mount = c.another_mount()
        with under_load(c, workers=workers_of(with_key(c, "lab-1", "--volume", "/lab", "--clear"))):
            assert b"'local' at 127.0.0.1" in c.skua("admin", "secure", "--dry-run").stdout
            assert not c.status()["secure"]
            c.skua("admin", "secure")
        assert read(f"{own_mount}/lab/f") == LARGE
        for _ in ("running", "restarted"):
            now = c.status()
            assert now["secure"] and "skua admin secure" not in c.status_text()
            assert all(demands_tls(server["address"]) for server in now["servers"] if server["role"] != "mount")
            assert "named key" in refusal(old, "cat", "/lab/f")
            c.cluster("down")
            c.up()


@promise
@slow
def the_cluster_key_is_rotated_while_clients_work():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        c.skua("volume", "create", "/lab")
        c.skua("admin", "secure")
        lab, idle = with_key(c, "lab-1", "--volume", "/lab"), with_key(c, "idle")
        leaked = f"{c.scratch}/leaked"
        os.mkdir(leaked)
        for name in ("skua.conf", "cluster.key", "local.key"):
            shutil.copy(f"{c.dir}/{name}", leaked)
        point = lab.another_mount()
        lab.skua("put", "/before", input=LARGE)
        with (under_load(c, workers=workers_of(lab)) as workers, open(f"{point}/before", "rb", buffering=0) as opened,
              open(f"{point}/long", "wb", buffering=0) as long):
            long.write(10 * LARGE)
            assert "cluster-key new" in refusal(c, "admin", "cluster-key", "use")
            for step in ("new", "use"):
                c.skua("admin", "cluster-key", step)
                progress(workers)
            assert keys_of(c)["lab-1"]["state"] == "outdated"
            rotate(c, lab, "lab-1")
            c.skua("admin", "key", "rotate", "client", "-o", f"{c.dir}/local.key")
            assert "would stop working: idle" in refusal(c, "admin", "cluster-key", "retire")
            c.skua("admin", "cluster-key", "retire", "--force")
            assert opened.read() == LARGE
            long.write(LARGE)
        assert lab.skua("cat", "/long").stdout == 11 * LARGE
        for _ in ("running", "restarted"):
            refusal(idle, "ls", "/")
            for command in (("ls", "/"), ("admin", "key", "list")):
                refusal(client_of(c, f"{leaked}/skua.conf"), *command)
            assert lab.skua("cat", "/before").stdout == LARGE
            c.cluster("down")
            c.up()


main()
