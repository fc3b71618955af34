"""What snapshots and mirrors cost, for bench.py: the part `snapshots`. tests/rig/bench.py has the copy over a long link."""
import concurrent.futures
import json
import os
import random
import statistics
import time
from collections.abc import Callable

from groups import leader, settled
from growth import processor_s
from harness import Cluster, wait_for
from keyed import read, with_key
from small_files import Record, bounded
from snapshotting import mirror_once

PAGE = 4096


def seconds(work: Callable[[], object]) -> float:
    started = time.monotonic()
    work()
    return time.monotonic() - started


def fill(c: Cluster, volume: str, files: int) -> str:
    """Makes the volume with so many empty files, and returns a directory that has 500 of them."""
    c.skua("volume", "create", volume)
    made = with_key(c, volume[1:], "--volume", volume, "--clear").skua(
        "bench", "meta", "--op", "create", "--size", 0, "--in-flight", 256, "--count", files, "--dirs", files // 500, "--keep",
        "--json", timeout=900)
    return f"{volume}{json.loads(made.stdout)['dir']}/d0"


def longest_write_s(path: str, meanwhile: Callable[[], object]) -> float:
    with concurrent.futures.ThreadPoolExecutor(1) as other:
        running, longest = other.submit(meanwhile), 0.0
        while not running.done():
            longest = max(longest, seconds(lambda: os.setxattr(path, "user.n", os.urandom(4))))
        running.result()
    return longest


def by_size(record: Record, many: int, rounds: int) -> None:
    with Cluster(disks=3, shards=8) as c:
        c.wait_for_level()
        folders = {volume: fill(c, volume, files) for volume, files in (("/many", many), ("/few", 1000))}
        point = c.another_mount("noleases")
        took: dict[tuple[str, str], list[float]] = {}
        for volume in folders:
            c.skua("volume", "create", f"{volume}-copy")
            first = mirror_once(c, volume, f"skua:{volume}-copy", timeout=3600)
            print(f"the first copy of {first['files']} empty files took {first['seconds']:.0f} s", flush=True)
            c.skua("snapshot", "create", volume, 0)
        for n in range(1, rounds + 1):
            for volume, folder in folders.items():
                for name in os.listdir(point + folder)[:100]:
                    with open(f"{point}{folder}/{name}", "ab") as f:
                        f.write(b"more")
                steps: dict[str, Callable[[], object]] = {
                    "taking a snapshot": lambda n=n, volume=volume: c.skua("snapshot", "create", volume, n),
                    "`diff` of 100 changes": lambda n=n, volume=volume: c.skua("snapshot", "diff", volume, n - 1, n, "--count"),
                    "a mirror round with 100 changes": lambda volume=volume: mirror_once(c, volume, f"skua:{volume}-copy")}
                for what, step in steps.items():
                    took.setdefault((what, volume), []).append(seconds(step))
        for what, bound in zip(steps, ("<= 1.5", "<= 2", "<= 2"), strict=True):
            large, small = (statistics.median(took[what, volume]) for volume in folders)
            bounded(record, f"{what}, among {many} files / among 1000", large / small, "x", bound, f"{large:.3f} s and {small:.3f} s")
        pauses = [longest_write_s(point + folders["/many"], lambda: c.skua("snapshot", "create", "/many")) for _ in range(rounds)]
        bounded(record, "the longest write while a snapshot is taken", 1000 * statistics.median(pauses), "ms", "<= 100",
                f"the median of {rounds} snapshots; the longest was {1000 * max(pauses):.0f} ms")


def edits_per_s(path: str, count: int) -> float:
    with open(path, "r+b", 0) as f:
        size, started = os.fstat(f.fileno()).st_size, time.monotonic()
        for _ in range(count):
            os.pwrite(f.fileno(), random.randbytes(PAGE), random.randrange(0, size, PAGE))
            os.fdatasync(f.fileno())
        return count / (time.monotonic() - started)


def is_idle(pid: int) -> bool:
    before = processor_s([pid])
    time.sleep(0.5)
    return processor_s([pid]) - before < 0.05


def under_snapshots(record: Record, rounds: int, count: int) -> None:
    """Each round begins with a new snapshot, so that its rows must be saved again."""
    with Cluster(disks=8, shards=8) as c:
        c.wait_for_level()
        point, clients = c.another_mount(), {}
        rates: dict[tuple[str, int], list[float]] = {}
        for snapshots in (0, 1, 256):
            c.skua("volume", "create", f"/under-{snapshots}")
            clients[snapshots] = with_key(c, f"key-{snapshots}", "--volume", f"/under-{snapshots}", "--rights", "policy,purge", "--clear")
            clients[snapshots].skua("put", "/f", input=random.randbytes(64 << 20))
            for n in range(256):
                if n < snapshots:
                    clients[snapshots].skua("snapshot", "create", "/", n)
                edits_per_s(f"{point}/under-{snapshots}/f", 4)
        for _ in range(rounds):
            for snapshots, client in clients.items():
                if snapshots:
                    client.skua("snapshot", "delete", "/", snapshots - 1)
                    client.skua("snapshot", "create", "/", snapshots - 1)
                wait_for(lambda: is_idle(c.pid("shard-0")), 120, "the end of the deletion")
                made = client.skua("bench", "meta", "--op", "create", "--size", 0, "--count", 20 * count, "--keep", "--json")
                rates.setdefault(("creating files", snapshots), []).append(json.loads(made.stdout)["ops_per_s"])
                rates.setdefault(("synced 4 KiB edits", snapshots), []).append(edits_per_s(f"{point}/under-{snapshots}/f", count))
        for (what, snapshots), values in sorted(rates.items()):
            ours, without = statistics.median(values), statistics.median(rates[what, 0])
            if snapshots:
                bounded(record, f"{what} under {snapshots} snapshot{'s' * (snapshots > 1)} / without", ours / without, "x", ">= 0.7",
                        f"{ours:.0f}/s and {without:.0f}/s")


def loopback_bytes() -> int:
    with open("/sys/class/net/lo/statistics/tx_bytes", encoding="ascii") as f:
        return int(f.read())


def small_edit(record: Record, gib: int) -> None:
    with Cluster(disks=6, shards=2) as c:
        for volume in ("/lab", "/copy"):
            c.skua("volume", "create", volume)
        path, piece = c.another_mount() + "/lab/large", random.randbytes(16 << 20)
        with open(path, "wb") as f:
            for _ in range(gib * 64):
                f.write(piece)
        mirror_once(c, "/lab", "skua:/copy", timeout=900)
        edits_per_s(path, 1)
        before = loopback_bytes()
        copied = mirror_once(c, "/lab", "skua:/copy")["bytes"]
        bounded(record, f"bytes of a mirror round for a 4 KiB edit in {gib} GiB", (loopback_bytes() - before) / 2**20, "MiB", "<= 1",
                f"all packets of this machine; {copied} bytes of the file")


def passes(record: Record, files: int) -> None:
    with Cluster(disks=3, shards=1, replicas=3) as c:
        c.wait_for_level()
        folder = fill(c, "/set", files).removesuffix("/d0")
        c.skua("snapshot", "create", "/set", "v1")
        settled(c)
        point = c.another_mount(f"snapshot={folder}/.snapshots/v1")

        def requests_of(work: Callable[[], object]) -> dict[str, int]:
            def counts() -> dict[str, int]:
                return {s["name"]: s["requests"]["admitted"] for s in c.status()["servers"] if s["name"].startswith("shard")}
            before = counts()
            work()
            return {name: count - before[name] for name, count in counts().items()}

        def one_pass() -> None:
            for at, _, names in os.walk(point):
                for name in names:
                    read(f"{at}/{name}")
        first, started = requests_of(one_pass), time.monotonic()
        second = requests_of(one_pass)
        idle = requests_of(lambda duration=time.monotonic() - started: time.sleep(duration))
        bounded(record, "the leader's share of a first pass over a snapshot", first[leader(c, "shard")] / sum(first.values()), "x",
                "<= 0.45", f"{sum(first.values())} requests for {files} files, 3 replicas")
        bounded(record, "requests to shards for each file of a second pass", max(0, sum(second.values()) - sum(idle.values())) / files,
                "x", "<= 0.001", f"{sum(second.values())} in all; {sum(idle.values())} in as much idle time")


def bench(record: Record, quick: bool) -> None:
    under_snapshots(record, *((1, 100) if quick else (5, 1000)))
    passes(record, 1000 if quick else 10_000)
    small_edit(record, 1 if quick else 10)
    by_size(record, *((2000, 1) if quick else (1_000_000, 7)))
