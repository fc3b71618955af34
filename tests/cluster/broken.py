"""For tests of mounts: a cluster of which too many disks are away."""
import os, random, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, random_bytes, require_mount

MIB = 1 << 20
BYTES = random_bytes(random.Random(1), 16 * MIB)
AWAY = (1, 3, 4, 6, 7)  # of 8, with 4 + 2: nothing can be read or written


class Broken:
    """A cluster with three mounted files that too many disks are missing for."""

    def __init__(self, *options):
        require_mount()
        self.c = Cluster(disks=8, shards=2, options=("--set", "dead_after=1h"))
        try:
            self.m = self.c.mount(*options)
            for i in range(3):
                self.c.skua("put", f"/f{i}", input=BYTES)
            self.take_away()
        except BaseException:
            self.c.close(keep=True)
            raise

    def take_away(self):
        for i in AWAY:
            self.c.kill(f"blocks-{i}")

    def bring_back(self):
        for i in AWAY:
            self.c.start(f"blocks-{i}")

    def waiting(self):
        return self.c.status()["mounts"][0]["waiting"]

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            self.bring_back()  # what still waits would hold up the end
        finally:
            self.c.close(keep=kind is not None)
