"""How eight streams spread over the threads of a mount and of a block server, for bench.py: the part `loops`.

Everything goes through sockets. The figures are processor seconds for each GiB of files, so they also hold on a small machine.
"""
import collections, contextlib, glob, os, statistics, subprocess
from collections.abc import Iterator

from harness import OWN_PROC, Cluster, wait_for
from own_server import BlockServer, new_disk
from small_files import Record, bounded

STREAMS = 8


def thread_seconds(pid: int) -> collections.Counter:
    used: collections.Counter = collections.Counter()
    for task in glob.glob(f"/proc/{pid}/task/*"):
        with contextlib.suppress(OSError), open(f"{task}/schedstat") as times, open(f"{task}/comm") as name:
            used[name.read().strip(), task] = int(times.read().split()[0]) / 1e9
    return used


def transfer(pid: int, folder: str, way: str, mib: int) -> collections.Counter:
    """Seconds for each GiB, by thread of this process."""
    words = (("if=/dev/zero", "of={}", "conv=fsync", f"count={mib}") if way == "writing" else ("if={}", "of=/dev/null", "iflag=direct"))
    before = thread_seconds(pid)
    copies = [subprocess.Popen(["dd", "bs=1M", "status=none", *(w.format(f"{folder}/{n}") for w in words)]) for n in range(STREAMS)]
    assert not any([copy.wait() for copy in copies])
    return collections.Counter({thread: s * 1024 / (STREAMS * mib) for thread, s in (thread_seconds(pid) - before).items()})


@contextlib.contextmanager
def mount_without_shared_memory(c: Cluster, loops: int) -> Iterator[tuple[str, int]]:
    """A path into the mount, and its driver. The mount is in a namespace of its own."""
    point = f"{c.scratch}/apart"
    os.makedirs(point, exist_ok=True)
    outer = subprocess.Popen([*OWN_PROC, "--kill-child", c.binary("skua-fuse"), "-f", "-o", f"loops={loops}", point], env=c.env, stderr=subprocess.DEVNULL)

    def driver() -> int:
        with open(f"/proc/{outer.pid}/task/{outer.pid}/children") as f:
            return int(f.read() or 0)
    try:
        wait_for(lambda: mounted_for(driver(), point), 30, "the mount")
        yield f"/proc/{driver()}/root{point}", driver()
    finally:
        outer.kill()
        outer.wait()


def mounted_for(pid: int, point: str) -> bool:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/mountinfo") as f:
        return f" {point} " in f.read()
    return False


@contextlib.contextmanager
def measured(what: str, loops: int, mib: int) -> Iterator[tuple[str, int]]:
    """A folder on a mount, and the process to watch. A cluster with one server stores each byte once."""
    with Cluster(disks=8 if what == "a mount" else 1, shards=2, up=False) as c, contextlib.ExitStack() as stack:
        c.env |= {"SKUA_BLOCK_CACHE": "0" if what == "a mount" else "256M", "SKUA_LOOPS": "1"}
        c.up()
        c.wait_for_level()
        watched = 0
        if what != "a mount":
            c.kill("blocks-0")
            c.env["SKUA_LOOPS"] = str(loops)
            disks = [f"{c.dir}/blocks-0/disk0", *(new_disk(c, f"{c.scratch}/disk{n}", f"{STREAMS * mib * 4}M") for n in range(7))]
            watched = stack.enter_context(BlockServer(c, disks)).process.pid
            wait_for(lambda: sum(d["up"] for d in c.status()["disks"]) == 8, 60, "all disks")
        folder, driver = stack.enter_context(mount_without_shared_memory(c, 1 if watched else loops))
        yield folder, watched or driver


def bench(record: Record, quick: bool) -> None:
    rounds, mib = (1, 32) if quick else (3, 96)
    for what in ("a mount", "a block server with 8 disks"):
        found = collections.defaultdict(list)
        with measured(what, 1, mib) as one, measured(what, 8, mib) as eight:
            for n in range(rounds + 1):
                for loops, (folder, pid) in ((1, one), (8, eight)):
                    os.mkdir(f"{folder}/{n}")
                    for way in ("writing", "reading"):
                        found[way, loops].append(transfer(pid, f"{folder}/{n}", way, mib))
        for way in ("writing", "reading"):
            single, several = found[way, 1][1:], found[way, 8][1:]      # the first round touches the buffers
            busiest = [statistics.median(max(used.values()) for used in runs) for runs in (single, several)]
            total = [statistics.median(used.total() for used in runs) for runs in (single, several)]
            bounded(record, f"8 loops, 8 streams {way}: the busiest thread of {what}", busiest[1], "s/GiB", "<= 0.1",
                    f"thread `{several[-1].most_common(1)[0][0][0]}`; with one loop {busiest[0]:.2f}")
            bounded(record, f"8 loops, 8 streams {way}: all threads of {what} / one loop", total[1] / total[0], "x", "<= 1.25",
                    f"{total[1]:.2f} s/GiB, with one loop {total[0]:.2f}")
