#!/usr/bin/env python3
"""What `skua status` says while the first servers of a new cluster start."""
import glob, os, shutil, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, wait_for


@promise
def a_cluster_is_not_healthy_before_all_its_metadata_groups_exist():
    with Cluster(disks=1, shards=2) as c:
        # Only its configuration stays, and it knows nothing of a coordinator.
        c.cluster("down")
        with open(f"{c.dir}/run/cdc-0.cmd", encoding="utf-8") as f:
            coordinator = f.read()
        for name in ("registry-0", "cdc-0", "shard-0", "blocks-0"):
            shutil.rmtree(f"{c.dir}/{name}")
        for path in glob.glob(f"{c.dir}/run/cdc-0.*") + glob.glob(f"{c.dir}/run/blocks-0.*"):
            os.unlink(path)
        c.start("registry-0")
        c.start("shard-0")
        c.cluster("add-disk", "--capacity", "1G")
        wait_for(lambda: sum(g["formatted"] and g["kind"] == "shard" for g in c.status()["groups"]) == 2, 30, "the shards")
        said = c.status_text()
        assert said.startswith("NOT HEALTHY") and "waiting for 1 metadata group;" in said, said
        with open(f"{c.dir}/run/cdc-0.cmd", "w", encoding="utf-8") as f:
            f.write(coordinator)
        c.start("cdc-0")
        wait_for(lambda: c.status()["healthy"], 30, "a healthy cluster")


main()
