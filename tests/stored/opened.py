"""Clusters that earlier releases have stored, opened by this one. Their processes were killed."""
import functools, glob, os, socket

from harness import ROOT, Cluster, run, wait_for

STORED = os.path.join(ROOT, "tests/stored")


@functools.cache
def claim_ports(registry):
    """Stored clusters that descend from each other have the same ports, so one process at a time uses them, until it ends."""
    claim = socket.socket(socket.AF_UNIX)
    wait_for(lambda: bound(claim, "\0skua-stored " + registry), 450, "the ports of the stored cluster")
    return claim


def bound(sock, name):
    try:
        sock.bind(name)
        return True
    except OSError:
        return False


def unpack_stored(name):
    """The cluster in a folder of its own, as after a move from where it was stored. It does not run yet."""
    c = Cluster(disks=6, shards=2, replicas=3, up=False)
    run("tar", "-S", "-I", "zstd", "-xf", f"{STORED}/{name}/store.tar.zst", "-C", c.scratch)
    os.rename(f"{c.scratch}/c", c.dir)
    with open(f"{c.dir}/skua.conf", encoding="utf-8") as f:
        claim_ports(next(line for line in f if line.startswith("registry")).strip())
    for path in glob.glob(f"{c.dir}/run/*.cmd"):
        with open(path, encoding="utf-8") as f:
            command = f.read()
        with open(path, "w", encoding="utf-8") as f:
            f.write(command.replace("/srv/skua/c", c.dir))
    return c


def open_stored(name):
    c = unpack_stored(name)
    try:
        c.up()
    except BaseException:
        c.close(keep=True)
        raise
    return c
