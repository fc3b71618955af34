"""Costs that must not grow faster than the work, at two sizes with real processes, for bench.py: the parts `idle` and `growth`."""
import contextlib
import glob
import json
import os
import pathlib
import random
import re
import statistics
import struct
import subprocess
import time
from collections.abc import Iterable

from harness import ROOT, Cluster, driver, run, wait_for
from loops import thread_seconds
from own_server import BlockServer, new_disk
from small_files import Record, bounded

PAGE = 4096


def processor_s(pids: Iterable[int]) -> float:
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)      # as clock_getcpuclockid() makes the number


def servers(c: Cluster) -> list[int]:
    names = (os.path.basename(command)[:-4] for command in glob.glob(f"{c.dir}/run/*.cmd"))
    return [c.pid(name) for name in names if not name.startswith("mount")]


def peak_mib(pid: int) -> float:
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return int(re.findall(r"VmHWM:\s+(\d+)", f.read())[0]) / 1024


def requests(c: Cluster) -> int:
    return sum(server["requests"]["admitted"] for server in c.status()["servers"] if "requests" in server)


def bench_idle(record: Record, quick: bool) -> None:
    machines, shards, duration = (4, 32, 10) if quick else (40, 256, 60)
    with Cluster(disks=1, shards=shards, replicas=3) as c, contextlib.ExitStack() as stack:
        pids = servers(c)
        for m in range(machines):
            folders = [new_disk(c, f"{c.scratch}/disk-{m}-{n}") for n in range(12)]
            pids.append(stack.enter_context(BlockServer(c, folders, f"machine-{m}")).process.pid)
        wait_for(lambda: sum(disk["up"] for disk in c.status()["disks"]) > 12 * machines, 120, "all disks")
        c.wait_for_level()
        time.sleep(duration)        # leaders spread, and each disk sweeps once after its start
        first, second = requests(c), requests(c)
        before = processor_s(pids)
        time.sleep(duration)
        share = 100 * (processor_s(pids) - before) / duration
        rate = (requests(c) - second - (second - first)) / duration
        name = f"idle, {12 * machines} disks and {shards} shards"
        bounded(record, f"{name}: requests", rate, "/s", "<= 500", f"{machines} block servers, 3 replicas")
        bounded(record, f"{name}: share of one core", share, "%", "<= 10", "all processes together")


def scattered(record: Record, count: int) -> None:
    with Cluster(disks=8, shards=2) as c:
        c.wait_for_level()
        point = c.another_mount()
        pids, rng, costs = [*servers(c), driver(point)], random.Random(1), []
        with open(f"{point}/sparse", "w+b", 0) as f:
            f.truncate(1 << 40)
            for _ in range(10):
                before = processor_s(pids)
                for _ in range(count // 10):
                    os.pwrite(f.fileno(), rng.randbytes(PAGE), rng.randrange(0, 1 << 40, PAGE))
                    os.fdatasync(f.fileno())
                costs.append(processor_s(pids) - before)
        bounded(record, f"{count} scattered synced writes: the last tenth / the first", costs[-1] / costs[0], "x", "<= 5",
                f"processor time: {costs[0]:.2f} s and {costs[-1]:.2f} s")


def jump(shift: pathlib.Path, hours: int) -> None:
    with shift.open("r+b") as f:
        f.write(struct.pack("<q", 3600 * hours))


def freeing_us(pieces: int) -> float:
    """Processor time of the shard server for each piece. The cluster's clocks jump over the time for which a removed file stays."""
    with Cluster(disks=3, shards=1, options=("--set", "retention=0s"), up=False) as c:
        shift, library = pathlib.Path(c.scratch, "shift"), f"{c.scratch}/shifted_clock.so"
        shift.write_bytes(bytes(8))
        run("gcc", "-O1", "-shared", "-fPIC", "-o", library, f"{ROOT}/tests/cluster/shifted_clock.c")
        c.env.update(LD_PRELOAD=library, SHIFT_FILE=str(shift))
        c.up()
        c.wait_for_level()
        c.skua("policy", "set", "/", "scheme=1+0", "cell=4K", "span=4K", "inline=0")
        c.skua("put", "/f", input=random.randbytes(PAGE) * pieces, timeout=900)
        for hours in (2, 4):        # the disks ask whether their blocks are needed, which is no cost of freeing
            jump(shift, hours)
            time.sleep(3)
            wait_for(lambda: quiet(c.pid("shard-0")), 600, "a quiet shard")
        c.skua("rm", "/f")
        before = processor_s([c.pid("shard-0")])
        jump(shift, 5)
        while json.loads(c.skua("top", "--once", "--json").stdout)["space"]["used"] > 1 << 20:      # `skua status` would read all spans
            time.sleep(1)
        return 1e6 * (processor_s([c.pid("shard-0")]) - before) / pieces


def freeing(record: Record, pieces: int) -> None:
    few, many = freeing_us(pieces // 10), freeing_us(pieces)
    bounded(record, f"freeing a piece of a file with {pieces} pieces / with {pieces // 10}", many / few, "x", "<= 1.5",
            f"processor time of the shard server: {few:.0f} us and {many:.0f} us")


def create(c: Cluster, count: int, dirs: int) -> str:
    words = ("--op", "create", "--size", 0, "--in-flight", 256, "--count", count, "--dirs", dirs, "--keep", "--json")
    return str(json.loads(c.skua("bench", "meta", *words, timeout=3600).stdout)["dir"])


def listing(record: Record, names: int) -> None:
    with Cluster(disks=1, shards=1) as c:
        costs = []
        for count in (names // 10, names):
            folder, point = create(c, count, 1), c.another_mount()
            before = processor_s([driver(point)])
            run("ls", point + folder, timeout=600)
            costs.append(processor_s([driver(point)]) - before)
        bounded(record, f"ls of {names} names / of {names // 10}", costs[1] / costs[0], "x", "<= 12",
                f"processor time of the mount: {costs[0]:.2f} s and {costs[1]:.2f} s")
        bounded(record, f"ls of {names} names: peak memory of the mount", peak_mib(driver(point)), "MiB", "<= 256", "")


def cold_stat_us(c: Cluster, folders: list[str], files: int) -> float:
    """Processor time of the shard server, which has just started, and whose files are not in the page cache."""
    c.cluster("down")
    os.sync()
    for path in glob.glob(f"{c.dir}/shard-0/rows/*"):
        with open(path, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    c.up()
    point, pid, rng = c.another_mount(), c.pid("shard-0"), random.Random(1)
    wait_for(lambda: quiet(pid), 600, "the end of compactions")
    dirs = [f"{point}{rng.choice(folders)}/d{n}" for n in range(files // 1000)]
    before, count = processor_s([pid]), 3000
    for n in rng.sample(range(files), count):
        os.stat(f"{dirs[n % len(dirs)]}/n{n}")
    return 1e6 * (processor_s([pid]) - before) / count


def quiet(pid: int) -> bool:
    before = processor_s([pid])
    time.sleep(1)
    return processor_s([pid]) - before < 0.05


def fsck_mib(c: Cluster) -> float:
    with subprocess.Popen([c.binary(), "admin", "fsck"], env=c.env, stdout=subprocess.DEVNULL) as fsck:
        peak = 0.0
        while fsck.poll() is None:      # getrusage() would include the memory of this process
            with contextlib.suppress(IndexError):
                peak = peak_mib(fsck.pid)
            time.sleep(0.02)
    assert fsck.returncode == 0, "fsck has failed"
    return peak


def costs_among(files: int, batches: int) -> tuple[float, float, float]:
    """µs of the shard server to create a file and to stat one cold, and the files that fsck checks in a second.

    Each batch makes as many files, in directories of 1,000. Creating is measured in the last third, with its compactions."""
    with Cluster(disks=1, shards=8) as c:
        pid, measured = c.pid("shard-0"), max(1, batches // 3)
        folders = [create(c, files, files // 1000) for _ in range(batches - measured)]
        wait_for(lambda: quiet(pid), 600, "the end of compactions")
        before = processor_s([pid])
        folders += [create(c, files, files // 1000) for _ in range(measured)]
        wait_for(lambda: quiet(pid), 600, "the end of compactions")
        created = 1e6 * (processor_s([pid]) - before) / (measured * files)
        stat = statistics.median(cold_stat_us(c, folders, files) for _ in range(3))
        began = time.monotonic()
        fsck_mib(c)
        return created, stat, batches * files / (time.monotonic() - began)


def many_files(record: Record, files: int, batches: int) -> None:
    before, large, after = (costs_among(files, n) for n in (1, batches, 1))
    small, sizes = [statistics.mean(pair) for pair in zip(before, after, strict=True)], f"{batches * files} files / {files}"
    for n, what in enumerate(("creating a file", "a cold stat")):
        bounded(record, f"{what}, {sizes}", large[n] / small[n], "x", "<= 1.5",
                f"processor time of the shard server: {small[n]:.0f} us and {large[n]:.0f} us")
    bounded(record, f"fsck's time for a file, {sizes}", small[2] / large[2], "x", "<= 2",
            f"{small[2]:.0f} and {large[2]:.0f} files a second")


def spreading(record: Record, files: int) -> None:
    found = []
    for loops in (1, 4):
        with Cluster(disks=1, shards=8, up=False) as c:
            c.env["SKUA_LOOPS"] = str(loops)
            c.up()
            create(c, files, files // 1000)
            found.append([1e6 * seconds / files for seconds in thread_seconds(c.pid("shard-0")).values()])
    one, four = found
    bounded(record, "creating files in 8 shards: the busiest thread of a shard server, 4 loops / 1", max(four) / max(one), "x", "<= 0.6",
            f"{max(one):.0f} us and {max(four):.0f} us a file; all threads {sum(one):.0f} us and {sum(four):.0f} us")


def checking(record: Record, files: int) -> None:
    peaks = []
    for count in (files // 10, files):
        with Cluster(disks=1, shards=8) as c:
            create(c, count, count // 1000)
            peaks.append(fsck_mib(c))
    bounded(record, f"fsck of {files} files / of {files // 10}: peak memory", peaks[1] / peaks[0], "x", "<= 2",
            f"{peaks[0]:.0f} MiB and {peaks[1]:.0f} MiB")


def bench(record: Record, quick: bool) -> None:
    scattered(record, 2000 if quick else 20_000)
    freeing(record, 15_000 if quick else 100_000)
    listing(record, 100_000 if quick else 1_000_000)
    checking(record, 100_000 if quick else 500_000)
    spreading(record, 100_000 if quick else 600_000)
    many_files(record, *((30_000, 10) if quick else (300_000, 34)))
