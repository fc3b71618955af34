#!/usr/bin/env python3
"""`tls = yes` in a key file: a running cluster changes to encrypted connections."""
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import under_load
from groups import HOSTS, settled
from harness import Cluster, main, promise, slow
from keyed import demands_tls

DATA = bytes(range(256)) * 40_000
DISKS = 6


def add_line(c, name, line="tls = yes"):
    with open(f"{c.dir}/{name}", "a", encoding="utf-8") as f:
        f.write(line + "\n")


@promise
@slow
def servers_begin_to_encrypt_one_after_the_other_while_clients_work():
    with Cluster(disks=DISKS, shards=2, replicas=3) as c:
        settled(c)
        point = c.another_mount()
        c.skua("put", "/before", input=DATA)
        assert not any(demands_tls(s["address"]) for s in c.status()["servers"])
        add_line(c, "cluster.key")
        with under_load(c):
            for name in (*HOSTS, *(f"blocks-{n}" for n in range(DISKS))):
                c.kill(name)
                c.start(name)
                settled(c)
                assert "accepts only encrypted connections" in c.log(name)
        assert all(demands_tls(s["address"]) for s in c.status()["servers"])
        with open(f"{point}/before", "rb") as old, open(f"{point}/after", "wb") as new:
            new.write(old.read())
        assert c.skua("cat", "/after").stdout == DATA
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def a_client_may_demand_it_alone_and_a_wrong_value_is_refused():
    with Cluster(disks=DISKS, shards=2) as c:
        add_line(c, "local.key")
        c.skua("put", "/f", input=DATA)
        assert c.skua("cat", "/f").stdout == DATA
        add_line(c, "local.key", "tsl = yes")
        assert b"local.key: line 7 is unknown" in c.skua("ls", "/").stderr
        add_line(c, "local.key", "tls = perhaps")
        refused = c.skua("cat", "/f", check=False)
        assert refused.returncode != 0 and b"local.key: `tls` must be yes or no" in refused.stderr, refused
        add_line(c, "local.key")


main()
