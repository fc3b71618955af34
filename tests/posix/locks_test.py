#!/usr/bin/env python3
"""Locks hold between programs on different mounts, and end with the mount that had them. Files without a name (O_TMPFILE)."""
import contextlib, errno, fcntl, os, signal, sqlite3, struct, subprocess, sys, threading, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, driver, limit, main, promise, require_mount, run, wait_for

OFD_SETLK = 37
cluster = None
mounts = []


def mount(*options):
    point = os.path.join(cluster.scratch, f"mnt{len(mounts)}")
    os.mkdir(point)
    cluster.skua("mount", point, "-o", ",".join(options))
    mounts.append(point)
    return point


def two():
    global cluster
    require_mount()
    if cluster is None:
        cluster = Cluster(disks=4, shards=2)
        cluster.wait_for_level()
        mount("io_uring")
        mount("dev_fuse")
    return mounts[:2]


def opened(path):
    return os.open(path, os.O_RDWR | os.O_CREAT, 0o644)


def locked(fd, lock, how):
    """Whether a lock is had at once."""
    try:
        lock(fd, how | fcntl.LOCK_NB)
        return True
    except OSError as e:
        assert e.errno in (errno.EAGAIN, errno.EACCES), e
        return False


def by_open_file(fd, how):
    """As lockf(), but the lock belongs to the open file, not to the process."""
    kind = {fcntl.LOCK_SH: fcntl.F_RDLCK, fcntl.LOCK_EX: fcntl.F_WRLCK, fcntl.LOCK_UN: fcntl.F_UNLCK}[how & ~fcntl.LOCK_NB]
    fcntl.fcntl(fd, OFD_SETLK, struct.pack("hhqqi4x", kind, 0, 0, 0, 0))


def waits_in_flock(pid):
    with open(f"/proc/{pid}/syscall") as f:
        return f.read().split()[0] == {"x86_64": "73", "aarch64": "32"}[os.uname().machine]


def in_child(f):
    """Of a process of its own: what f() returned was true."""
    child = os.fork()
    if child == 0:
        os._exit(0 if f() else 1)
    return os.waitpid(child, 0)[1] == 0


@promise
def a_lock_is_not_granted_twice_in_the_first_seconds_of_a_cluster():
    with Cluster(disks=3, shards=1) as c:
        a, b = c.another_mount(), c.another_mount()
        assert run("flock", f"{a}/lock", "flock", "-n", "-E", "7", f"{b}/lock", "true", check=False).returncode == 7


@promise
def a_lock_on_one_mount_is_refused_on_the_other_until_it_ends():
    a, b = two()
    for n, lock in enumerate((fcntl.flock, fcntl.lockf, by_open_file)):
        for here, there in ((a, b), (b, a)):
            name = f"lock-{n}-{os.path.basename(here)}"
            mine, theirs = opened(f"{here}/{name}"), opened(f"{there}/{name}")
            for how, other, free in ((fcntl.LOCK_EX, fcntl.LOCK_SH, False), (fcntl.LOCK_SH, fcntl.LOCK_EX, False), (fcntl.LOCK_SH, fcntl.LOCK_SH, True)):
                assert locked(mine, lock, how)
                assert in_child(lambda: locked(theirs, lock, other) == free), (name, how, other)
                lock(mine, fcntl.LOCK_UN)
                assert locked(theirs, lock, fcntl.LOCK_EX)
                lock(theirs, fcntl.LOCK_UN)
            assert locked(mine, lock, fcntl.LOCK_EX)
            os.close(mine)   # ends it, too
            wait_for(lambda: locked(theirs, lock, fcntl.LOCK_EX), 15, "the lock")
            os.close(theirs)


@promise
def ranges_and_their_owners_are_told():
    a, b = two()
    mine, theirs = opened(f"{a}/ranges"), opened(f"{b}/ranges")
    fcntl.lockf(mine, fcntl.LOCK_EX, 10, 100)
    fcntl.lockf(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 110)

    def holder(fd, kind, start, length):
        answer = struct.unpack("hhqqi4x", fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack("hhqqi4x", kind, 0, start, length, 0)))
        return answer[0] if answer[0] == fcntl.F_UNLCK else (answer[0], answer[2], answer[3], answer[4] == os.getppid())

    for point, mine_too in ((a, True), (b, False)):
        fd = opened(f"{point}/ranges")
        assert in_child(lambda: holder(fd, fcntl.F_RDLCK, 0, 105) == (fcntl.F_WRLCK, 100, 10, mine_too))
        assert in_child(lambda: holder(fd, fcntl.F_RDLCK, 0, 100) == fcntl.F_UNLCK)


@promise
def who_waits_gets_the_lock_or_hears_the_signal():
    a, b = two()
    held = opened(f"{a}/wait")
    fcntl.flock(held, fcntl.LOCK_EX)
    command = ["flock", f"{b}/wait", "true"]
    waiting = [subprocess.Popen(["flock", f"{point}/wait", "true"]) for point in (a, b) * 20]
    for impatient in (signal.SIGALRM, signal.SIGKILL):
        one = subprocess.Popen(command)
        wait_for(lambda: waits_in_flock(one.pid), 15, "a program that waits for the lock")
        one.send_signal(impatient)
        assert one.wait(limit(5)) == -impatient
    assert run("flock", "-w", "1", f"{b}/wait", "true", check=False).returncode == 1
    assert all(one.poll() is None for one in waiting)
    os.close(held)
    assert all(one.wait(limit(20)) == 0 for one in waiting)


@promise
def programs_that_wait_for_each_other_are_told():
    a, _ = two()
    fd = opened(f"{a}/circle")
    ready, go = os.pipe()
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
    child = os.fork()
    if child == 0:
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)
        os.write(go, b"x")
        try:
            fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
            os._exit(0)
        except OSError as e:
            os._exit(e.errno)
    os.read(ready, 1)
    mine = 0
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)
    except OSError as e:
        mine = e.errno
        fcntl.lockf(fd, fcntl.LOCK_UN, 1, 0)
    theirs = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert errno.EDEADLK in (mine, theirs) and {mine, theirs} <= {0, errno.EDEADLK}, (mine, theirs)


@promise
def databases_that_two_mounts_use_at_once_lose_no_row():
    points = two()
    with sqlite3.connect(f"{points[0]}/db") as db:
        db.execute("create table t(who integer, n integer)")
    db.close()
    rows, wrong = 40, []

    def insert(who):
        try:
            db = sqlite3.connect(f"{points[who % 2]}/db", timeout=limit(60), isolation_level=None)
            for n in range(rows):
                db.execute("begin immediate")
                seen = db.execute("select count(*) from t where who = ?", (who,)).fetchone()[0]
                assert seen == n, f"{who} sees {seen} of its {n} rows"
                db.execute("insert into t values(?, ?)", (who, n))
                db.execute("commit")
            db.close()
        except Exception as e:   # of a thread, which nobody asks
            wrong.append(repr(e))

    threads = [threading.Thread(target=insert, args=(who,)) for who in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not wrong, wrong
    for point in points:
        db = sqlite3.connect(f"{point}/db")
        assert db.execute("select count(*), count(distinct who * 1000 + n) from t").fetchone() == (4 * rows, 4 * rows)
        assert db.execute("pragma integrity_check").fetchone() == ("ok",)
        db.close()


@promise
def locks_end_with_the_mount_and_a_mount_that_slept_does_not_write_as_if_it_had_them():
    _, b = two()
    killed, asleep = mount("dev_fuse"), mount("dev_fuse")
    files = {point: opened(f"{point}/{os.path.basename(point)}") for point in (killed, asleep)}
    for point, fd in files.items():
        os.write(fd, b"before")
        os.fsync(fd)
        fcntl.flock(fd, fcntl.LOCK_EX)
    os.pwrite(files[asleep], b"BEFORE", 0)
    os.kill(driver(killed), signal.SIGKILL)
    sleeper = driver(asleep)
    os.kill(sleeper, signal.SIGSTOP)
    started = time.monotonic()
    try:
        for point in files:
            theirs = opened(f"{b}/{os.path.basename(point)}")
            assert not locked(theirs, fcntl.flock, fcntl.LOCK_EX) or time.monotonic() - started > 15
            wait_for(lambda: locked(theirs, fcntl.flock, fcntl.LOCK_EX), 45, "the lock")
            assert os.pread(theirs, 10, 0) == b"before"
            os.pwrite(theirs, b"theirs", 0)
            os.close(theirs)
    finally:
        os.kill(sleeper, signal.SIGCONT)
    for use in (lambda: os.pread(files[asleep], 6, 0), lambda: os.pwrite(files[asleep], b"x", 0), lambda: os.fsync(files[asleep]),
                lambda: os.open(f"{asleep}/{os.path.basename(asleep)}", os.O_WRONLY | os.O_TRUNC)):   # as the command of flock(1) would
        try:
            use()
            raise AssertionError("it went on without its lock")
        except OSError as e:
            assert e.errno == errno.EIO, e
    try:
        os.close(files[asleep])
    except OSError:
        pass
    name = os.path.basename(asleep)
    assert open(f"{b}/{name}", "rb").read() == b"theirs"
    fd = opened(f"{asleep}/{name}")   # it works again
    assert os.read(fd, 10) == b"theirs" and locked(fd, fcntl.flock, fcntl.LOCK_EX)
    os.close(fd)


@promise
def a_file_without_a_name_gets_one_whole_or_leaves_nothing():
    a, b = two()
    os.mkdir(f"{a}/tmp")
    large = os.urandom(3 << 20)
    for size in (0, 5, 100_000, len(large)):
        for target in (f"{a}/tmp/f{size}", f"{a}/f{size}"):
            fd = os.open(f"{a}/tmp", os.O_TMPFILE | os.O_RDWR, 0o640)
            os.write(fd, large[:size])
            os.setxattr(fd, "user.a", b"x")
            os.fsync(fd)
            assert os.fstat(fd).st_nlink == 0 and os.pread(fd, 10, 0) == large[:min(size, 10)]
            other = target.replace(a, b)
            assert not os.path.exists(other)
            os.link(f"/proc/self/fd/{fd}", target, src_dir_fd=fd, follow_symlinks=True)
            assert open(other, "rb").read() == large[:size]
            st = os.stat(target)
            assert (st.st_nlink, st.st_mode & 0o777, os.getxattr(other, "user.a")) == (1, 0o640, b"x"), st
            with contextlib.suppress(FileExistsError):   # O_EXCL makes the kernel look the name up again, in whatever shard it is
                open(target, "x")
                raise AssertionError("the name was made a second time")
            assert os.stat(target).st_ino == os.fstat(fd).st_ino
            os.write(fd, b"more")
            os.close(fd)
            assert open(other, "rb").read() == large[:size] + b"more"
    fd = os.open(f"{a}/tmp", os.O_TMPFILE | os.O_WRONLY)
    os.write(fd, b"never seen")
    try:
        os.link(f"/proc/self/fd/{fd}", f"{a}/tmp/f5", src_dir_fd=fd, follow_symlinks=True)
        raise AssertionError("a name that is taken was replaced")
    except FileExistsError:
        pass
    assert sorted(os.listdir(f"{a}/tmp")) == sorted(os.listdir(f"{b}/tmp")) == sorted(f"f{n}" for n in (0, 5, 100_000, len(large)))
    os.close(fd)


if __name__ == "__main__":
    try:
        main(together=True)
    finally:
        if cluster:
            for point in mounts:
                cluster.skua("umount", "--force", point, check=False)
            cluster.close()
