"""The rig for Python: commands on it, loads for it, and a trace of its disks. rig.sh builds it."""
import collections, concurrent.futures, contextlib, dataclasses, glob, json, os, re, signal, sys, tempfile, time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
from harness import run, wait_for

MIB = 1 << 20
WRITE_LIMIT, READ_LIMIT = 160, 239      # MB/s with 4+2: what the twelve disks take, and what the client's link carries
DATA = memoryview(os.urandom(16 * MIB))
REQUEST = re.compile(r"block_rq_issue: (\d+,\d+) (\w+) (\d+) \(.*?\) (\d+) \+ (\d+) ")


def parallel(work, count):
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        return list(threads.map(work, range(count)))


def piece(at, size):
    """The bytes that write() puts at this offset, at most 1 MiB."""
    return DATA[at % (15 * MIB):][:min(MIB, size - at)]


def write(path, size):
    with open(path, "wb") as f:
        for at in range(0, size, MIB):
            f.write(piece(at, size))
        f.flush()
        os.fsync(f.fileno())
    return size


def read(path):
    done, into = 0, bytearray(MIB)
    with open(path, "rb", 0) as f:
        while got := f.readinto(into):
            done += got
    return done


def verify(path, size):
    with open(path, "rb") as f:
        for at in range(0, size, MIB):
            assert f.read(MIB) == piece(at, size), f"{path} has wrong bytes at {at}"
        assert not f.read(1), f"{path} is too long"


@dataclasses.dataclass
class Trace:
    """What the rig's disks were asked. A seek is a request that does not begin where the disk's previous one ended."""
    seconds: float = 0
    flushes: int = 0
    seeks: int = 0
    reads: int = 0
    read_bytes: int = 0
    written_bytes: int = 0

    @property
    def hdd_s(self):
        """The time that hard disks would need: 8 ms for each seek or flush, and 200 MB/s."""
        return (self.seeks + self.flushes) * 0.008 + (self.read_bytes + self.written_bytes) / 2e8

    def count(self, text):
        head = collections.defaultdict(lambda: -1)
        for disk, kind, size, sector, sectors in REQUEST.findall(text):
            if kind[0] == "F" and size == "0":
                self.flushes += 1
                continue
            if "R" in kind:
                self.reads += 1
                self.read_bytes += int(size)
            else:
                self.written_bytes += int(size)
            self.seeks += int(sector) != head[disk]
            head[disk] = int(sector) + int(sectors)


class Rig:
    """A running rig with a mount at `mnt`, for a `with` statement. Its end removes everything."""
    def __init__(self, build):
        self.build = build

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.work = os.path.realpath(stack.enter_context(tempfile.TemporaryDirectory(prefix="skua-rig-"))) + "/rig"
            self.mnt = self.work + "/mnt"
            stack.callback(self.do, "down", check=False)
            self.do("up", self.build)
            self.name = self.do("name").strip()
            self.disks = sorted(glob.glob(self.work + "/m?/disk?"))
            self.skua("admin", "upgrade", "--finish", check=False)
            wait_for(self.has_newest_level, 60, "the newest level")
            self.cleanup = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    def do(self, verb, *words, check=True):
        return run(HERE + "/rig.sh", verb, self.work, *map(str, words), check=check, timeout=300).stdout.decode()

    def skua(self, *words, check=True):
        return self.do("on", "c", "skua", *words, check=check)

    def status(self):
        return json.loads(self.skua("status", "--json", check=False) or "{}")

    def has_newest_level(self):
        now = json.loads(self.skua("admin", "upgrade", "--json", check=False) or "{}")
        return now and now["level"] == now["newest"] and not now["under_way"]

    def await_disks(self):
        whole = lambda now: sum(d["up"] for d in now.get("disks", ())) == len(self.disks) and (now["healthy"] or now["degraded"])
        wait_for(lambda: whole(self.status()), 120, "all disks")

    def pids(self, program, machine=None):
        """Of the rig's own processes, on one machine or on all."""
        with open(f"/sys/fs/cgroup/blkio/{self.name}/cgroup.procs") as f:
            pids = [int(pid) for pid in f]
        found = []
        for pid in pids:
            with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as f:
                here = machine is None or os.path.samefile(f"/proc/{pid}/ns/net", f"/run/netns/{self.name}-{machine}")
                if here and f.read().strip() == program:
                    found.append(pid)
        return found

    def make_cold(self):
        """Restarts the block servers and the mount, and drops the disks' files from the page cache."""
        before = self.pids("skua-blocks")
        for pid in before:
            os.kill(pid, signal.SIGTERM)        # `skua setup --foreground` starts them again
        wait_for(lambda: len(set(self.pids("skua-blocks")) - set(before)) == len(before), 60, "new block servers")
        for path in (p for disk in self.disks for p in glob.glob(disk + "/**", recursive=True)):
            with contextlib.suppress(OSError), open(path, "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        time.sleep(3)       # the registry hears of the restart
        self.await_disks()
        self.do("mount")

    @contextlib.contextmanager
    def traced(self, settle_s=0):
        """The Trace is filled at the end. It includes the requests of `settle_s` more seconds, but its `seconds` do not."""
        tracefs = self.work + "/tracefs"
        if not os.path.ismount(tracefs):
            os.mkdir(tracefs)
            run("mount", "-t", "tracefs", "nodev", tracefs)
        instance = f"{tracefs}/instances/{self.name}"
        devices = (os.stat(disk).st_dev for disk in self.disks)
        only_ours = " || ".join(f"dev == {os.major(d) << 20 | os.minor(d)}" for d in devices)
        os.mkdir(instance)
        try:
            for name, value in (("buffer_size_kb", "16384"), ("events/block/block_rq_issue/filter", only_ours),
                                ("events/block/block_rq_issue/enable", "1")):
                with open(f"{instance}/{name}", "w") as f:
                    f.write(value)
            trace, began = Trace(), time.monotonic()
            yield trace
            trace.seconds = time.monotonic() - began
            time.sleep(settle_s)
            with open(instance + "/trace") as f:
                trace.count(f.read())
        finally:
            os.rmdir(instance)
