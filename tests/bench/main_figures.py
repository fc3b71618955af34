"""The dozen figures that users ask for, for bench.py: the part `main`. It takes about five minutes, so they always come from one run.

Each function yields rows: what was measured, the figure, and the same on the local disk.
"""
import json, os, statistics, time
from collections.abc import Callable, Iterator

import large_files, repair, small_writes
from groups import healthy, leader
from harness import Cluster, run
from small_files import seconds

Rows = Iterator[tuple[str, str, str]]
RawDisk = Callable[[str], dict[str, float]]
ROUNDS = 3


def median_of(measure: Callable[[int], float], rounds: int = ROUNDS) -> float:
    return statistics.median(measure(n) for n in range(rounds))


def large(raw_disk: RawDisk, quick: bool) -> Rows:
    mib = 128 if quick else 1024
    with large_files.cluster_without_cache(disks=8, shards=8) as c:
        source, mount, raw = f"{c.scratch}/source", c.mount(), raw_disk(c.scratch)
        writing, reading = (f"{raw[key]:,.0f} MB/s" for key in ("write_mb_s", "read_mb_s"))
        large_files.write_file(source, mib)

        def rate(*command: str) -> str:
            """The command's words have {} in place of the round."""
            found = median_of(lambda n: large_files.transfer(c, mib, *(word.format(n) for word in command))[0])
            return f"{found:,.0f} MB/s"
        yield "`skua cp` into SkuaFS", rate(c.binary(), "cp", source, "skua:/copied-{}"), writing
        yield "`skua cp` out of SkuaFS", rate(c.binary(), "cp", "skua:/copied-{}", "/dev/null"), reading
        yield "writing on the mount, with `fsync`", rate("dd", f"if={source}", f"of={mount}/{{}}", "bs=1M", "conv=fsync"), writing
        read = ("dd", f"if={mount}/copied-{{}}", "of=/dev/null", "bs=1M")
        direct = rate(*read, "iflag=direct")
        yield "reading on the mount", f"{rate(*read)}; with `O_DIRECT` {direct}", reading


def small(raw_disk: RawDisk, quick: bool) -> Rows:
    mib, count, duration = (64, 100, 3) if quick else (1024, 2000, 10)
    with large_files.cluster_without_cache(disks=8, shards=8, replicas=3) as c:
        c.wait_for_level()
        os.chmod(c.scratch, 0o755)
        c.skua("mkdir", "/small")
        folder, lazy = (c.another_mount(option) + "/small" for option in ("allow_other" if small_writes.AS_USER else "defaults", "durable=fsync"))
        archive, syncs = f"{c.scratch}/include.tar", raw_disk(c.scratch)["syncs_per_s"]
        creates = median_of(lambda _: json.loads(c.skua("bench", "meta", "--op", "create", "--in-flight", 64, "--size", 0, "--json").stdout)["ops_per_s"])
        yield "creating empty files, 64 at a time", f"{creates:,.0f} per second", f"{syncs:,.0f} `fdatasync` per second"

        def unpack(at: str) -> str:
            os.mkdir(at)
            return f"{seconds(lambda: run('tar', 'xf', archive, '-C', at, timeout=900)):.1f} s"
        run("tar", "cf", archive, "-C", "/usr", "include/linux" if quick else "include", timeout=300)
        yield "`tar x` of `/usr/include`", f"{unpack(folder + '/a')}; with `durable=fsync` {unpack(lazy + '/b')}", unpack(c.scratch + "/a")
        os.sync()

        def reads(at: str) -> str:
            large_files.write_file(f"{at}/file", mib)
            return f"{median_of(lambda _: large_files.random_reads(f'{at}/file', mib, 16)):,.0f} per second"

        def writes(at: str) -> str:
            with open(f"{at}/file", "r+b", 0) as f:
                def write(n: int) -> None:
                    os.pwrite(f.fileno(), os.urandom(4096), n * 7919 * 4096 % (mib << 20))
                    os.fdatasync(f.fileno())
                return f"{1000 * median_of(lambda n: seconds(lambda: write(n)), count):.2f} ms"

        def transactions(at: str) -> str:
            return f"{small_writes.transactions(f'{at}/pg', duration):,.0f} transactions per second"
        for what, measure in (("random 4 KiB reads, 16 at a time", reads), ("a 4 KiB write with `fdatasync`", writes), ("`pgbench` with 2 clients", transactions)):
            yield what, measure(folder), measure(c.scratch)


def failures(raw_disk: RawDisk, quick: bool) -> Rows:
    with Cluster(disks=1, shards=8, replicas=3) as c:
        def failover(n: int) -> float:
            name = leader(c, "shard")
            c.kill(name)
            took = seconds(lambda: c.skua("touch", f"/{n}"))
            c.start(name)
            healthy(c)
            return took
        yield "from the death of a leader to the next write", f"{median_of(failover, 9):.2f} s", ""
    with Cluster(disks=1, shards=8) as c:
        files = 50_000 if quick else 1_000_000
        made = json.loads(c.skua("bench", "meta", "--op", "create", "--size", 0, "--in-flight", 256, "--count", files, "--dirs", 256, "--keep", "--json", timeout=600).stdout)
        c.kill("shard-0")
        started = time.monotonic()
        c.start("shard-0")
        c.skua("touch", f"{made['dir']}/d0/after")
        yield f"restart of a metadata server with {files:,} files", f"{time.monotonic() - started:.2f} s", ""
    with Cluster(disks=repair.DISKS, shards=2, options=("--set", f"dead_after={repair.DEAD_AFTER}s")) as c:
        repair.fill(c, 1024 if quick else 4096)
        yield "rebuilding the blocks of a lost disk", f"{repair.bench_rebuild(c, lambda *_: None, raw_disk(c.scratch)):,.0f} MB/s", ""


def table(raw_disk: RawDisk, quick: bool) -> str:
    text = "| what | SkuaFS | the local disk |\n|---|---|---|\n"
    for title, rows in (("**Large files** (scheme `4+2`)", large), ("**Small files and small writes** (three replicas)", small), ("**Failures**", failures)):
        text += f"| {title} | | |\n"
        for row in rows(raw_disk, quick):
            print(*row, sep="; ", flush=True)
            text += f"| {' | '.join(row)} |\n"
    return text
