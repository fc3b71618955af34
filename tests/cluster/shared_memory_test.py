#!/usr/bin/env python3
"""Block servers on the same machine: large reads go through shared memory if they can, and writes through sockets."""
import os, random, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import OWN_PROC, Cluster, Skip, driver, main, promise, random_bytes, run

DATA = random_bytes(random.Random(1), 100 << 20)


def shared_kib(pid):
    """How much of the servers' shared memory the process has touched."""
    with open(f"/proc/{pid}/smaps", encoding="utf-8") as f:
        return sum(int(mapping.split("Rss:")[1].split()[0]) for mapping in f.read().split("skua-payloads-")[1:])


@promise
def a_mount_reads_from_shared_memory_and_goes_on_when_its_servers_die():
    with Cluster(disks=6, shards=1) as c:
        c.skua("put", "/file", input=DATA)
        with open(f"{c.mount()}/file", "rb") as f:
            first = f.read(60 << 20)
            assert shared_kib(driver(c.mounted)) >= 4096
            c.kill("blocks-0")
            c.kill("blocks-1")
            assert first + f.read() == DATA


@promise
def a_mount_writes_through_sockets_and_goes_on_when_a_server_restarts():
    with Cluster(disks=8, shards=1) as c:
        with open(f"{c.mount()}/file", "wb") as f:
            f.write(DATA)
            c.kill("blocks-0")
            f.write(DATA)
            c.start("blocks-0")
            f.write(DATA)
        assert c.skua("cat", "/file").stdout == DATA * 3


@promise
def a_limit_on_file_sizes_does_not_stop_a_client_from_writing():
    with Cluster(disks=6, shards=1) as c:
        run("sh", "-c", 'ulimit -f 1024 && exec "$0" put /file', c.binary(), input=DATA, env=c.env)
        assert c.skua("cat", "/file").stdout == DATA


@promise
def a_client_that_cannot_see_the_servers_processes_uses_sockets():
    if run(*OWN_PROC, "true", check=False).returncode != 0:
        raise Skip("a namespace for processes needs root")
    with Cluster(disks=6, shards=1) as c:
        run(*OWN_PROC, c.binary(), "put", "/file", input=DATA, env=c.env)
        assert run(*OWN_PROC, c.binary(), "cat", "/file", env=c.env).stdout == DATA


main()
