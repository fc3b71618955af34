"""Large files and space, for bench.py: the parts `large`, `random` and `space`."""
import contextlib, glob, json, math, os, random, resource, shutil, statistics, tempfile, time

from harness import OWN_PROC, Cluster, can_mount, driver, run, wait_for
from small_files import passed_through, seconds

median = statistics.median


def write_file(path, mib):
    piece = os.urandom(1 << 20)
    with open(path, "wb") as f:
        f.writelines([piece] * mib)
        os.fsync(f.fileno())


def uncache(path):
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def cluster_without_cache(**shape):
    """A cluster in which a file that is read again comes from the disks again."""
    with Cluster(up=False, **shape) as c:
        c.env["SKUA_BLOCK_CACHE"] = "0"
        c.up()
        yield c


def processor_seconds(c, mount):
    """What each kind of process has used so far. "command" is `skua cp` or `dd`."""
    def used(pid):
        with open(f"/proc/{pid}/stat", encoding="utf-8") as f:
            return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")
    return {"command": sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]),
            "mount": used(driver(mount)) if mount else 0,
            "block servers": sum(used(c.pid(f"blocks-{i}")) for i in range(c.disks)),
            "metadata": sum(used(c.pid(f"{kind}-0")) for kind in ("registry", "cdc", "shard"))}


def transfer(c, mib, *command, mount=None):
    """Returns MB/s, and the processor seconds per GiB of each kind of process."""
    mount = mount or c.mounted
    before = processor_seconds(c, mount)
    took = seconds(lambda: run(*command, env=c.env, timeout=600))
    return mib * 1.048576 / took, {name: (used - before[name]) * 1024 / mib for name, used in processor_seconds(c, mount).items()}


def record_transfer(record, title, rounds, raw, local=None):
    """`local`: the rates of the same command on the local file system, if these are its baseline."""
    rates = [rate for rate, _ in rounds]
    reading = "cold" in title
    disk = median(r["read_mb_s" if reading else "write_mb_s"] for r in raw)
    baseline, limit, bound = ("raw reading", disk, 0.75) if reading else ("the lower of 4/6 of raw writing and 2 GB/s", min(disk * 4 / 6, 2000), 0.6)
    if local:
        baseline, limit, bound = "the same dd on the local file system", median(local), 1
    ratio = median(rates) / limit
    fresh = "" if reading else f", raw into fresh space {median(r['workloads'][0]['mb_s'] for r in raw):.0f}"
    fresh += f", local {limit:.0f}" if local else ""
    record(f"{title} / {baseline}", ratio, "x", f">= {bound}", ratio >= bound,
           f"{median(rates):.0f} MB/s ({min(rates):.0f}..{max(rates):.0f}), raw {disk:.0f}{fresh}")
    cost = median(sum(used.values()) for _, used in rounds)
    record(f"{title}, processor time", cost, "s/GiB", "<= 1.5", cost <= 1.5,
           ", ".join(f"{name} {median(used[name] for _, used in rounds):.2f}" for name in rounds[0][1]))


def fio_rates(folder):
    """MB/s of overwriting and of reading, with the file size and requests of `skua bench disk`."""
    def rate(kind, *options):
        done = run("fio", "--name=fio", f"--directory={folder}", "--size=512M", f"--rw={kind}", "--bs=1M", "--iodepth=8", "--direct=1", "--ioengine=io_uring",
                   "--iomem_align=2097152", "--output-format=json", *options, env=dict(os.environ, GLIBC_TUNABLES="glibc.malloc.hugetlb=1"))
        return json.loads(done.stdout)["jobs"][0][kind]["bw_bytes"] / 1e6
    rate("write", "--end_fsync=1")  # fresh space
    # Like `skua bench disk`, fio makes several passes, submits requests together, and leaves its buffers unchanged.
    alike = ("--loops=8", "--invalidate=0", "--iodepth_batch=8", "--iodepth_batch_complete_max=8", "--scramble_buffers=0")
    return {"write": rate("write", "--end_fsync=1", *alike), "read": rate("read", "--time_based", "--runtime=1")}


def bench_large(record, raw_disk, quick):
    mib, raw, found, others, fio = 128 if quick else 1024, [], {}, {}, []
    sockets = run(*OWN_PROC, "true", check=False).returncode == 0
    with cluster_without_cache(disks=8, shards=8) as c, passed_through(c.scratch) if can_mount() else contextlib.nullcontext() as through:
        source, mount = f"{c.scratch}/source", c.mount() if can_mount() else None
        direct = c.another_mount("direct_read_mib=64") if mount else None
        if mount:
            write_file(f"{c.scratch}/below/file", mib)
            run("truncate", f"--size={mib}M", f"{mount}/hole")
        write_file(source, mib)

        def measure(title, *command, mount=None):
            found.setdefault(title, []).append(transfer(c, mib, *command, mount=mount))

        def compare(what, path):
            uncache(path)
            others.setdefault(what, []).append(transfer(c, mib, "dd", f"if={path}", "of=/dev/null", "bs=1M")[0])
        for i in range(1 if quick else 5):
            raw.append(raw_disk(c.scratch))
            if shutil.which("fio"):
                fio.append(fio_rates(c.scratch))
            run("dd", f"if={source}", "of=/dev/null", "bs=1M")  # it is cached now; block servers never use that cache
            measure("skua cp into SkuaFS", c.binary(), "cp", source, f"skua:/copied-{i}")
            measure("skua cp out of SkuaFS, cold", c.binary(), "cp", f"skua:/copied-{i}", "/dev/null")
            if sockets:
                measure("skua cp out of SkuaFS through sockets, cold", *OWN_PROC, c.binary(), "cp", f"skua:/copied-{i}", "/dev/null")
            if mount:
                measure("writing on the mount with fsync", "dd", f"if={source}", f"of={mount}/{i}", "bs=1M", "conv=fsync")
                uncache(f"{mount}/{i}")
                measure("reading on the mount, cold", "dd", f"if={mount}/{i}", "of=/dev/null", "bs=1M")
                # A virtual machine may give free memory back to its host. The comparisons need new memory, too.
                compare("a hole on the mount", f"{mount}/hole")
                compare("a local file", f"{c.scratch}/below/file")
                uncache(f"{c.scratch}/below/file")
                compare("the pass-through", f"{through}/file")
                for path in (f"{mount}/{i}", f"{mount}/hole", f"{through}/file", f"{c.scratch}/below/file"):
                    uncache(path)
                measure("reading on the mount into memory that was just freed, cold", "dd", f"if={mount}/{i}", "of=/dev/null", "bs=1M")
                uncache(f"{mount}/{i}")
                compare("a local file into memory that was just freed", f"{c.scratch}/below/file")
                uncache(f"{c.scratch}/below/file")
                measure("reading on the mount with O_DIRECT, cold", "dd", f"if={mount}/{i}", "of=/dev/null", "bs=1M", "iflag=direct")
                measure("reading on a mount with direct_read_mib, cold", "dd", f"if={direct}/{i}", "of=/dev/null", "bs=1M", mount=direct)
    buffered = {"reading on the mount, cold": "a local file",
                "reading on the mount into memory that was just freed, cold": "a local file into memory that was just freed"}
    for title, rounds in found.items():
        record_transfer(record, title, rounds, raw, others.get(buffered.get(title)))
    for kind in ("read", "write") if fio else ():
        ours, theirs = median(r[f"{kind}_mb_s"] for r in raw), median(r[kind] for r in fio)
        record(f"skua bench disk / fio: {kind}", ours / theirs, "x", "0.8 to 1.25", 0.8 <= ours / theirs <= 1.25, f"{ours:.0f} MB/s, fio {theirs:.0f}")
    if mount:
        copy_in, write = (median(rate for rate, _ in found[title]) for title in ("skua cp into SkuaFS", "writing on the mount with fsync"))
        record("writing on the mount / skua cp into SkuaFS", write / copy_in, "x", ">= 0.7", write >= 0.7 * copy_in)
        print("the same dd reads " + ", ".join(f"{what} at {median(rates):.0f} MB/s" for what, rates in others.items()))


def random_reads(path, mib, threads, most_seconds=2):
    """Reads per second. Each thread has its own part of the file, and no page is read twice."""
    uncache(path)
    part = f"{mib // threads}M"
    done = run("fio", "--name=pages", f"--filename={path}", "--readonly", "--rw=randread", "--bs=4k", "--ioengine=psync", "--thread", "--invalidate=0",
               f"--numjobs={threads}", f"--size={part}", f"--offset_increment={part}", f"--runtime={most_seconds}", "--group_reporting", "--output-format=json")
    return json.loads(done.stdout)["jobs"][0]["read"]["iops"]


def bench_random(record, quick):
    if not can_mount() or not shutil.which("fio"):
        print("Random reads are not measured, because they need /dev/fuse and fio.")
        return
    mib = 128 if quick else 1024
    with cluster_without_cache(disks=8, shards=8) as c, passed_through(c.scratch) as through:
        below, mount = f"{c.scratch}/below/file", c.mount()
        write_file(below, mib)
        c.skua("cp", below, "skua:/file")
        for threads in (1, 16):
            ours, theirs = [], []
            for _ in range(1 if quick else 3):
                ours.append(random_reads(f"{mount}/file", mib, threads))
                uncache(below)
                theirs.append(random_reads(f"{through}/file", mib, threads))
            ratio = median(ours) / median(theirs)
            record(f"random 4 KiB reads on the mount, cold, {threads} at a time / pass-through", ratio, "x", ">= 0.5", ratio >= 0.5,
                   f"{median(ours):.0f}/s, pass-through {median(theirs):.0f}/s")
    mib = 64
    with Cluster(disks=8, shards=8) as c, passed_through(c.scratch) as through:
        below, mount = f"{c.scratch}/below/file", c.mount()
        write_file(below, mib)
        c.skua("cp", below, "skua:/file")
        random_reads(f"{mount}/file", mib, 1, most_seconds=60)  # every page once, for the block servers' caches
        rounds = [[random_reads(f"{at}/file", mib, 1) for at in (mount, through)] for _ in range(1 if quick else 3)]
        warm, passed = map(median, zip(*rounds))
        record("random 4 KiB reads on the mount, servers warm, 1 at a time / pass-through", warm / passed, "x", ">= 0.45", warm >= 0.45 * passed,
               f"{warm:.0f}/s, pass-through {passed:.0f}/s")


def mixed_files(folder, count):
    """Makes files whose sizes are log-normal, with a median of 20 KB and a maximum of 100 MB. Returns the sizes."""
    scores = [statistics.NormalDist().inv_cdf((n + 0.5) / count) for n in range(count)]
    sizes = [round(20e3 * math.pow(100e6 / 20e3, score / scores[-1])) for score in scores]
    chance = random.Random(1)
    chance.shuffle(sizes)
    data = memoryview(os.urandom(max(sizes)))
    for n, size in enumerate(sizes):
        os.makedirs(f"{folder}/{n // 500}", exist_ok=True)
        with open(f"{folder}/{n // 500}/{n}", "wb") as f:
            f.write(data[chance.randint(0, len(data) - size):][:size])
    return sizes


@contextlib.contextmanager
def sparse_file_system(scratch):
    """A folder on an ext4 of more than 1 TiB in a sparse file, or None if it cannot be mounted."""
    image, point = f"{scratch}/image", f"{scratch}/sparse"
    os.mkdir(point)
    run("truncate", "--size=1100G", image)
    made = shutil.which("mkfs.ext4") and run("mkfs.ext4", "-q", "-T", "largefile4", "-J", "size=32", image)
    mounted = made and run("mount", "-o", "loop,noinit_itable", image, point, check=False).returncode == 0
    try:
        yield point if mounted else None
    finally:
        if mounted:
            run("umount", "--lazy", point)


def settled_usage(c):
    """Bytes that the disks occupy, once they have stopped preparing slots."""
    seen = [0]

    def settled():
        time.sleep(2)
        seen.append(int(run("du", "-scB1", *glob.glob(f"{c.dir}/blocks-*"), check=False).stdout.split()[-2]))
        return seen[-1] == seen[-2]
    wait_for(settled, 60, "the end of the disks' growth")
    return seen[-1]


def bench_space(record):
    count = 10_000
    with tempfile.TemporaryDirectory(prefix="skua-space-") as scratch, sparse_file_system(scratch) as sparse:
        sizes = mixed_files(f"{scratch}/files", count)
        # Files up to 64 KiB stay with the metadata, files up to 256 KiB have three copies, and the others use 4+2.
        ideal = sum(size * (3 if size <= 256 << 10 else 1.5) for size in sizes if size > 64 << 10)
        for unit, folder in (("G", scratch), ("T", sparse)):
            if not folder:
                print("Disks of 1 TiB are not measured, because that needs mkfs.ext4 and a loop mount.")
                continue
            with Cluster(disks=8, directory=folder, options=["--set", f"capacity=1{unit}"]) as c:
                c.wait_for_level()
                c.skua("cp", "-r", f"{scratch}/files", "skua:/files", timeout=600)
                used = settled_usage(c)
            record(f"{count} files of mixed size on 8 disks of 1 {unit}iB: space / (data x redundancy)", used / ideal, "x", "<= 1.2", used <= 1.2 * ideal,
                   f"du of the disks {used / 1e6:.0f} MB, with indexes and prepared slots; files {sum(sizes) / 1e6:.0f} MB")
