#!/usr/bin/env python3
"""What others see of a mount, and when: a file appears whole, at close or fsync; what was acknowledged stays."""
import errno, hashlib, mmap, os, random, signal, subprocess, sys, threading, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, random_bytes, require_mount, run, wait_for

cluster = None


def shared():
    global cluster
    require_mount()
    if cluster is None:
        cluster = Cluster()
        cluster.mount()
    return cluster


def fresh(name):
    path = os.path.join(shared().mounted, name)
    os.mkdir(path)
    return path


def outside(path):
    """What another client reads there; None if there is nothing."""
    done = cluster.skua("cat", "/" + os.path.relpath(path, cluster.mounted), check=False)
    if done.returncode == 0:
        return done.stdout
    assert b"no such" in done.stderr.lower(), done.stderr
    return None


class Second:
    """A second mount of the same cluster, with options."""
    def __init__(self, c, *options):
        self.point = os.path.join(c.scratch, "mnt-%d" % random.randrange(10**9))
        os.mkdir(self.point)
        read, write = os.pipe()
        options = [x for o in options for x in ("-o", o)]
        self.log = open(self.point + ".log", "wb")
        self.process = subprocess.Popen([c.binary("skua-fuse"), "--config", os.path.join(c.dir, "skua.conf"), "--ready-fd", str(write), *options, self.point],
                                        pass_fds=[write], stdout=self.log, stderr=self.log)
        os.close(write)
        with os.fdopen(read) as f:
            line = f.readline()
        assert line.startswith("ok"), line

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(limit(30))
        run("umount", "-l", self.point, check=False)
        self.log.close()


@promise
def nobody_sees_half_a_file_and_everybody_sees_it_after_close():
    d = fresh("whole")
    data = os.urandom(5 << 20)
    with open(f"{d}/f", "wb") as f:
        for i in range(0, len(data), 1 << 20):
            f.write(data[i:i + (1 << 20)])
            f.flush()
        assert os.stat(f"{d}/f").st_size == len(data)      # here at once
        assert os.listdir(d) == ["f"]
        with open(f"{d}/f", "rb") as g:
            assert g.read() == data
        assert outside(f"{d}/f") is None
    assert outside(f"{d}/f") == data


@promise
def fsync_publishes_and_an_edit_appears_whole():
    d = fresh("fsync")
    with open(f"{d}/f", "wb") as f:
        f.write(b"a" * 100_000)
        f.flush()
        os.fsync(f.fileno())
        assert outside(f"{d}/f") == b"a" * 100_000
        f.seek(10)
        f.write(b"b" * 50)
        f.flush()
        f.seek(90_000)
        f.write(b"c" * 20_000)
        f.flush()
        assert outside(f"{d}/f") == b"a" * 100_000
    assert outside(f"{d}/f") == b"a" * 10 + b"b" * 50 + b"a" * 89_940 + b"c" * 20_000


@promise
def a_shells_redirection_does_not_publish_an_empty_file():
    d = fresh("shell")
    script = f"exec > {d}/f; /bin/true; touch {d}/../mark; while [ ! -e {d}/go ]; do /bin/true; done; echo data"
    p = subprocess.Popen(["sh", "-c", script])
    wait_for(lambda: os.path.exists(f"{d}/../mark"))
    assert os.path.exists(f"{d}/f")
    assert outside(f"{d}/f") is None
    open(f"{d}/go", "w").close()
    p.wait(limit(30))
    assert outside(f"{d}/f") == b"data\n"
    run("sh", "-c", f"echo one > {d}/g; echo two >> {d}/g; (echo three; echo four) >> {d}/g")
    assert outside(f"{d}/g") == b"one\ntwo\nthree\nfour\n"


@promise
def a_childs_exit_does_not_publish_its_parents_file():
    d = fresh("child")
    with open(f"{d}/f", "wb") as f:
        f.write(b"head ")
        f.flush()
        subprocess.run(["echo", "body"], stdout=f, check=True)
        assert outside(f"{d}/f") is None
    assert outside(f"{d}/f") == b"head body\n"


@promise
def what_a_daemon_left_open_is_published_when_it_dies():
    d = fresh("daemon")
    p = subprocess.Popen(["bash", "-c", f"exec > {d}/log; echo begun; exec sleep 1000"])
    wait_for(lambda: os.path.exists(f"{d}/log") and os.path.getsize(f"{d}/log") > 0)
    p.kill()
    p.wait()
    wait_for(lambda: outside(f"{d}/log") == b"begun\n", 20, "the log")


@promise
def o_excl_is_decided_between_machines():
    d = fresh("excl")
    fd = os.open(f"{d}/lock", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
    done = cluster.skua("stat", "/excl/lock", check=False)
    assert done.returncode == 0, "an exclusive create is everybody's at once"
    with Second(cluster) as other:
        try:
            os.open(f"{other.point}/excl/lock", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
            raise AssertionError("two have it")
        except FileExistsError:
            pass
    os.write(fd, b"mine")
    os.close(fd)
    assert outside(f"{d}/lock") == b"mine"


@promise
def plain_creates_of_one_name_on_two_mounts_merge_or_replace():
    d = fresh("both")
    with Second(cluster) as other:
        a = os.open(f"{d}/f", os.O_CREAT | os.O_WRONLY)
        b = os.open(f"{other.point}/both/f", os.O_CREAT | os.O_WRONLY)
        os.pwrite(a, b"AAAA", 0)
        os.pwrite(b, b"BBBB", 4)
        os.close(a)
        os.close(b)
        assert outside(f"{d}/f") == b"AAAABBBB"
        a = os.open(f"{d}/g", os.O_CREAT | os.O_WRONLY | os.O_TRUNC)
        b = os.open(f"{other.point}/both/g", os.O_CREAT | os.O_WRONLY | os.O_TRUNC)
        os.write(a, b"long and old")
        os.write(b, b"new")
        os.close(a)
        os.close(b)
        assert outside(f"{d}/g") == b"new"


@promise
def appends_of_two_mounts_both_stay():
    d = fresh("append")
    with Second(cluster) as other:
        places = [f"{d}/log", f"{other.point}/append/log"]
        open(places[0], "w").close()
        wait_for(lambda: os.path.exists(places[1]))

        def append(which):
            for i in range(30):
                with open(places[which], "a") as f:
                    f.write(f"{which} {i}\n")
        threads = [threading.Thread(target=append, args=(w,)) for w in (0, 1)]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        lines = outside(places[0]).decode().splitlines()
        assert sorted(lines) == sorted(f"{w} {i}" for w in (0, 1) for i in range(30)), lines
        for w in (0, 1):
            assert [x for x in lines if x.startswith(f"{w} ")] == [f"{w} {i}" for i in range(30)]


@promise
def open_sees_what_another_mount_closed():
    d = fresh("cto")
    with Second(cluster) as other:
        for i in range(20):
            with open(f"{d}/f", "w") as f:
                f.write(f"version {i}")
            with open(f"{other.point}/cto/f") as f:
                assert f.read() == f"version {i}"


@promise
def an_unlinked_open_file_stays_readable():
    d = fresh("unlinked")
    data = os.urandom(3 << 20)
    with open(f"{d}/f", "wb") as f:
        f.write(data)
    with open(f"{d}/f", "rb") as f, open(f"{d}/f", "r+b") as g:
        os.unlink(f"{d}/f")
        g.seek(100)
        g.write(b"changed")
        g.flush()
        assert not os.path.exists(f"{d}/f")
        assert f.read() == data[:100] + b"changed" + data[107:]
        assert os.fstat(f.fileno()).st_nlink == 0
    with open(f"{d}/never", "w+b") as f:       # one that nobody else ever saw
        f.write(data)
        os.unlink(f"{d}/never")
        f.seek(0)
        assert f.read() == data
    assert outside(f"{d}/never") is None
    with open(f"{d}/r", "wb") as f:
        f.write(b"old")
    with open(f"{d}/r", "rb") as f:
        with open(f"{d}/r2", "wb") as g:
            g.write(b"new")
        os.rename(f"{d}/r2", f"{d}/r")
        assert f.read() == b"old"
        assert open(f"{d}/r", "rb").read() == b"new"


@promise
def large_files_may_be_written_in_any_order():
    d = fresh("large")
    r = random.Random(5)
    size = 100 << 20
    with open(f"{d}/f", "w+b") as f:
        model = bytearray(size)
        for at in range(0, size, 1 << 20):
            block = random_bytes(r, 1 << 20)
            f.write(block)
            model[at:at + (1 << 20)] = block
        for _ in range(200):                            # what was sent already is changed
            at, block = r.randrange(size - 5000), r.randbytes(r.randrange(1, 5000))
            f.seek(at)
            f.write(block)
            model[at:at + len(block)] = block
        f.seek(0)
        f.write(b"header")
        model[:6] = b"header"
        f.flush()
        f.seek(0)
        assert hashlib.sha256(f.read()).digest() == hashlib.sha256(model).digest()
    assert hashlib.sha256(outside(f"{d}/f")).digest() == hashlib.sha256(model).digest()


@promise
def more_than_fits_in_memory_is_kept_on_disk_until_it_is_committed():
    shared()
    fresh("spill")
    r = random.Random(6)
    with Second(cluster, "dirty_mib=4") as other:
        path = f"{other.point}/spill/f"
        size = 60 << 20
        model = bytearray(size)
        with open(path, "w+b") as f:
            for at in list(range(0, size, 1 << 20))[::-1]:     # backwards, so that nothing can be sent
                block = random_bytes(r, 1 << 20)
                f.seek(at)
                f.write(block)
                model[at:at + (1 << 20)] = block
            f.seek(0)
            assert hashlib.sha256(f.read()).digest() == hashlib.sha256(model).digest()
        assert hashlib.sha256(outside(f"{cluster.mounted}/spill/f")).digest() == hashlib.sha256(model).digest()


@promise
def what_was_sent_and_let_go_of_is_read_back_and_changed():
    shared()
    fresh("letgo")
    r = random.Random(8)
    size = 160 << 20
    with Second(cluster, "dirty_mib=64") as other:
        for name in ("new", "taken"):
            path = f"{other.point}/letgo/{name}"
            model = bytearray(size)
            with os.fdopen(os.open(path, os.O_CREAT | os.O_RDWR), "w+b") as f:
                for at in range(0, size, 1 << 20):
                    block = random_bytes(r, 1 << 20)
                    f.write(block)
                    model[at:at + (1 << 20)] = block
                f.flush()
                for _ in range(30):
                    at, block = r.randrange(size - 5000), r.randbytes(r.randrange(1, 5000))
                    f.seek(at)
                    f.write(block)
                    model[at:at + len(block)] = block
                f.flush()
                with open("/proc/sys/vm/drop_caches", "w") as drop:
                    drop.write("1")
                f.seek(0)
                assert hashlib.sha256(f.read(90 << 20)).digest() == hashlib.sha256(model[:90 << 20]).digest()
                if name == "taken":         # somebody else was first: the bytes go over theirs
                    cluster.skua("put", "/letgo/taken", input=b"old" * (size // 3 + 100))
                    model += (b"old" * (size // 3 + 100))[size:]
            assert hashlib.sha256(outside(f"{cluster.mounted}/letgo/{name}")).digest() == hashlib.sha256(model).digest(), name
            os.unlink(path)


@promise
def holes_cost_nothing():
    d = fresh("holes")
    with open(f"{d}/f", "wb") as f:
        f.write(b"begin")
        f.seek(10 << 30)
        f.write(b"end")
    st = os.stat(f"{d}/f")
    assert st.st_size == (10 << 30) + 3 and st.st_blocks * 512 < 40 << 20, st
    with open(f"{d}/f", "rb") as f:
        assert f.read(5) == b"begin"
        assert os.lseek(f.fileno(), 1 << 30, os.SEEK_DATA) > 1 << 30
        f.seek(10 << 30)
        assert f.read() == b"end"
    os.truncate(f"{d}/f", 20 << 30)
    os.truncate(f"{d}/f", 5)
    assert open(f"{d}/f", "rb").read() == b"begin"


@promise
def mapped_memory_reaches_the_file():
    d = fresh("mmap")
    with open(f"{d}/f", "w+b") as f:
        f.truncate(1 << 20)
        with mmap.mmap(f.fileno(), 1 << 20) as m:
            m[0:5] = b"first"
            m[500_000:500_006] = b"middle"
            m.flush()
            assert os.pread(f.fileno(), 6, 500_000) == b"middle"
            m[-4:] = b"last"
    got = outside(f"{d}/f")
    assert got[:5] == b"first" and got[500_000:500_006] == b"middle" and got[-4:] == b"last" and len(got) == 1 << 20


@promise
def an_error_that_comes_late_comes_from_close():
    d = fresh("late")
    fd = os.open(f"{d}/f", os.O_CREAT | os.O_WRONLY)
    os.write(fd, b"late")
    cluster.skua("mkdir", "/late/f")
    try:
        os.close(fd)
        raise AssertionError("close knew nothing of it")
    except OSError as e:
        assert e.errno == errno.EISDIR, e
    assert cluster.skua("ls", "/late/f").stdout == b""


@promise
def names_of_ours_are_counted_renamed_linked_and_dropped():
    d = fresh("ours")
    os.mkdir(f"{d}/sub")
    f = open(f"{d}/sub/f", "wb")
    f.write(b"1")
    f.flush()
    try:
        os.rmdir(f"{d}/sub")
        raise AssertionError("a directory with a name in it went")
    except OSError as e:
        assert e.errno == errno.ENOTEMPTY
    os.chmod(f"{d}/sub/f", 0o600)
    os.utime(f"{d}/sub/f", ns=(5, 10**18))
    st = os.stat(f"{d}/sub/f")
    assert (st.st_mode & 0o777, st.st_mtime_ns, st.st_size) == (0o600, 10**18, 1)
    os.rename(f"{d}/sub/f", f"{d}/g")
    assert outside(f"{d}/g") == b"1"
    assert os.stat(f"{d}/g").st_mtime_ns == 10**18
    f.write(b"2")
    f.close()
    assert outside(f"{d}/g") == b"12"
    os.rmdir(f"{d}/sub")
    f = open(f"{d}/h", "wb")
    os.link(f"{d}/h", f"{d}/h2")
    assert os.stat(f"{d}/h2").st_nlink == 2
    f.close()
    fd = os.open(d, os.O_RDONLY)
    g = open(f"{d}/byfsync", "wb")
    g.write(b"x")
    g.flush()
    os.fsync(fd)
    assert outside(f"{d}/byfsync") == b"x"
    os.close(fd)
    g.close()


@promise
def times_and_modes_do_not_change_at_close():
    d = fresh("times")
    fd = os.open(f"{d}/f", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600)
    os.write(fd, b"x")
    os.utime(fd, ns=(10**18, 10**18 + 7))
    os.fchmod(fd, 0o640)
    before = os.fstat(fd)
    os.close(fd)
    after = os.stat(f"{d}/f")
    assert (before.st_mode, before.st_mtime_ns, before.st_atime_ns) == (after.st_mode, after.st_mtime_ns, after.st_atime_ns)
    assert after.st_mode & 0o777 == 0o640 and after.st_mtime_ns == 10**18 + 7
    with Second(cluster) as other:
        st = os.stat(f"{other.point}/times/f")
        assert (st.st_mode & 0o777, st.st_mtime_ns, st.st_atime_ns, st.st_size) == (0o640, 10**18 + 7, 10**18, 1)
    with open(f"{d}/g", "wb") as f:
        f.write(b"y" * 200_000)
        f.flush()
        before = os.fstat(f.fileno()).st_mtime_ns
    assert os.stat(f"{d}/g").st_mtime_ns == before


@promise
def sigterm_commits_what_is_open():
    shared()
    fresh("term")
    other = Second(cluster)
    f = open(f"{other.point}/term/f", "wb")
    f.write(os.urandom(100))
    f.flush()
    told = time.monotonic()
    other.process.terminate()
    assert other.process.wait(limit(40)) == 0
    assert time.monotonic() - told < limit(4)      # somebody has it open: a second's grace
    assert len(outside(f"{cluster.mounted}/term/f")) == 100
    assert "leaving while it is open path=/term/f descriptors=1" in open(other.log.name).read()
    f.write(b"more")
    try:
        f.close()
        raise AssertionError("no error for what comes too late")
    except OSError:
        pass
    run("umount", "-l", other.point, check=False)


@promise
def async_close_answers_at_once_and_loses_nothing():
    shared()
    fresh("async")
    with Second(cluster, "async_close") as other:
        for i in range(200):
            with open(f"{other.point}/async/f{i}", "w") as f:
                f.write(str(i))
        for i in range(40):     # as rsync does, while the file is still being committed
            path = f"{other.point}/async/copy{i}"
            with open(path + ".new", "xb") as f:
                f.write(b"x" * 3000)
            os.utime(path + ".new", (10**9, 10**9))
            os.chmod(path + ".new", 0o640)
            os.rename(path + ".new", path)
        run("umount", other.point)
        assert other.process.wait(limit(60)) == 0
    for i in range(40):
        there = os.stat(f"{cluster.mounted}/async/copy{i}")
        assert (there.st_mtime, there.st_mode & 0o777) == (10**9, 0o640), there
    for i in (0, 57, 199):
        assert outside(f"{cluster.mounted}/async/f{i}") == str(i).encode()


@promise
def drop_on_kill_forgets_what_a_killed_writer_left():
    shared()
    fresh("drop")
    with Second(cluster, "drop_on_kill") as other:
        d = f"{other.point}/drop"
        p = subprocess.Popen(["bash", "-c", f"exec > {d}/half; echo half; exec sleep 1000"])
        wait_for(lambda: os.path.exists(f"{d}/half") and os.path.getsize(f"{d}/half") > 0)
        p.kill()
        # Not waited for yet: once nobody remembers how it ended, the driver cannot know either.
        wait_for(lambda: not os.path.exists(f"{d}/half"), 20, "its end")
        p.wait()
        assert outside(f"{cluster.mounted}/drop/half") is None


@promise
def who_waits_for_a_server_that_is_away_can_be_killed_and_goes_on_when_it_is_back():
    require_mount()
    with Cluster(shards=1) as c:
        m = c.mount()
        # Two directories: in one, the kernel itself lets the second wait for the first, whatever signals come.
        for name in ("x", "y"):
            os.mkdir(f"{m}/{name}")
        c.kill("shard-0")
        killed = subprocess.Popen(["mkdir", f"{m}/x/a"], stderr=subprocess.DEVNULL)
        waiting = subprocess.Popen(["mkdir", f"{m}/y/b"], stderr=subprocess.DEVNULL)
        try:
            killed.wait(1)
            raise AssertionError("it did not wait")
        except subprocess.TimeoutExpired:
            pass
        killed.kill()
        killed.wait(limit(10))
        assert waiting.poll() is None
        c.start("shard-0")
        assert waiting.wait(limit(60)) == 0
        assert os.path.isdir(f"{m}/y/b")


@promise
def a_mount_that_has_lost_two_disks_reads_and_writes():
    require_mount()
    with Cluster() as c:
        m = c.mount()
        data = os.urandom(20 << 20)
        with open(f"{m}/f", "wb") as f:
            f.write(data)
        for name in ("blocks-1", "blocks-6"):
            c.kill(name)
        with open("/proc/sys/vm/drop_caches", "w") as f:
            f.write("1")
        with open(f"{m}/f", "rb") as f:
            assert f.read() == data
        with open(f"{m}/g", "wb") as f:
            f.write(data[::-1])
        assert c.skua("cat", "/g").stdout == data[::-1]


if __name__ == "__main__":
    try:
        main(together=True)
    finally:
        if cluster:
            cluster.close()
