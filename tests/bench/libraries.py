"""libskua and the Python package beside `skua cp` and the mount, for bench.py: the part `programs`."""
import os
import statistics
import sys
import time
from collections.abc import Callable

from harness import ROOT, Cluster, driver, run
from growth import processor_s
from programs import PYTHON_ENV, compile_c
from small_files import Record, bounded

CONNECTED = "import skuafs; fs = skuafs.SkuaFileSystem()"
SHUFFLED = "import os, random; names = [f'/small/{n % 10}/{n}' for n in range(COUNT)]; random.shuffle(names)"


def python_s(c: Cluster, before: str, timed: str) -> float:
    script = f"import time\n{before}\nstarted = time.monotonic()\n{timed}\nprint(time.monotonic() - started)"
    return float(run(sys.executable, "-c", script, env=c.env | PYTHON_ENV, timeout=600).stdout)


def compare(record: Record, name: str, bound: str, unit: str, ours: Callable[[], float], theirs: Callable[[], float], rounds: int) -> None:
    pairs = [(ours(), theirs()) for _ in range(rounds)]
    ratios = sorted(a / b for a, b in pairs)
    a, b = (statistics.median(column) for column in zip(*pairs, strict=True))
    bounded(record, name, statistics.median(ratios), "x", bound, f"{a:.0f} and {b:.0f} {unit}; {rounds} rounds, {ratios[0]:.2f} to {ratios[-1]:.2f}")


def bench(record: Record, quick: bool) -> None:
    mib, reads, files, rounds = (64, 10_000, 500, 1) if quick else (1024, 100_000, 10_000, 5)
    with Cluster(disks=8, shards=4) as c:
        c.wait_for_level()
        python_s(c, f"{CONNECTED}; import os; piece = os.urandom(1 << 20)", f"with fs.open('/large', 'wb') as f: f.writelines([piece] * {mib})")
        shuffled = SHUFFLED.replace("COUNT", str(files))
        python_s(c, f"{CONNECTED}; {shuffled}; from concurrent.futures import ThreadPoolExecutor",
                 "list(ThreadPoolExecutor(32).map(lambda name: fs.pipe(name, os.urandom(100_000)), names))")

        def copied_out() -> float:
            started = time.monotonic()
            c.skua("cp", "skua:/large", "/dev/null")
            return mib / (time.monotonic() - started)
        compare(record, "Python reads a large file / `skua cp` out", ">= 0.8", "MiB/s",
                lambda: mib / python_s(c, CONNECTED, "f = fs.open('/large')\nwhile f.read(4 << 20): pass"), copied_out, 2 * rounds - 1)

        program, point = compile_c(f"{ROOT}/tests/cluster/c/random_reads.c", c.scratch), c.another_mount()
        servers = [c.pid(f"blocks-{n}") for n in range(8)]
        costs: dict[str, float] = {}

        def random_reads(*how: str) -> float:
            before = processor_s(servers), processor_s([driver(point)]), sum(os.times()[2:4])
            rate = float(run(program, str(mib), str(reads), *how, env=c.env).stdout)
            after = processor_s(servers), processor_s([driver(point)]), sum(os.times()[2:4])
            costs[f"{how[0]}: block servers"] = 1e6 * (after[0] - before[0]) / reads
            costs[f"{how[0]}: client"] = 1e6 * (sum(after[1:]) - sum(before[1:])) / reads
            return rate
        compare(record, "batched random reads of 4 KiB from C, one thread / 16 threads on the mount", ">= 3", "a second",
                lambda: random_reads("library", "/large"), lambda: random_reads("mount", f"{point}/large"), rounds)
        print("processor time for one read:", ", ".join(f"{who} {us:.1f} µs" for who, us in costs.items()))

        compare(record, f"Python reads {files:,} files of 100 KB in random order with `cat` / the mount with one thread", ">= 3", "a second",
                lambda: files / python_s(c, f"{CONNECTED}; {shuffled}", f"for n in range(0, {files}, 250): fs.cat(names[n:n + 250])"),
                lambda: files / python_s(c, f"{shuffled}; top = {c.another_mount()!r}", "for name in names: open(top + name, 'rb').read()"), rounds)

        ours, alone = (statistics.median(python_s(c, "", timed) for _ in range(5)) for timed in (f"{CONNECTED}; fs.ls('/')", "import fsspec"))
        bounded(record, "`import skuafs` and the first `ls`, beyond `import fsspec`", ours - alone, "s", "<= 0.3", f"{ours:.3f} s and {alone:.3f} s")
