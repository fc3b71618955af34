#!/usr/bin/env python3
"""A running cluster of three replicas is upgraded from the previous release to this tree, server by server, and back, while clients of
both releases work: 12 by `skua`, and one through a mount of each. What they write is read back by the other release.
In the end the cluster is made secure.

    make test-long SUITES=upgrade               SEED=n for another order; the previous release is built once (releases.py)
"""
import os, random, signal, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster", ".")]
from checked import Worker, under_load
from harness import BUILD, Cluster, Skip, main, promise, require_mount, wait_for
from keyed import demands_tls, read, refusal, with_key
from releases import FIRST, PREVIOUS, SECOND, programs

SEED = int(os.environ.get("SEED", "1"))
DISKS = 8
DATA = bytes(range(256)) * 4000
METADATA = [f"{kind}-{i}" for kind in ("registry", "cdc", "shard") for i in range(3)]
SERVERS = METADATA + [f"blocks-{i}" for i in range(DISKS)]
BY_SKUA = 12
PAUSE = 0.5         # seconds between two operations of a client, so that the servers have most of the processors
FAILOVER = 5.0      # seconds, as in tests/cluster/failover_test.py
STARVED = 0.3       # of the time: a server that waits so much for a processor loses its leadership to nobody's fault


class ByMount(Worker):
    """Works through a mount; the other release reads back with `skua`."""

    def __init__(self, mount, *args, **kw):
        super().__init__(*args, **kw)
        self.mount = mount

    def attempt(self, command, path, to=None, input=None):
        try:
            if command == "put":
                with open(self.mount + path, "wb") as f:
                    f.write(input)
            elif command == "rm":
                os.remove(self.mount + path)
            else:
                os.rename(self.mount + path, self.mount + to)
            return True
        except OSError:
            return False


class Starvation:
    """How much of the time a metadata server was ready and had no processor, because others on this machine had them all."""

    def __init__(self, c):
        self.c, self.last, self.most = c, {}, 0.0

    def look(self):
        now = time.monotonic()
        for name in METADATA:
            try:
                pid = self.c.pid(name)
                with open(f"/proc/{pid}/schedstat", encoding="ascii") as f:
                    waited = int(f.read().split()[1]) / 1e9
            except (OSError, ValueError, IndexError):
                continue    # it is being started again
            before = self.last.get(name)
            if before and before[0] == pid and now - before[1] < 5:
                continue
            if before and before[0] == pid:
                self.most = max(self.most, (waited - before[2]) / (now - before[1]))
            self.last[name] = (pid, now, waited)


def mounted(c, name):
    require_mount()
    point = os.path.join(c.scratch, name)
    os.mkdir(point)
    c.skua("mount", point)
    return point


class Rolling:
    """The cluster, what each of its servers runs, and the clients of both releases."""

    def __init__(self, c, old, new):
        self.c, self.rng = c, random.Random(SEED)
        self.names = {old: "previous release", new: "this tree"}
        self.runs = dict.fromkeys(SERVERS, old)
        self.mounts = {build: mounted(c.by(build), f"mnt{n}") for n, build in enumerate(self.names)}
        self.known = [{} for _ in range(BY_SKUA + len(self.mounts))]
        self.workers, self.starvation = [], Starvation(c)

    def load(self):
        """They go on with the files that they had."""
        self.workers = []
        for n, known in enumerate(self.known):
            build, other = list(self.names)[::1 if n % 2 == 0 else -1]
            mount = [] if n < BY_SKUA else [self.mounts[build]]
            self.workers.append((ByMount if mount else Worker)(*mount, self.c.by(build), n, known, reader=self.c.by(other)))
            self.workers[-1].pause = PAUSE
        return under_load(self.c, SEED, workers=self.workers)

    def healthy(self):
        """By the word of both releases."""
        self.starvation.look()
        for build, name in self.names.items():
            try:
                wait_for(lambda: self.c.by(build).status()["healthy"], 120, "a healthy cluster, by " + name)
            except AssertionError:
                self.starvation.look()
                if self.starvation.most > STARVED:
                    raise Skip(f"a server waited {100 * self.starvation.most:.0f} % of the time for a processor: run it on an idle machine")
                raise

    def restart(self, name, build, kill=False):
        pid = self.c.pid(name)
        os.kill(pid, signal.SIGKILL if kill else signal.SIGTERM)
        wait_for(lambda: not os.path.exists(f"/proc/{pid}"), 30, f"the end of {name}")
        self.c.by(build).start(name)
        self.runs[name] = build
        runs = os.readlink(f"/proc/{self.c.pid(name)}/exe")
        assert os.path.dirname(runs) == os.path.realpath(build), f"{name} runs {runs}"

    def all_to(self, build):
        """Server by server; every third time another one, of either release, is killed and started again in between."""
        longest = 0.0
        for n, name in enumerate(SERVERS):
            started = time.monotonic()
            self.restart(name, build)
            self.healthy()
            longest = max(longest, time.monotonic() - started)
            if n % 3 == 2:
                victim = self.rng.choice(SERVERS)
                self.restart(victim, self.runs[victim], kill=True)
                self.healthy()
        print(f"all servers run {self.names[build]}; one took at most {longest:.1f} s", flush=True)

    def no_long_pause(self, what):
        """No operation took longer than a failover may, unless the machine had no time for the servers."""
        for kind in (Worker, ByMount):
            for build, name in self.names.items():
                longest = max(w.longest for w in self.workers if type(w) is kind and w.c.build == build)
                print(f"{what}: longest operation by {'skua' if kind is Worker else 'a mount'} of {name}: {longest:.2f} s", flush=True)
        longest = max(w.longest for w in self.workers)
        self.starvation.look()
        starved, self.starvation = self.starvation.most, Starvation(self.c)
        if longest > FAILOVER and starved > STARVED:
            print(f"{what}: a server waited {100 * starved:.0f} % of the time for a processor, so this says nothing of pauses", flush=True)
        else:
            assert longest <= FAILOVER, f"{what}: a client waited for {longest:.1f} s; a failover takes {FAILOVER} s at most"


def raise_level(c):
    wait_for(lambda: c.skua("admin", "upgrade", "--finish", check=False).returncode == 0, 60, "the new level")
    c.wait_for_level()


def secure(r, old, new, old_has_tls):
    """Clients of the earlier release work beside volumes and named keys. If they lack TLS, a secure cluster refuses them."""
    c = r.c.by(new)
    with r.load():
        c.skua("volume", "create", "/lab")
        lab = with_key(c, "lab-1", "--volume", "/lab")
        c.by(old).skua("mkdir", "/lab/d")
        c.by(old).skua("put", "/lab/d/f", input=DATA)
        assert lab.skua("cat", "/d/f").stdout == DATA
        lab.skua("put", "/g", input=DATA)
        assert read(f"{r.mounts[old]}/lab/g") == DATA
    c.by(old).skua("umount", r.mounts[old])
    workers = [ByMount(r.mounts[new], c, n, known) if n >= BY_SKUA else Worker(c, n, known) for n, known in enumerate(r.known)]
    for worker in workers:
        worker.pause = PAUSE
    with under_load(c, SEED, workers=workers):
        c.skua("admin", "secure")
        r.restart("shard-0", new, kill=True)
    now = c.status()
    assert now["secure"] and all(demands_tls(server["address"]) for server in now["servers"] if server["role"] != "mount")
    assert lab.skua("cat", "/g").stdout == DATA
    if old_has_tls:
        assert c.by(old).skua("cat", "/lab/g").stdout == DATA
    else:
        refusal(c.by(old), "ls", "/")


def upgrade_and_back(release):
    old, new = programs(release), BUILD
    with Cluster(disks=DISKS, shards=2, replicas=3, build=old) as c:
        if release != FIRST:
            raise_level(c)
        r = Rolling(c, old, new)
        with r.load():
            for name in ("shard-0", "cdc-0", "shard-1", "registry-0", "shard-2"):   # what a failover is here and now
                r.restart(name, old, kill=True)
                r.healthy()
        r.no_long_pause("failovers")
        for build in (new, old, new):
            with r.load():
                r.all_to(build)
            r.no_long_pause("upgrade" if build == new else "downgrade")
        with r.load():
            raise_level(c.by(new))
            for name in ("shard-0", "shard-1", "registry-0"):
                r.restart(name, new, kill=True)
                r.healthy()
        r.no_long_pause("raising the level")
        secure(r, old, new, old_has_tls=release not in (FIRST, SECOND))


@promise
def the_previous_release_is_upgraded_server_by_server_and_back_while_clients_of_both_work():
    upgrade_and_back(PREVIOUS)


@promise
def the_second_release_is_upgraded_in_the_same_way():
    upgrade_and_back(SECOND)


@promise
def the_first_release_is_upgraded_in_the_same_way():
    upgrade_and_back(FIRST)


if __name__ == "__main__":
    main()
