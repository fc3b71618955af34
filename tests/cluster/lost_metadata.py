"""The loss of all metadata servers of a local cluster, for tests of restores."""
import os, shutil

METADATA = ("registry", "cdc", "shard")


def metadata_servers(c):
    return [f"{kind}-{i}" for kind in METADATA for i in range(c.replicas)]


def lose_all_metadata(c):
    c.cluster("down")
    for name in metadata_servers(c):
        shutil.rmtree(os.path.join(c.dir, name))
