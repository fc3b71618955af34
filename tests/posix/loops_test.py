#!/usr/bin/env python3
"""Mounts, `skua cp` and block servers with several event loops."""
import concurrent.futures, contextlib, glob, os, random, signal, subprocess, sys, tempfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, driver, limit, main, promise, random_bytes, run, wait_for

MIB = 1 << 20
DATA = random_bytes(random.Random(1), 21 * MIB + 12345)     # more than one span


@contextlib.contextmanager
def cluster():
    with Cluster(disks=6, shards=1, up=False) as c:
        c.env["SKUA_LOOPS"] = "3"
        c.up()
        yield c


def threads(pid, name):
    """How often each thread with this name has slept."""
    texts = []
    for status in glob.glob(f"/proc/{pid}/task/*/status"):
        with contextlib.suppress(OSError):      # the thread has ended
            texts.append(Path(status).read_text())
    return [int(text.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for text in texts if text.startswith(f"Name:\t{name}\n")]


def write_in_pieces(path, data, size=MIB):
    with open(path, "wb", 0) as f:
        for at in range(0, len(data), size):
            f.write(data[at:at + size])


@promise
def streams_use_all_loops_and_stay_whole_while_a_disk_is_lost():
    with cluster() as c, concurrent.futures.ThreadPoolExecutor(3) as pool:
        mounts = [c.another_mount("io_uring"), c.another_mount("dev_fuse", "loops=2")]
        sizes = (MIB, 700_001, 128 << 10)
        for n, m in enumerate(mounts):
            list(pool.map(lambda size, m=m, n=n: write_in_pieces(f"{m}/{n}-{size}", DATA, size), sizes))
        for pid, count in ((driver(mounts[0]), 3), (driver(mounts[1]), 2), (c.pid("blocks-0"), 3)):
            slept = threads(pid, "data loop")
            assert len(slept) == count and min(slept) >= 2, slept
        c.kill("blocks-1")
        for n, m in enumerate(reversed(mounts)):
            for got in pool.map(lambda size, m=m, n=n: run("dd", f"if={m}/{n}-{size}", f"bs={size}", "iflag=direct" if size == MIB else "status=none").stdout, sizes):
                assert got == DATA


def read_and_write_in_turn(c, m):
    chance = random.Random(3)
    with open(f"{m}/f", "rb", 0) as f:
        for n in range(60):
            size = chance.choice((1, 5000, 300_001, MIB, 2 * MIB))
            at = chance.choice((chance.randrange(len(DATA)), len(DATA) - size // 2))
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(f.fileno(), size, at) == DATA[at:at + size], (at, size)
            if n % 9 == 0:
                Path(m, "other").write_bytes(DATA[:size])
                assert c.skua("cat", "/other").stdout == DATA[:size]


@promise
def large_and_small_requests_in_turn_get_their_bytes():
    with cluster() as c:
        c.skua("put", "/f", input=DATA)
        for options in (["direct_read_mib=1"], ["loops=1"]):
            read_and_write_in_turn(c, c.another_mount(*options))


@promise
def the_option_zero_copy_is_accepted():
    with cluster() as c:
        c.skua("put", "/f", input=DATA)
        for option in ("zero_copy", "zero_copy=no"):
            assert Path(c.another_mount("loops=1", option), "f").read_bytes() == DATA


@promise
def skua_cp_copies_the_same_bytes_in_and_out():
    with cluster() as c:
        Path(c.scratch, "in").write_bytes(DATA * 3)
        c.skua("cp", f"{c.scratch}/in", "skua:/f")
        c.skua("cp", "skua:/f", f"{c.scratch}/out")
        assert Path(c.scratch, "out").read_bytes() == DATA * 3


@promise
def large_writes_over_bytes_that_are_being_sent_or_read_win():
    with cluster() as c:
        m, chance, wanted = c.another_mount(), random.Random(2), bytearray()
        with open(f"{m}/f", "w+b", 0) as f:
            for _ in range(60):
                at = len(wanted) if chance.random() < 0.7 else max(0, len(wanted) - chance.randrange(3 * MIB))
                data = DATA[chance.randrange(16 * MIB):][:chance.choice((4096, 600_000, MIB, MIB))]
                os.pwrite(f.fileno(), data, at)
                wanted[at:at + len(data)] = data
                if chance.random() < 0.3:
                    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                    assert os.pread(f.fileno(), 2 * MIB, at // 2) == wanted[at // 2:][:2 * MIB]
        assert c.skua("cat", "/f").stdout == wanted


@promise
def a_mount_that_is_told_to_end_while_programs_stream_ends():
    with cluster() as c:
        c.skua("put", "/f", input=DATA)
        for transport in ("io_uring", "dev_fuse", "loops=1"):
            m = c.another_mount(transport)
            pid = driver(m)
            script = f"exec 3< {m}/f; while dd if=/dev/fd/3 of=/dev/null bs=1M iflag=nocache status=none; do echo; done"
            readers = [subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) for _ in range(3)]
            assert all(reader.stdout.readline() for reader in readers)
            os.kill(pid, signal.SIGTERM)
            for reader in readers:
                reader.communicate(timeout=limit(30))
            wait_for(lambda pid=pid: not threads(pid, "coder"), 30, "the end of the driver")
        assert not any("CHECK" in Path(log).read_text() for log in glob.glob(f"{c.dir}/logs/*"))


@promise
def a_wrong_number_of_loops_is_refused_with_its_source():
    with cluster() as c:
        assert b"loops" in c.skua("mount", tempfile.mkdtemp(dir=c.scratch), "-o", "loops=0", check=False).stderr
        c.env["SKUA_LOOPS"] = "1000"
        done = c.skua("ls", "/", check=False)
        c.env["SKUA_LOOPS"] = "1"
        assert done.returncode != 0 and b"SKUA_LOOPS" in done.stderr, done.stderr


if __name__ == "__main__":
    main()
