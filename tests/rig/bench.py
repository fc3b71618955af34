#!/usr/bin/env python3
"""Measures SkuaFS on slow disks and links (rig.sh), and checks that it survives faults there. It needs root and about six minutes.

    make bench-rig [PARTS="large small slow shared delay walk mirror programs tls faults"] [RECORD=1]

A missed bound is only reported. Wrong bytes, a failed command, and a read that was not cold end the run with an error.
"""
import argparse, concurrent.futures, contextlib, json, os, pathlib, re, signal, sys, time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from rig import MIB, READ_LIMIT, WRITE_LIMIT, Rig, parallel, read, verify, write
from harness import BUILD, ROOT, run, wait_for

GIB = 1024 * MIB
SETTLE_S = 4        # block servers prepare space and update their indexes after a write has returned


def at_least(what, value, bound, unit=""):
    return what, f"{value:.2f}{unit}", f">= {bound}", value >= bound


def at_most(what, value, bound, unit=""):
    return what, f"{value:.2f}{unit}", f"<= {bound}", value <= bound


def seconds(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def speed(work):
    """MB/s of a function that returns its bytes."""
    began = time.monotonic()
    return work() / (time.monotonic() - began) / 1e6


def large(rig):
    def share(what, trace, limit, bound):
        mb_s = GIB / trace.seconds / 1e6
        return at_least(f"{what} / the rig's limit", mb_s / limit, bound, f" ({mb_s:.0f} MB/s)")
    writers = {"`skua cp`": lambda source, name: rig.skua("cp", source, "skua:/" + name),
               "the mount": lambda source, name: write(f"{rig.mnt}/{name}", os.path.getsize(source))}
    readers = {"`skua cp`": lambda name: rig.skua("cp", "skua:/" + name, "/dev/null"), "the mount": lambda name: read(f"{rig.mnt}/{name}")}
    cases = [(way, n, f"{way}, {n} stream{'s' * (n > 1)}", f"large{k}.{n}") for n in (1, 8) for k, way in enumerate(writers)]
    source = rig.work + "/source"
    for way, n, what, name in cases:
        write(source, GIB // n)
        with rig.traced(SETTLE_S) as trace:
            parallel(lambda i: writers[way](source, f"{name}.{i}"), n)
        yield share("writing with " + what, trace, WRITE_LIMIT, 0.85)
        if n == 1:
            yield at_most(f"`hdd_s` for writing 1 GiB with {way}", trace.hdd_s, 13)
    rig.make_cold()
    for way, n, what, name in cases:
        with rig.traced() as trace:
            parallel(lambda i: readers[way](f"{name}.{i}"), n)
        assert trace.read_bytes >= GIB, f"the disks read only {trace.read_bytes} bytes"
        yield share("cold reading with " + what, trace, READ_LIMIT, 0.8)
        if n == 1:
            yield at_most(f"`hdd_s` for reading 1 GiB with {way}", trace.hdd_s, 7.5)


def small(rig):
    count = 160
    paths = lambda name: [f"{rig.mnt}/{name}.{i}" for i in range(count)]
    for writers, bound in ((1, 6), (16, 3)):
        with rig.traced(SETTLE_S) as trace:
            parallel(lambda w: [write(p, 10**6) for p in paths(f"1M{writers}")[w::writers]], writers)
        yield at_most(f"flushes for a file of 1 MB, {writers} writer{'s' * (writers > 1)}", trace.flushes / count, bound)
    parallel(lambda w: [write(p, 200_000) for p in paths("200K")[w::8]], 8)
    rig.make_cold()
    for what, name, bound in (("200 KB", "200K", 1), ("1 MB", "1M1", 4)):
        with rig.traced() as trace:
            size = sum(map(read, paths(name)))
        assert trace.read_bytes >= size, f"the disks read only {trace.read_bytes} of {size} bytes"
        yield at_most(f"disk requests to read a file of {what}", trace.reads / count, bound)


@contextlib.contextmanager
def slowed(rig, part):
    """Machine 5 keeps no metadata."""
    rig.do(*(("disk", 5, 0, 2, 10) if part == "disk" else ("link", 5, 40)))
    try:
        yield
    finally:
        rig.do("disk", 5, 0, 20, 100)
        rig.do("link", 5, 400)


def slow(rig):
    path = rig.mnt + "/slow"
    named = lambda: [f"{t['server']}: {t['text']}" for t in rig.status()["troubles"] if "times as long" in t["text"]]
    write(path, GIB)
    assert not named(), f"the hardware is even, but status says {named()}"
    rig.make_cold()
    even = speed(lambda: read(path))
    for part, words in (("disk", r"blocks-m5: Disk \d+ needs"), ("link", "blocks-m5: It needs")):
        rig.make_cold()
        with slowed(rig, part):
            yield at_least(f"reading with one {part} ten times slower / even hardware", speed(lambda: read(path)) / even, 0.8)
            mb_s = speed(lambda: write(f"{path}.{part}", 256 * MIB))
            if part == "link":
                assert rig.status()["space"]["endangered_files"] == 0, "the writer has left out blocks"
                yield at_least("writing with that link, which allows 19 MB/s", mb_s, 17, " MB/s")
            said = named()
            right = len(said) == 1 and bool(re.match(words, said[0]))
            yield f"`skua status` names that {part}, and nothing else", "yes" if right else f"no: {said}", "yes", right
        verify(f"{path}.{part}", 256 * MIB)


def shared(rig):
    size, points = 200 * 10**6, [f"{rig.work}/mnt{n}" for n in range(8)]
    write(rig.mnt + "/shared", size)
    rig.make_cold()
    with contextlib.ExitStack() as mounts:
        for point in points:
            os.mkdir(point)
            rig.do("on", "c", "skua-fuse", point)
            mounts.callback(run, "umount", "-l", point)
        with rig.traced() as trace:
            parallel(lambda n: read(points[n] + "/shared"), len(points))
    assert trace.read_bytes >= size, f"the disks read only {trace.read_bytes} bytes"
    yield at_most("8 mounts read the same 200 MB: bytes from the disks / the file", trace.read_bytes / size, 1.5)


def delay(rig):
    top = rig.mnt + "/delay"
    deep = top + "/a/b/c/d/e/f/g/h"
    python = "/usr/bin/python3"
    run(python, "-m", "pip", "install", "-q", "--target", rig.work + "/site", "numpy==2.2.6", timeout=300)
    rig.do("mount", "durable=fsync")
    os.makedirs(deep)
    os.mkdir(top + "/many")
    for path in (deep + "/file", *(f"{top}/many/{i}" for i in range(1000))):
        with open(path, "wb") as f:
            f.write(bytes(4096))
    run("cp", "-r", rig.work + "/site", top, timeout=300)

    def second_import():
        rig.do("mount")
        env = dict(os.environ, PYTHONPATH=top + "/site", OPENBLAS_NUM_THREADS="1", PYTHONDONTWRITEBYTECODE="1")
        return [seconds(lambda: run(python, "-c", "import numpy", env=env)) for _ in range(2)][1]
    near = second_import()
    rig.do("delay", 2000)
    try:
        yield at_most("with 2 ms more round trip: second `import numpy` / without the delay", second_import() / near, 2.2)
        rig.do("mount")
        os.listdir(top)
        yield at_most("the same: first `ls -l` of 1,000 files", seconds(lambda: run("ls", "-l", top + "/many")), 0.3, " s")
        took = []
        for _ in range(11):
            time.sleep(0.15)
            took.append(seconds(lambda: os.stat(deep + "/file")))
        yield at_most("the same: `stat` eight directories deep, again after 0.15 s (a request takes 2 ms)", 1000 * sorted(took)[5], 1, " ms")
    finally:
        rig.do("delay", 0)


def walk(rig):
    directories, round_trip_s = 2000, 0.002
    for width in (2, 12, directories):
        paths = [f"{rig.work}/walk/{width}"]
        for n in range(1, directories):
            paths.append(f"{paths[(n - 1) // width]}/{n}")
        for path in paths:
            os.makedirs(path)
            pathlib.Path(path, "file").touch()
    rig.skua("cp", "-r", rig.work + "/walk", "skua:/walk")
    rig.do("delay", int(round_trip_s * 1e6))
    try:
        for command in ("du", "find"):
            for width in (2, 12, directories):
                took = sorted(seconds(lambda: rig.skua(command, f"/walk/{width}")) for _ in range(3))[1]
                yield at_most(f"`skua {command}` of 2,000 directories, {width:,} in each, 2 ms away / a round trip for each",
                              took / (directories * round_trip_s), 0.25)
    finally:
        rig.do("delay", 0)


def mirror(rig):
    """The rig is the source. The mirror and its target, a local cluster, are behind the client's link."""
    site, key, small_files = rig.work + "/site-b", rig.work + "/source.conf", 30_000
    local = lambda *words: rig.skua(*words, "--config", site + "/skua.conf")
    rig.skua("admin", "key", "add", "mirror", "--rights", "policy,purge", "-o", key)
    rig.skua("cluster", "up", "--dir", site, "--disks", 6, "--shards", 4)
    for volume in ("/mirror-large", "/mirror-huge", "/mirror-small"):
        rig.skua("volume", "create", volume)
        local("volume", "create", volume)
    parallel(lambda n: write(f"{rig.mnt}/mirror-large/{n}", 256 * MIB), 4)
    write(f"{rig.mnt}/mirror-huge/file", 1100 * MIB)
    for n in range(small_files):
        os.makedirs(f"{rig.work}/small/{n % 100}", exist_ok=True)
        pathlib.Path(f"{rig.work}/small/{n % 100}/{n}").write_bytes(os.urandom(4096))
    rig.skua("cp", "-r", rig.work + "/small", "skua:/mirror-small/files")
    copy = lambda volume: json.loads(rig.skua("mirror", volume, "--config", key, "--to", f"{site}/skua.conf:{volume}", "--state", site + "-state", "--json"))
    rig.do("link", "c", 400)
    rig.do("delay", 50_000)
    try:
        done = copy("/mirror-large")
        yield at_least("a mirror's first copy over 400 Mbit/s with 50 ms and TLS: large files / the link", done["bytes"] / done["seconds"] / 50e6, 0.8)
        done = copy("/mirror-huge")
        yield at_least("the same: one file of over 1 GiB, which is copied in steps / the link", done["bytes"] / done["seconds"] / 50e6, 0.8)
        done = copy("/mirror-small")
        yield at_least("the same: files of 4 KiB", done["files"] / done["seconds"], 1000, "/s")
    finally:
        rig.do("delay", 0)
        rig.do("link", "c", 2000)
        rig.skua("cluster", "down", "--dir", site)


def programs(rig):
    """Python on the client's machine, with cold servers."""
    def python_s(script):
        start = "import random, skuafs, time; fs = skuafs.SkuaFileSystem(); began = time.monotonic()"
        return float(rig.do("on", "c", "env", f"PYTHONPATH={ROOT}/client/python:{ROOT}/build/python-clients", "PYTHONDONTWRITEBYTECODE=1",
                            f"SKUA_LIBRARY={os.path.abspath(rig.build)}/libskua.so.1",
                            sys.executable, "-c", f"{start}\n{script}\nprint(time.monotonic() - began)"))
    names = [f"/sample.{n * 7919 % 2000}" for n in range(2000)]
    write(rig.mnt + "/programs", GIB)
    parallel(lambda w: [write(rig.mnt + name, 100_000) for name in sorted(names)[w::16]], 16)
    rig.make_cold()
    copied_s = seconds(lambda: rig.skua("cp", "skua:/programs", "/dev/null"))
    rig.make_cold()
    yield at_least("Python reads a large file / `skua cp` out", copied_s / python_s("f = fs.open('/programs')\nwhile f.read(4 << 20): pass"), 0.8)
    cat_s = python_s(f"names = {names}\nfor n in range(0, len(names), 250): fs.cat(names[n:n + 250])")
    yield at_least("Python's `cat` of files of 100 KB / the 1,200 requests a second of the disks", len(names) / cat_s / 1200, 0.8)
    rig.make_cold()
    with rig.traced() as trace:
        python_s("f = fs.open('/programs')\nfor n in range(100): f.seek(n * 37 % 100 * 10**7 + 1); f.read(100_000)")
    yield at_most("Python reads 100 KB at 100 places of a file: bytes from the disks / bytes read", trace.read_bytes / 10**7, 1.5)


def tls(rig):
    """The client demands TLS, and the servers follow."""
    key, rates = pathlib.Path(rig.work, "m1/etc/skua/client.key"), {}
    text = key.read_text(encoding="utf-8")
    for demand in ("yes", "no"):
        key.write_text(f"{text}tls = {demand}\n", encoding="utf-8")
        rig.do("mount")
        path = f"{rig.mnt}/tls-{demand}"
        written = speed(lambda: write(path, GIB))
        rig.make_cold()
        rates[demand] = written, speed(lambda: read(path))
    for n, what in enumerate(("writing", "cold reading")):
        yield at_least(f"{what} with the mount, with TLS / without", rates["yes"][n] / rates["no"][n], 0.95)


def faults(rig):
    size = 512 * MIB

    def kill_blocks():
        for pid in rig.pids("skua-blocks", 4):
            os.kill(pid, signal.SIGKILL)

    def kill_machine():
        for pid in (p for role in ("registry", "cdc", "shard", "blocks") for p in rig.pids("skua-" + role, 2)):
            os.kill(pid, signal.SIGKILL)

    def cut_link():
        rig.do("on", "switch", "ip", "link", "set", "to6", "down")
        time.sleep(12)
        rig.do("on", "switch", "ip", "link", "set", "to6", "up")
    for what, fault in (("a block server is killed", kill_blocks), ("all servers of a machine are killed", kill_machine),
                        ("a link is cut for 12 s", cut_link)):
        path, took = f"{rig.mnt}/{fault.__name__}", []
        for work in (write, verify):
            rig.do("mount")
            with concurrent.futures.ThreadPoolExecutor(1) as thread:
                working = thread.submit(seconds, lambda: work(path, size))
                time.sleep(1)
                fault()
                took.append(working.result())
            rig.await_disks()
        yield f"512 MiB are written, and read back, while {what}", "{:.0f} s, {:.0f} s".format(*took), "the same bytes", True
    wait_for(lambda: rig.status()["healthy"], 360, "a healthy cluster")
    rig.skua("admin", "fsck")


def record(rows):
    commit = run("git", "rev-parse", "--short", "HEAD", cwd=ROOT).stdout.decode().strip()
    table = f"Taken {time.strftime('%Y-%m-%d')}, {commit}.\n\n| what | value | goal | reached |\n|---|---|---|---|\n"
    table += "".join(f"| {what} | {value} | {bound} | {'yes' if holds else 'no'} |\n" for what, value, bound, holds in rows)
    with open(ROOT + "/docs/reference/benchmarks.md", "r+", encoding="utf-8") as f:
        text = re.sub(r"(?<=<!-- rig figures -->\n).*(?=<!-- end of rig figures -->)", lambda _: table, f.read(), flags=re.S)
        f.seek(0)
        f.truncate()
        f.write(text)


def main():
    parts = {part.__name__: part for part in (large, small, slow, shared, delay, walk, mirror, programs, tls, faults)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", help=", ".join(parts) + " (default: all)")
    parser.add_argument("--build", default=BUILD, help="folder of the programs")
    parser.add_argument("--record", action="store_true", help="write the table of all parts into docs/reference/benchmarks.md")
    args = parser.parse_args()
    if set(args.parts) - set(parts):
        parser.error("the parts are " + ", ".join(parts))
    if args.record and args.parts:
        parser.error("--record needs all parts, so name none")
    if os.geteuid() != 0 or not os.path.isdir("/sys/fs/cgroup/blkio"):
        sys.exit("The rig needs root, and the blkio controller of cgroup v1 at /sys/fs/cgroup/blkio.")
    signal.signal(signal.SIGTERM, signal.default_int_handler)       # so that the rig is removed
    rows = []
    with Rig(args.build) as rig:
        for name in args.parts or parts:
            for what, value, bound, holds in parts[name](rig):
                print(f"{what:85} {value:18} {bound:15} {'holds' if holds else 'DOES NOT HOLD'}", flush=True)
                rows.append((what, value, bound, holds))
    if args.record:
        record(rows)


main()
