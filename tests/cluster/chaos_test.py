#!/usr/bin/env python3
"""Disks are killed, wiped, filled and corrupted, one every ten seconds, under writers, editors and deleters. Afterwards every
acknowledged byte can be read, no span misses a block, and the disks hold exactly what the shards refer to.

    SEED=n chaos_test.py        another order; a minute, or an hour in `make test-long`; CHAOS_SECONDS=n for others

No span ever loses more blocks than it has parity: a fault begins when all spans are whole, and every third time two disks fail.
"""
import contextlib, os, random, shutil, signal, sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from chaos import LIMIT, Chaos, format_of
from checked import Editor, Worker, under_load
from harness import LONG, Cluster, can_mount, main, promise, run, slow, wait_for

SECONDS = int(os.environ.get("CHAOS_SECONDS") or (3600 if LONG else 60))
SEED = int(os.environ.get("SEED") or 1)
DISKS = 9           # 4+2 fits although one is full and two are away
CAPACITY = "2G" if LONG else "900M"


class LocalChaos(Chaos):
    KINDS = ("kill", "wipe", "fill", "corrupt")

    def __init__(self, cluster, rng):
        super().__init__(cluster, rng)
        self.killed, self.full = [], {}     # servers; FORMAT before, by server

    def disk(self, name):
        return f"{self.c.dir}/{name}/disk0"

    def victims(self):
        return [f"blocks-{i}" for i in self.rng.sample(range(DISKS), 2)]

    def log(self, kind):
        text = ""
        for name in (f"{kind}-0", f"{kind}-0.1"):
            with contextlib.suppress(FileNotFoundError):    # there is no older log yet, or it is being rotated
                text += self.c.log(name)
        return text

    def kill(self, name):
        self.c.kill(name)
        self.killed.append(name)    # until the next fault: long enough to count as dead

    def wipe(self, name):
        self.c.kill(name)
        self.lost.add(self.number(name))
        shutil.rmtree(self.disk(name))
        os.mkdir(self.disk(name))
        run(self.c.binary("skua-blocks"), "format", "--config", f"{self.c.dir}/skua.conf", "--capacity", CAPACITY, self.disk(name))
        self.c.start(name)
        wait_for(lambda: self.number(name) != 0, LIMIT, "a number for the new disk")

    def fill(self, name):
        """The disk has room for nothing more than what it has prepared."""
        self.c.kill(name)
        path = self.disk(name) + "/FORMAT"
        with open(path) as f:
            self.full[name] = f.read()
        self.write_capacity(name, 1)
        self.c.start(name)

    def write_capacity(self, name, capacity):
        """Without the sum, which folders of earlier releases do not have either."""
        values = format_of(self.disk(name)) | {"capacity": capacity}
        values.pop("sum", None)
        with open(self.disk(name) + "/FORMAT", "w") as f:
            f.write("".join(f"{key} = {value}\n" for key, value in values.items()))

    def heal(self):
        """Servers are started, and full disks have room again. What was wiped stays lost."""
        for name in self.killed:
            self.c.start(name)
        for name in self.full:
            self.c.kill(name)
            self.write_capacity(name, format_of(text=self.full[name])["capacity"])
            self.c.start(name)
        self.killed, self.full = [], {}


def compare_disks(c, chaos):
    """Stops the block servers, reads every block, and asks the shards about each."""
    names = [f"blocks-{i}" for i in range(DISKS)]
    for name in names:      # all at once: those that are left would begin to repair
        os.kill(c.pid(name), signal.SIGKILL)
    listed = b""
    for name in names:
        c.cluster("kill", name, check=False)    # waits for its end
        found = run(c.binary("skua-blocks"), "inspect", "--list", "--check", chaos.disk(name), check=False, timeout=LIMIT).stdout
        assert b" wrong=0\n" in found, found[-2000:]
        listed += f"disk {chaos.number(name)}\n".encode() + found
    said = run(c.binary("tests/block_refs"), input=listed, env=c.env).stdout.decode()
    print(said.splitlines()[-1], flush=True)
    assert " missing=0 unknown=0\n" in said and not said.startswith("referenced=0 "), said[-4000:]


@promise
@slow
def nothing_is_lost_while_disks_fail_one_after_the_other():
    print(f"seed={SEED} seconds={SECONDS}", flush=True)
    rng = random.Random(SEED)
    with Cluster(disks=DISKS, shards=2, options=("--set", "dead_after=5s", "--set", f"capacity={CAPACITY}", "--set", "retention=1s", "--set", "dead_domains_per_hour=1000")) as c:
        chaos = LocalChaos(c, rng)
        workers = [Worker(c, n) for n in range(4)]
        if can_mount():
            mount = c.mount()
            workers += [Editor(c, n, mount) for n in range(4, 6)]
        else:
            print("no usable /dev/fuse: nobody edits files in place")
        for w in workers:
            w.pause = 0.2    # replaced data stays for half an hour, and repair must keep up with the faults
        with under_load(c, SEED, workers=workers, limit=LIMIT):
            chaos.play(workers, SECONDS)
        chaos.check()
        c.unmount()
        compare_disks(c, chaos)


main()
