#!/usr/bin/env python3
"""A mount while too many disks are away: it waits (hard), and can be interrupted; what is lost, or `-o soft`, is EIO."""
import errno, os, signal, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from broken import AWAY, BYTES, Broken
from harness import Cluster, limit, main, promise, slow, wait_for, within


def cat(path):
    return subprocess.Popen(["cat", path], stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def store(path):
    return subprocess.Popen(["dd", "of=" + path, "bs=1M", "conv=fsync", "status=none"], stdin=subprocess.PIPE, stderr=subprocess.PIPE)


def tee(path):  # unlike dd it leaves SIGINT alone: as on NFS, only who dies of a signal is interrupted by it
    return subprocess.Popen(["tee", path], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def feed(process):
    try:
        process.stdin.write(BYTES)
        process.stdin.close()
    except BrokenPipeError:
        pass


def start_readers(b):
    """Readers of all three files, once somebody waits."""
    readers = [cat(f"{b.m}/f{i}") for i in range(3)]
    wait_for(b.waiting, 20, "somebody waiting")
    return readers


@promise
def a_hard_mount_waits_for_disks_says_so_and_goes_on_when_they_are_back():
    with Broken() as b:
        readers = start_readers(b)
        writer = store(f"{b.m}/new")
        feed(writer)
        assert "disk " in b.waiting() and "(blocks-" in b.waiting(), b.waiting()
        assert "waiting for disks" in b.c.status_text()
        assert b.c.log("mount").count("waiting for disks missing=") == 1, "once, whoever waits"
        assert all(p.poll() is None for p in readers + [writer])
        # What needs no disk goes on meanwhile.
        open(f"{b.m}/small", "wb").write(b"s" * 100)
        assert open(f"{b.m}/small", "rb").read() == b"s" * 100 and len(os.listdir(b.m)) >= 4
        b.bring_back()
        with within(15, "going on"):
            for p in readers:
                out, err = p.communicate(timeout=limit(30))
                assert p.returncode == 0 and out == BYTES, (p.returncode, err)
            assert writer.wait(timeout=limit(30)) == 0, writer.stderr.read()
        wait_for(lambda: not b.waiting(), 10, "nobody waiting")
        assert b.c.skua("cat", "/new").stdout == BYTES
        assert b.c.log("mount").count("waiting for disks missing=") == 1


@promise
def who_waits_for_disks_can_be_killed_or_interrupted_at_once():
    with Broken() as b:
        for sign in (signal.SIGINT, signal.SIGKILL):
            readers = start_readers(b)
            # One in close(), the other in fsync(); what they wrote is not lost with them.
            writers = [tee(f"{b.m}/tee-{sign.name}")] + [store(f"{b.m}/dd-{sign.name}") for _ in range(sign == signal.SIGKILL)]
            for writer, name in zip(writers, ("tee", "dd")):
                feed(writer)        # the last bytes may still be in the pipe
                wait_for(lambda: os.path.getsize(f"{b.m}/{name}-{sign.name}") == len(BYTES), 20, "the writer's last bytes")
            for p in readers + writers:
                assert p.poll() is None, p.args
                p.send_signal(sign)
                assert p.wait(timeout=limit(3)) == -sign, p.returncode
        b.bring_back()
        for name in ("tee-SIGINT", "tee-SIGKILL", "dd-SIGKILL"):
            wait_for(lambda: b.c.skua("cat", f"/{name}", check=False).stdout == BYTES, 30, f"what a killed writer had written: {name}")


# Says when it has opened the file, and then uses it once its input ends. SIGUSR1 does it no harm.
PROGRAM = """
import mmap, os, signal, sys
signal.signal(signal.SIGUSR1, lambda *_: None)
fd, page = os.open(sys.argv[1], eval(sys.argv[2])), mmap.mmap(-1, 1 << 20)
print(flush=True)
sys.stdin.read()
exec(sys.argv[3])
"""


def program(path, flags, action):
    process = subprocess.Popen([sys.executable, "-SIc", PROGRAM, path, flags, action], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE)
    assert process.stdout.readline(), process.stderr.read()
    return process


@promise
def direct_readers_and_programs_that_the_driver_cannot_see_can_be_killed():
    with Cluster(disks=3, shards=1, options=("--set", "dead_after=1h")) as c:
        m, blind, blind_device = c.mount(), c.blind_mount(), c.blind_mount("dev_fuse")
        c.skua("put", "/f", input=BYTES[:1 << 20])
        direct = ("os.O_DIRECT", "os.preadv(fd, [page], 0)")
        doomed = [program(f"{m}/f", *direct), program(f"{blind}/f", *direct), program(f"{blind}/f", "0", "os.read(fd, 1)"),
                  program(f"{blind}/new", "os.O_CREAT | os.O_WRONLY", "os.write(fd, page); os.fsync(fd)"),
                  program(f"{blind_device}/open", "os.O_CREAT | os.O_WRONLY", "os.write(fd, page); signal.pause()")]
        survivors = [program(f"{m}/f", *direct), program(f"{blind}/f", *direct)]
        closer = program(f"{blind}/closed", "os.O_CREAT | os.O_WRONLY", "os.write(fd, page); os.close(fd)")
        for n in range(3):
            c.kill(f"blocks-{n}")
        for p in doomed + survivors + [closer]:
            p.stdin.close()
        wait_for(lambda: all("waiting for disks" in c.log(log) for log in ("mount", "blind")), 20, "somebody waiting")
        for p in survivors + [closer]:
            p.send_signal(signal.SIGUSR1)
        for p in doomed:
            assert p.poll() is None, p.stderr.read()
            p.kill()
        for p in doomed:
            assert p.wait(timeout=limit(15)) == -signal.SIGKILL, p.args
        assert closer.wait(timeout=limit(5)) == 1 and b"Input/output error" in closer.stderr.read()
        for n in range(3):
            c.start(f"blocks-{n}")
        for p in survivors:     # Python reads again after EINTR.
            assert p.wait(timeout=limit(30)) == 0, p.stderr.read()
        for name in ("new", "open", "closed"):
            wait_for(lambda: len(c.skua("cat", f"/{name}", check=False).stdout) == 1 << 20, 30, f"what was written to {name}")


@promise
def a_mount_without_its_metadata_servers_waits_says_so_and_goes_on_when_they_are_back():
    with Cluster(disks=3, shards=2) as c:
        m = c.mount()
        open(f"{m}/f", "wb").write(b"x" * 100)
        waiting = lambda: c.status()["mounts"][0]["waiting"]
        c.kill("shard-0")
        programs = [subprocess.Popen(["ls", m], stdout=subprocess.PIPE), tee(f"{m}/new"), tee(f"{m}/newer")]
        for p in programs[1:]:
            p.stdin.write(b"y" * 100)
            p.stdin.close()
        wait_for(waiting, 20, "somebody waiting")
        assert "shard 0" in waiting(), waiting()
        assert "waiting for metadata servers" in c.status_text()
        assert all(p.poll() is None for p in programs)
        assert c.log("mount").count("waiting for metadata servers") == 1, "once, whoever waits"
        c.start("shard-0")
        assert all(p.wait(timeout=limit(20)) == 0 for p in programs)
        assert b"f\n" in programs[0].stdout.read()
        wait_for(lambda: not waiting(), 10, "nobody waiting")
        # The mount's own question for free space may be answered later than the programs.
        assert wait_for(lambda: c.log("mount").count("nobody waits for metadata servers any more"), 20, "the line in the log") == 1
        assert c.skua("cat", "/newer").stdout == b"y" * 100


@promise
def what_is_on_disks_that_are_declared_dead_is_eio_at_once():
    with Broken() as b:
        disks = {d["server"]: d["id"] for d in b.c.status()["disks"]}
        readers = start_readers(b)
        for i in AWAY:
            b.c.skua("admin", "confirm-dead", "--disk", disks[f"blocks-{i}"], "--force")
        with within(8, "the errors of those who waited"):
            for p in readers:
                out, err = p.communicate(timeout=limit(20))
                assert p.returncode == 1 and b"Input/output error" in err, (p.returncode, err)
        started = time.monotonic()
        try:
            open(b.m + "/f0", "rb").read()
            raise AssertionError("read what is lost")
        except OSError as e:
            assert e.errno == errno.EIO, e
        assert time.monotonic() - started < limit(5), time.monotonic() - started
        writer = store(f"{b.m}/new")
        feed(writer)
        assert writer.wait(timeout=limit(20)) == 1 and b"Input/output error" in writer.stderr.read()


@promise
@slow
def a_soft_mount_gives_eio_after_its_timeout():
    with Broken("-o", "soft,timeout=40") as b:      # longer than the default, so that no upper limit has to show that it counts
        for i in range(2):
            started = time.monotonic()
            try:
                open(f"{b.m}/f{i}", "rb").read()
                raise AssertionError("read what is not there")
            except OSError as e:
                assert e.errno == errno.EIO, e
            took = time.monotonic() - started
            assert took < limit(45) and (i > 0 or took > 37), f"{took:.1f} s"
        writer = store(f"{b.m}/new")
        feed(writer)
        assert writer.wait(timeout=limit(130)) == 1 and b"Input/output error" in writer.stderr.read()
        assert not b.waiting()


main()
