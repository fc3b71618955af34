"""Clusters that earlier releases have stored, opened by this one. Their processes were killed."""
import glob, os

from harness import ROOT, Cluster, run

STORED = os.path.join(ROOT, "tests/stored")


def unpack_stored(name):
    """The cluster in a folder of its own, as after a move from where it was stored. It does not run yet."""
    c = Cluster(disks=6, shards=2, replicas=3, up=False)
    run("tar", "-S", "-I", "zstd", "-xf", f"{STORED}/{name}/store.tar.zst", "-C", c.scratch)
    os.rename(f"{c.scratch}/c", c.dir)
    for path in glob.glob(f"{c.dir}/run/*.cmd"):
        with open(path, encoding="utf-8") as f:
            command = f.read()
        with open(path, "w", encoding="utf-8") as f:
            f.write(command.replace("/srv/skua/c", c.dir))
    return c


def open_stored(name):
    c = unpack_stored(name)
    c.up()
    return c
