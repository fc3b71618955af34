"""Small operations on a mount, for bench.py: what tar, git and rm do to thousands of small files, beside libfuse's example of a
pass-through to the local disk (tests/bench needs Debian's libfuse3-dev for it), and beside single commits.
"""
import fcntl, os, shutil, statistics, subprocess, time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from harness import Cluster, run, wait_for

EXAMPLE = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c"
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
    run("rm", "-rf", f"{at}/tar", timeout=900)
    return found


def rate(f: Callable[[int], object], count: int) -> float:
    """Calls a second."""
    return count / seconds(lambda: [f(n) for n in range(count)])


def single(mount: str, record: Record, count: int) -> None:
    """One operation after the other, beside one commit after the other."""
    folders = [f"{mount}/a", f"{mount}/b"]
    for folder in folders:
        os.mkdir(folder)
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


def bench(record: Record, quick: bool) -> None:
    rounds, files = (1, 300) if quick else (3, 5000)
    with Cluster(disks=8, shards=8) as c:
        mount = c.mount()
        archive, source = os.path.join(c.scratch, "include.tar"), repository(os.path.join(c.scratch, "repository"), files)
        run("tar", "cf", archive, "-C", "/usr", "include/linux" if quick else "include", timeout=300)
        single(mount, record, 50 if quick else 1000)
        ours, theirs = [], []
        for n in range(rounds):
            os.mkdir(f"{mount}/round{n}")
            ours.append(times(f"{mount}/round{n}", archive, source))
            with passed_through(c.scratch) as point:
                theirs.append(times(point, archive, source))
        for what, bound in (("tar x", 3), ("git clone", 4), ("rm -rf", 8), ("git status", 2)):
            mine, other = (statistics.median(one[what] for one in all_) for all_ in (ours, theirs))
            name = {"tar x": "tar x of /usr/include", "git status": "second git status"}.get(what, f"{what} of {files} small files")
            record(f"{name} / pass-through to the disk", mine / other, "x", f"<= {bound}", mine / other <= bound, f"{mine:.1f} s, pass-through {other:.1f} s")
