"""For tests in which disks fail one after the other under load (chaos_test.py, chaos_machines_long.py): the order and the pace of the
faults, damaged blocks, and when all is whole again.

A subclass of Chaos has a method for each of its KINDS of faults, which takes the name of a disk.
"""
import collections, contextlib, errno, glob, os, time

from checked import paused
from harness import wait_for

PACE = 10           # seconds from one fault to the next
LIMIT = 180         # for all that is waited for: a loaded machine is slow
CELL, PAGE = 256 << 10, 4096


class Chaos:
    KINDS = ("corrupt",)
    NO_REPAIR = ()      # kinds after which no failure domain is left to take the blocks

    def __init__(self, cluster, rng):
        self.c, self.rng = cluster, rng
        self.lost = set()       # numbers of disks that were wiped
        self.files = {}         # those that were damaged
        self.counts = collections.Counter()

    def disk(self, name):
        """Its folder, as this process sees it."""
        raise NotImplementedError

    def victims(self):
        """Two disks in different failure domains, which may fail together."""
        raise NotImplementedError

    def log(self, kind):
        """What all servers of a kind have logged."""
        raise NotImplementedError

    def heal(self):
        """Ends all faults that end. What was wiped stays lost."""
        raise NotImplementedError

    def number(self, name):
        """Of the disk that the stopped or running server has."""
        return int(format_of(self.disk(name))["service"])

    def strike(self, kind, name):
        print(f"{time.strftime('%H:%M:%S')} {kind} {name}, disk {self.number(name)}", flush=True)
        getattr(self, kind)(name)
        self.counts[kind] += 1

    def corrupt(self, name):
        """A reader finds the damage. Which disks have the bytes themselves, and not parity, is chance."""
        for i in range(100):
            path, data = f"/damaged-{len(self.files)}", self.rng.randbytes(3_000_000)
            since = time.time() - 0.05      # times of files lag by a clock tick
            self.c.skua("put", path, input=data)
            self.files[path] = data
            if damage(self.disk(name), tuple(data[at:at + 64] for at in range(0, 4 * CELL, CELL)), since):
                break
        why = f'why="it is bad on disk {self.number(name)}"'
        before = self.last_repair(why)

        def noticed():
            assert self.c.skua("cat", path).stdout == data, path
            return self.last_repair(why) > before

        wait_for(noticed, LIMIT, "the repair of a damaged block")

    def last_repair(self, why=""):
        """Its time, as text. Logs are rotated, so their lines cannot be counted."""
        return max((line.split()[0] for line in self.log("shard").splitlines() if " repair " in line and why in line), default="")

    def whole(self):
        """No span misses a block, and no lost disk is referred to."""
        s = self.c.status()
        here = {d["id"]: d for d in s["disks"]}
        for lost in self.lost & set(here):
            # After some within an hour the registry waits for an administrator.
            if here[lost]["state"] != "dead" and f"too many failure domains are dead already; the network may be the reason disk={lost}\n" in self.log("registry"):
                self.c.skua("admin", "confirm-dead", "--disk", lost)
        space, repair = s.get("space"), s["repair"]
        return s["healthy"] and not self.lost & set(here) and space["endangered_complete"] and space["endangered_spans"] == 0 and \
            repair and repair["complete"] and not any(repair[what] for what in ("spans", "waiting_for_domains", "unreadable_spans"))

    def until_whole(self):
        started = time.monotonic()
        try:
            wait_for(self.whole, LIMIT, "full redundancy")
        except AssertionError:
            print(self.c.status_text(), flush=True)
            raise
        return time.monotonic() - started

    def play(self, workers, seconds):
        """A fault begins when all spans are whole, and every third time two disks fail: no span loses more blocks than it has parity."""
        kinds, turn, end = [], 0, time.monotonic() + seconds
        while time.monotonic() < end or len(self.counts) < len(self.KINDS):
            next_at = time.monotonic() + PACE
            kinds = kinds if len(kinds) >= 2 else kinds + self.rng.sample(self.KINDS, len(self.KINDS))
            names = self.victims()
            if turn % 3 == 2:       # what is written meanwhile might have one block less already
                with paused(workers):
                    self.until_whole()
                    before = self.last_repair()
                    first = kinds.pop()
                    self.strike(first, names[0])
                    if self.rng.random() < 0.5 and first not in self.NO_REPAIR:
                        wait_for(lambda: self.last_repair() > before or self.whole(), LIMIT, "a repair")
                    self.strike(kinds.pop(), names[1])
            else:
                self.strike(kinds.pop(), names[0])
            time.sleep(max(0, next_at - time.monotonic()))      # the faults' own pace
            self.heal()
            print(f"  whole after {self.until_whole():.1f} s", flush=True)
            turn += 1
        print(" ".join(f"{kind}={n}" for kind, n in sorted(self.counts.items())), flush=True)

    def check(self):
        """All spans are complete, and what was damaged can be read."""
        self.until_whole()
        assert self.c.skua("find", "--endangered").stdout == b""
        for path, data in self.files.items():
            assert self.c.skua("cat", path).stdout == data, path


def format_of(disk=None, text=None):
    if text is None:
        with open(disk + "/FORMAT") as f:
            text = f.read()
    return dict(line.split(" = ") for line in text.splitlines())


def damage(disk, cells, since):
    """Spoils one of the cells, by their first bytes, if the disk has got one since that time."""
    for path in glob.glob(disk + "/segments/*"):
        with contextlib.suppress(FileNotFoundError), open(path, "r+b", 0) as f:     # an empty segment is removed
            if os.fstat(f.fileno()).st_mtime < since:
                continue
            for start, data in pieces_of(f.fileno()):
                for at in range(0, len(data), PAGE):
                    if data.startswith(cells, at):
                        os.pwrite(f.fileno(), b"damage", start + at + 9)
                        return True
    return False


def pieces_of(fd):
    """The offsets and bytes of a file, without its long holes."""
    at = 0
    while True:
        try:
            at = os.lseek(fd, at, os.SEEK_DATA)
        except OSError as e:
            if e.errno == errno.ENXIO:
                return
            raise
        yield at, os.pread(fd, 4 << 20, at)
        at += 4 << 20
