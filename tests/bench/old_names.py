"""Names in directories that the mount has not made itself, beside the pass-through, for bench.py: the part `names`."""
import contextlib, os, statistics, sys
from collections.abc import Iterator

from harness import Cluster, run
from small_files import Record, bounded, passed_through, rate, seconds

# Processes instead of threads, because Python's threads take turns.
CREATE = """
import os, sys, time
began = time.monotonic()
for worker in range(8):
    if os.fork() == 0:
        for n in range(int(sys.argv[2])):
            os.close(os.open(f"{sys.argv[1]}/{worker}-{n}", os.O_CREAT | os.O_WRONLY))
        os._exit(0)
assert all(os.wait()[1] == 0 for _ in range(8))
print(time.monotonic() - began)
"""
ROWS = (("mkdir", "mkdir in an existing tree, durable=fsync", 1), ("rename", "rename in an existing tree, durable=fsync", 1),
        ("rename unseen", "the same, of files that were not listed before", 1),
        ("unlink", "unlink in an existing tree, durable=fsync", 0.6), ("readdir", "readdir of {} names after a remount", 6),
        ("create", "8 programs create empty files in one directory", 0.4), ("create later", "the same with durable=fsync", 1))


def prepare(top: str, names: int, count: int) -> None:
    for folder in ("listed", "a", "b", "unseen", "create", "create later"):
        os.makedirs(f"{top}/{folder}")
    for path in (*(f"{top}/listed/name-{n}" for n in range(names)), *(f"{top}/{stem}{n}" for stem in ("a/f", "unseen/g") for n in range(count))):
        os.mknod(path)


def rates(strict: str, relaxed: str, names: int, count: int) -> dict[str, float]:
    """Calls or names a second. The two folders are the same one, with durable=close and durable=fsync."""
    def creates(folder: str) -> float:
        return 8 * (count // 4) / float(run(sys.executable, "-c", CREATE, folder, str(count // 4), timeout=300).stdout)
    os.stat(f"{strict}/listed")
    os.listdir(f"{relaxed}/a")
    return {"readdir": names / seconds(lambda: os.listdir(f"{strict}/listed")),
            "mkdir": rate(lambda n: os.mkdir(f"{relaxed}/a/d{n}"), count),
            "rename": rate(lambda n: os.rename(f"{relaxed}/a/f{n}", f"{relaxed}/b/f{n}"), count),
            "rename unseen": rate(lambda n: os.rename(f"{relaxed}/unseen/g{n}", f"{relaxed}/b/g{n}"), count),
            "unlink": rate(lambda n: os.unlink(f"{relaxed}/b/f{n}"), count),
            "create later": creates(f"{relaxed}/create later"), "create": creates(f"{strict}/create")}


@contextlib.contextmanager
def mounted(c: Cluster, option: str) -> Iterator[str]:
    point = c.another_mount(option)
    yield point
    c.skua("umount", point)


def bench(record: Record, quick: bool) -> None:
    rounds, names, count = (1, 500, 200) if quick else (3, 5000, 2000)
    ours, theirs = [], []
    with Cluster(disks=8, shards=8, replicas=3) as c:
        c.wait_for_level()
        with mounted(c, "durable=fsync") as point:
            for n in range(rounds):
                prepare(f"{point}/{n}", names, count)
        for n in range(rounds):     # the pass-through comes first, so the shards have forgotten who made the directories
            prepare(f"{c.scratch}/below", names, count)
            with passed_through(c.scratch) as point:
                theirs.append(rates(point, point, names, count))
            with mounted(c, "durable=close") as strict, mounted(c, "durable=fsync") as relaxed:
                ours.append(rates(f"{strict}/{n}", f"{relaxed}/{n}", names, count))
    for key, title, bound in ROWS:
        mine, other = (statistics.median(one[key] for one in found) for found in (ours, theirs))
        bounded(record, f"{title.format(names)} / pass-through", mine / other, "x", f">= {bound}", f"{mine:.0f}/s, pass-through {other:.0f}/s")
