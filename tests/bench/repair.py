"""Self-repair, for bench.py: how fast lost blocks are written again, how soon that begins, what clients notice of it, and what
draining a disk writes. The last figures are of a shard's rows for a million files, which tests/tools/repair_measure.cc makes.
"""
import calendar, itertools, json, os, random, re, socket, statistics, threading, time, urllib.request

from harness import BUILD, ROOT, Cluster, can_mount, run, wait_for

DISKS = 10          # one is drained and two die: 4+2 needs a seventh for what the last one had
DEAD_AFTER = 5
SHARDS = 8          # of a new cluster
LIMIT = 600         # seconds, for each repair
FILE_MIB = 64
PIECE = 4 << 20     # what a client writes or reads at a time
CLIENTS = 4


def fill(c, mib):
    """Files whose spans are whole, of random bytes."""
    source = os.path.join(c.scratch, "source")
    with open(source, "wb") as f:
        for _ in range(FILE_MIB):
            f.write(os.urandom(1 << 20))
    c.skua("mkdir", "/old")
    for n in range(mib // FILE_MIB):
        c.skua("cp", source, f"skua:/old/{n}")
    os.unlink(source)
    settled(lambda: [d["used"] for d in c.status()["disks"]])


def disk_of(c, server):
    return next(d for d in c.status()["disks"] if d["server"] == server)


def watched(c):
    """Starts the registry again with its web page; the address."""
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{s.getsockname()[1]}"
    c.kill("registry-0")
    with open(f"{c.dir}/run/registry-0.cmd", "a") as f:
        f.write(f"--monitor\n{address}\n")
    c.start("registry-0")
    return address


def written(address):
    """Bytes of blocks that all disks have written so far."""
    with urllib.request.urlopen(f"http://{address}/overview.json", timeout=30) as answer:
        return sum(disk.get("written_bytes", 0) for disk in json.load(answer)["disks"])


def settled(f):
    """Its value when it has not changed for three seconds: servers tell the registry every second."""
    value, since = f(), time.monotonic()
    while time.monotonic() < since + 3:
        time.sleep(0.2)
        if (now := f()) != value:
            value, since = now, time.monotonic()
    return value


def until(condition, what):
    """As wait_for, but five times a second: each look is a process, which takes time from what is measured."""
    return wait_for(lambda: condition() or time.sleep(0.15), LIMIT, what)


def repaired(c):
    """Nothing is left to repair."""
    repair = c.status()["repair"]
    return repair and repair["complete"] and repair["spans"] == 0 and repair["under_way"] == 0


def first_repair(c, since):
    """The time at which a block was first given to a disk, by the log of the only shard server."""
    for line in c.log("shard-0").splitlines():
        stamp = re.match(r"(\S+T\S+)(\.\d+) .*repair content=", line)
        if stamp:
            at = calendar.timegm(time.strptime(stamp[1], "%Y-%m-%dT%H:%M:%S")) + float(stamp[2])
            if at >= since:
                return at
    return None


def bench_rebuild(c, record, raw):
    """`raw`: what the physical disk reads and writes, MB/s. Returns the MB/s of rebuilding."""
    content, killed = disk_of(c, "blocks-0")["used"], time.time()
    c.kill("blocks-0")
    until(lambda: (c.status()["repair"] or {}).get("bytes_per_s"), "the first rebuilt block")
    first = time.time() - killed
    until(lambda: repaired(c), "full redundancy")
    rate = content / 1e6 / (time.time() - first_repair(c, killed))
    possible = 1 / (4 / raw["read_mb_s"] + 1 / raw["write_mb_s"])
    record("rebuilding 4+2 / what the disk can: 1 / (4/R + 1/W)", rate / possible, "x", ">= 0.5", rate >= 0.5 * possible,
           f"{rate:.0f} MB/s, {content >> 20} MiB; raw R {raw['read_mb_s']:.0f}, W {raw['write_mb_s']:.0f}")
    record("a disk is silent until its first block is rebuilt", first, "s", f"<= {DEAD_AFTER + 5}", first <= DEAD_AFTER + 5,
           f"dead_after={DEAD_AFTER}s")
    return rate


def bench_drain(c, record, address):
    disk = disk_of(c, "blocks-1")
    before, started = settled(lambda: written(address)), time.monotonic()
    c.skua("admin", "drain", disk["id"])
    until(lambda: disk_of(c, "blocks-1").get("drained"), "an empty disk")
    took = time.monotonic() - started
    ratio = (settled(lambda: written(address)) - before) / disk["used"]
    record("drain: bytes written / the disk's content", ratio, "x", "<= 1.05", ratio <= 1.05, f"{disk['used'] >> 20} MiB in {took:.1f} s")
    c.skua("admin", "remove", disk["id"])


class Clients:
    """Programs that read old files on a mount and write new ones, a piece at a time: three reads for each write."""

    def __init__(self, mount, files):
        self.mount, self.files, self.stop, self.done = mount, files, False, []     # when each operation ended, and its seconds
        os.mkdir(f"{mount}/new")
        self.threads = [threading.Thread(target=self.work, args=(n,)) for n in range(CLIENTS)]
        for t in self.threads:
            t.start()

    def work(self, number):
        rng, piece = random.Random(number), os.urandom(PIECE)
        for n in itertools.count():
            if self.stop:
                return
            started = time.monotonic()
            if n % 4 == 3:
                with open(f"{self.mount}/new/{number}-{n}", "wb") as f:
                    f.write(piece)
                    f.flush()
                    os.fsync(f.fileno())
            else:
                with open(f"{self.mount}/old/{rng.randrange(self.files)}", "rb", buffering=0) as f:
                    at = rng.randrange(FILE_MIB * (1 << 20) // PIECE) * PIECE
                    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                    assert len(os.pread(f.fileno(), PIECE, at)) == PIECE
            ended = time.monotonic()
            self.done.append((ended, ended - started))

    def between(self, begin, end):
        """MB/s, and the 99th percentile of the latency, ms."""
        took = sorted(seconds for ended, seconds in self.done if begin <= ended < end)
        return len(took) * PIECE / 1e6 / (end - begin), 1000 * took[int(0.99 * (len(took) - 1))]

    def end(self):
        self.stop = True
        for t in self.threads:
            t.join()


def bench_clients(c, record, files, seconds):
    """Normal is the mean of some time before the disk dies and some after the repair."""
    clients = Clients(c.mount(), files)
    try:
        time.sleep(1)
        spans = []
        begin = time.monotonic()
        time.sleep(seconds)
        spans.append((begin, time.monotonic()))
        killed, disk = time.time(), disk_of(c, "blocks-2")["id"]
        c.kill("blocks-2")
        # Not by silence: after others have died, the registry may leave the decision to an administrator.
        until(lambda: c.skua("admin", "confirm-dead", "--disk", disk, check=False).returncode == 0, "a disk that is dead")
        began = until(lambda: first_repair(c, killed), "the first repair") - time.time() + time.monotonic()
        until(lambda: repaired(c), "full redundancy")
        ended = time.monotonic()
        time.sleep(seconds)
        spans.append((ended, time.monotonic()))
    finally:
        clients.end()
    normal = [clients.between(*span) for span in spans]
    (mb, p99), mb_normal, p99_normal = clients.between(began, ended), *(statistics.mean(values) for values in zip(*normal))
    record("clients during repair / normal: throughput", mb / mb_normal, "x", ">= 0.7", mb >= 0.7 * mb_normal,
           f"{mb:.0f} MB/s for {ended - began:.0f} s, normal {normal[0][0]:.0f} before and {normal[1][0]:.0f} after")
    record("clients during repair / normal: 99th percentile latency", p99 / p99_normal, "x", "<= 3", p99 <= 3 * p99_normal,
           f"{p99:.0f} ms, normal {normal[0][1]:.0f} before and {normal[1][1]:.0f} after")
    c.unmount()


def bench_rows(record, quick):
    o = os.path.relpath(BUILD, ROOT)
    run("make", f"O={o}", f"{o}/tests/repair_measure", cwd=ROOT, timeout=1800)
    files = 20_000 if quick else 1_000_000 // SHARDS
    said = json.loads(run(f"{BUILD}/tests/repair_measure", str(files), timeout=1800).stdout)
    sweep, memory = said["fate_s"] * SHARDS, said["search_mib"] * SHARDS
    record(f"sweep of {files * SHARDS:,} blocks, nothing to erase (extrapolated)", sweep, "s", "<= 60", sweep <= 60,
           f"{SHARDS} x the processor time of one shard with {files:,} files; no network or block server")
    record(f"a disk dies: until one shard with {files:,} files knows all the work", said["search_s"], "s", "<= 30", said["search_s"] <= 30 and said["found"] == files,
           f"one process, pauses are counted but not waited for; it computes {said['search_busy_s']:.1f} s, {said['longest_call_ms']:.0f} ms at a time")
    record(f"the same, more memory for {SHARDS} such shards (extrapolated)", memory, "MiB", "<= 200", memory <= 200, f"{SHARDS} x one shard")


def bench(record, raw_disk, quick):
    mib = 1024 if quick else 8192
    with Cluster(disks=DISKS, shards=2, options=("--set", f"dead_after={DEAD_AFTER}s")) as c:
        address = watched(c)
        fill(c, mib)
        bench_rebuild(c, record, raw_disk(c.scratch))
        bench_drain(c, record, address)
        if can_mount():
            bench_clients(c, record, mib // FILE_MIB, 3 if quick else 15)
    bench_rows(record, quick)
