"""Small operations on a mount, for bench.py: what tar, git and rm do to thousands of small files, beside libfuse's example of a
pass-through to the local disk (tests/bench needs Debian's libfuse3-dev for it), and beside single commits.
"""
import fcntl, os, pathlib, random, shutil, statistics, subprocess, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness import Cluster, run, wait_for

EXAMPLE = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c"
TITLES = {"tar x": "tar x of /usr/include", "git clone": "git clone of {} small files", "rm -rf": "rm -rf of that clone",
          "git status": "second git status in it", "mkdir": "rate of mkdir", "rename": "rate of renames to another directory"}
BOUNDS = {"durable=close": {"tar x": "<= 3", "git clone": "<= 4", "git status": "<= 2", "rm -rf": "<= 8"},
          "durable=fsync": {"tar x": "<= 1.5", "git clone": "<= 2", "rm -rf": "<= 2", "mkdir": ">= 0.5", "rename": ">= 0.5"}}
Record = Callable[..., None]


def seconds(f: Callable[[], object]) -> float:
    started = time.monotonic()
    f()
    return time.monotonic() - started


@contextmanager
def passed_through(scratch: str) -> Iterator[str]:
    """A folder on a mount of libfuse's example, which passes everything on to the disk."""
    program, point, below = (os.path.join(scratch, name) for name in ("passthrough", "through", "below"))
    if not os.path.exists(program):
        run("cc", "-O2", "-I/usr/include/fuse3", "-D_FILE_OFFSET_BITS=64", EXAMPLE, "-o", program, "-lfuse3", "-lpthread")
    os.makedirs(point, exist_ok=True)
    os.makedirs(below, exist_ok=True)
    served = subprocess.Popen([program, "-f", "-o", f"source={below}", point], stderr=subprocess.DEVNULL)
    try:
        wait_for(lambda: os.path.ismount(point), 10, "the pass-through")
        yield point
    finally:
        run("fusermount3", "-u", "-z", point, check=False)
        served.wait(10)
        shutil.rmtree(below)


def repository(folder: str, files: int) -> str:
    """A git repository of small files."""
    os.makedirs(folder)
    for n in range(files):
        os.makedirs(f"{folder}/d{n % 300}", exist_ok=True)
        with open(f"{folder}/d{n % 300}/f{n}.txt", "w", encoding="utf-8") as f:
            f.write(f"line {n}\n" * (20 + n % 400))
    git = ["git", "-C", folder, "-c", "user.name=bench", "-c", "user.email=bench@localhost"]
    run("git", "init", "-q", folder)
    run(*git, "add", ".", timeout=600)
    run(*git, "commit", "-q", "-m", "files")
    return folder


def times(at: str, archive: str, source: str) -> dict[str, float]:
    """Seconds of each operation in this folder."""
    os.makedirs(f"{at}/tar")
    found = {"tar x": seconds(lambda: run("tar", "xf", archive, "-C", f"{at}/tar", timeout=900))}
    found["git clone"] = seconds(lambda: run("git", "clone", "-q", "--no-local", source, f"{at}/clone", timeout=900))
    run("git", "-C", f"{at}/clone", "status", "--short", timeout=300)
    found["git status"] = seconds(lambda: run("git", "-C", f"{at}/clone", "status", "--short", timeout=300))
    found["rm -rf"] = seconds(lambda: run("rm", "-rf", f"{at}/clone", timeout=900))
    return found


def rate(f: Callable[[int], object], count: int) -> float:
    """Calls a second."""
    return count / seconds(lambda: [f(n) for n in range(count)])


def single(mount: str, record: Record, count: int) -> None:
    """One operation after the other, beside one commit after the other."""
    folders = [f"{mount}/single/a", f"{mount}/single/b"]
    for folder in folders:
        os.makedirs(folder)
    commits = rate(lambda n: os.symlink("target", f"{folders[0]}/link{n}"), count)
    made = rate(lambda n: os.mkdir(f"{folders[0]}/dir{n}"), count)

    def new(size: int) -> Callable[[int], None]:
        data = os.urandom(size)

        def one(n: int) -> None:
            with open(f"{folders[0]}/{size}-{n}", "wb", buffering=0) as f:
                f.write(data)
        return one
    files = {size: rate(new(size), count) for size in (0, 4096, 65536)}
    renamed = rate(lambda n: os.rename(f"{folders[0]}/0-{n}", f"{folders[1]}/0-{n}"), count)
    for what, value in (("mkdir", made), ("rename of a file to another directory", renamed)):
        record(f"{what}, one at a time / single commits", value / commits, "x", ">= 0.7", value / commits >= 0.7, f"{value:.0f}/s, commits {commits:.0f}/s")
    for size, bound in ((4096, 1.3), (65536, 2)):
        ratio = files[0] / files[size]
        record(f"a new file of {size >> 10} KiB / an empty one", ratio, "x", f"<= {bound}", ratio <= bound, f"{files[size]:.0f}/s, empty {files[0]:.0f}/s")
    with open(f"{folders[0]}/lock", "w", encoding="utf-8") as f:
        both = rate(lambda _: (fcntl.flock(f, fcntl.LOCK_EX), fcntl.flock(f, fcntl.LOCK_UN)), count)
    record("flock and unlock / two single commits", both / (commits / 2), "x", ">= 0.7", both / (commits / 2) >= 0.7, f"{both:.0f}/s")


def bounded(record: Record, name: str, value: float, unit: str, bound: str, detail: str) -> None:
    relation, limit = bound.split()
    record(name, value, unit, bound, value <= float(limit) if relation == "<=" else value >= float(limit), detail)


def name_rates(at: str, count: int) -> dict[str, float]:
    """Calls a second in new directories."""
    os.makedirs(f"{at}/names/a")
    os.makedirs(f"{at}/names/b")
    for n in range(count):
        os.mknod(f"{at}/names/a/f{n}")
    return {"mkdir": rate(lambda n: os.mkdir(f"{at}/names/a/d{n}"), count),
            "rename": rate(lambda n: os.rename(f"{at}/names/a/f{n}", f"{at}/names/b/f{n}"), count)}


def between_mounts(c: Cluster, record: Record, count: int) -> None:
    a, b = (f"{c.another_mount()}/between" for _ in range(2))
    os.mkdir(a)
    recalls, notices = [], []
    for n in range(count):
        os.mkdir(f"{a}/{n}")
        os.mknod(f"{a}/{n}/f", 0o600)
        time.sleep(0.05)    # the holder is idle
        recalls.append(seconds(lambda: os.stat(f"{b}/{n}/f")))
        os.chmod(f"{a}/{n}/f", 0o644)
        started = time.monotonic()
        while os.stat(f"{b}/{n}/f").st_mode & 0o777 != 0o644:
            time.sleep(0.0002)
        notices.append(time.monotonic() - started)
    for name, took, bound in (("recall of a lease from an idle holder", recalls, "<= 5"), ("until another mount's stat shows a change", notices, "<= 20")):
        bounded(record, name, 1000 * statistics.median(took), "ms", bound, f"longest {1000 * max(took):.0f} ms")


def shared_directory(c: Cluster, option: str, count: int) -> float:
    """Files a second that 16 mounts create in one directory."""
    mounts = [c.another_mount(option) for _ in range(16)]
    os.makedirs(f"{mounts[0]}/{option}/shared")
    with ThreadPoolExecutor(16) as pool:
        took = seconds(lambda: list(pool.map(lambda i: [os.mknod(f"{mounts[i]}/{option}/shared/{i}-{n}") for n in range(count)], range(16))))
    for mount in mounts:
        c.skua("umount", mount)
    return 16 * count / took


def where_data_stays(c: Cluster, mount: str, record: Record, count: int) -> None:
    """Small files in a shard's rows, beside what packing them into one erasure-coded span would cost: an open, and a read of a block."""
    size, order = 16384, random.sample(range(count), count)
    os.mkdir(f"{mount}/stay")
    for name, length in (*((f"small{n}", size) for n in order), *((f"empty{n}", 0) for n in order), ("pack", size * count)):
        pathlib.Path(f"{mount}/stay/{name}").write_bytes(os.urandom(length))
    cold = pathlib.Path(c.another_mount(), "stay")
    kept = rate(lambda n: (cold / f"small{order[n]}").read_bytes(), count)
    with open(cold / "pack", "rb", 0) as pack:
        packed = rate(lambda n: ((cold / f"empty{order[n]}").read_bytes(), os.pread(pack.fileno(), size, order[n] * size)), count)
    bounded(record, "reading files of 16 KiB from the metadata / as if packed into a span", kept / packed, "x", ">= 1", f"{kept:.0f}/s, packed {packed:.0f}/s")


def bench(record: Record, quick: bool) -> None:
    rounds, files, count = (1, 300, 50) if quick else (3, 5000, 1000)
    with Cluster(disks=8, shards=8, replicas=3) as c:
        c.wait_for_level()
        mounts = {option: c.another_mount(option) for option in BOUNDS}
        archive, source = os.path.join(c.scratch, "include.tar"), repository(os.path.join(c.scratch, "repository"), files)
        run("tar", "cf", archive, "-C", "/usr", "include/linux" if quick else "include", timeout=300)
        os.sync()
        single(c.another_mount("noleases"), record, count)
        where_data_stays(c, mounts["durable=close"], record, count)
        between_mounts(c, record, count // 20)
        found: dict[str, list[dict[str, float]]] = {option: [] for option in (*mounts, "through")}
        for n in range(rounds):
            for option, mount in mounts.items():
                found[option].append(times(f"{mount}/{option}-{n}", archive, source) | name_rates(f"{mount}/{option}-{n}", count))
            with passed_through(c.scratch) as point:
                found["through"].append(times(point, archive, source) | name_rates(point, count))
            os.sync()
        for option, bounds in BOUNDS.items():
            for what, bound in bounds.items():
                mine, other = (statistics.median(one[what] for one in found[key]) for key in (option, "through"))
                detail = f"{mine:.2f} s, pass-through {other:.2f} s" if bound[0] == "<" else f"{mine:.0f}/s, pass-through {other:.0f}/s"
                bounded(record, f"{TITLES[what].format(files)}, {option} / pass-through", mine / other, "x", bound, detail)
        leases, without = (shared_directory(c, option, count // 2) for option in ("leases", "noleases"))
        bounded(record, "16 mounts create files in one directory / the same without leases", leases / without, "x", ">= 0.8", f"{leases:.0f}/s, without {without:.0f}/s")
