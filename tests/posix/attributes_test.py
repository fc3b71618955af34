#!/usr/bin/env python3
"""Modes, times and other attributes on a mount: as on a local disk, over both FUSE transports."""
import ctypes, mmap, os, shutil, stat, sys, tempfile, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, Skip, main, promise, require_mount, run, wait_for

LIBC = ctypes.CDLL(None, use_errno=True)
OWNER, GROUP, OTHER = 1001, 1002, 1005
cluster = None


def mounts():
    """Two mounts of one cluster: by io_uring, where the kernel offers it, and by /dev/fuse."""
    global cluster
    require_mount()
    if os.geteuid() != 0:
        raise Skip("only root can act for other users")
    if cluster is None:
        os.umask(0o022)
        cluster = Cluster()
        os.chmod(cluster.scratch, 0o755)
        cluster.mount()
        cluster.second = os.path.join(cluster.scratch, "second")
        os.mkdir(cluster.second)
        cluster.skua("mount", cluster.second, "-o", "dev_fuse")
    return cluster.mounted, cluster.second


def check(result):
    if result < 0:
        e = ctypes.get_errno()
        raise OSError(e, os.strerror(e))
    return result


def statx(path, mask):
    """What the kernel says of just these: it may answer from what it remembers."""
    buffer = ctypes.create_string_buffer(256)
    check(LIBC.statx(-100, path.encode(), 0, mask, buffer))
    return buffer.raw


def mode_alone(path):
    return stat.S_IMODE(int.from_bytes(statx(path, 2)[28:30], "little"))


def with_file(path, flags, do):
    fd = os.open(path, flags)
    try:
        do(fd)
    finally:
        os.close(fd)


def fallocate(fd, mode):
    check(LIBC.fallocate(fd, mode, ctypes.c_long(0), ctypes.c_long(100)))


def write_mapped(fd):
    with mmap.mmap(fd, 0) as m:
        m[0:3] = b"new"
        m.flush()


def write_direct(fd):
    page = mmap.mmap(-1, 4096)
    os.write(fd, page)


CHANGES = {
    "write": lambda p: with_file(p, os.O_WRONLY, lambda fd: os.write(fd, b"new")),
    "write through the kernel's cache": lambda p: with_file(p, os.O_RDWR, lambda fd: (os.pread(fd, 3, 0), os.write(fd, b"new"))),
    "direct write": lambda p: with_file(p, os.O_WRONLY | os.O_DIRECT, write_direct),
    "mapped write": lambda p: with_file(p, os.O_RDWR, write_mapped),
    "open only": lambda p: with_file(p, os.O_WRONLY, lambda fd: None),
    "open O_TRUNC": lambda p: with_file(p, os.O_WRONLY | os.O_TRUNC, lambda fd: None),
    "truncate": lambda p: os.truncate(p, 1),
    "ftruncate": lambda p: with_file(p, os.O_WRONLY, lambda fd: os.ftruncate(fd, 1)),
    "fallocate": lambda p: with_file(p, os.O_WRONLY, lambda fd: fallocate(fd, 0)),
    "punch a hole": lambda p: with_file(p, os.O_WRONLY, lambda fd: fallocate(fd, 3)),
    "chown": lambda p: os.chown(p, OWNER, GROUP),
    "chgrp": lambda p: os.chown(p, -1, GROUP),
    "chmod": lambda p: os.chmod(p, 0o6755),
}


def as_user(uid, gid, groups, do):
    """What a process of that user does, and how it ends: "", or the error."""
    read, write = os.pipe()
    pid = os.fork()
    if pid == 0:
        said = b""
        try:
            os.setgroups(groups)
            os.setgid(gid)
            os.setuid(uid)
            do()
        except OSError as e:
            said = e.strerror.encode()
        os.write(write, said)
        os._exit(0)
    os.close(write)
    os.waitpid(pid, 0)
    with os.fdopen(read) as f:
        return f.read()


def modes_after(directory, change, user):
    """Of files with different bits, changed by that user: the error, the mode that programs see at once, the mode after."""
    seen = []
    for mode in (0o6777, 0o2766):
        path = f"{directory}/program"
        with open(path, "w") as f:
            f.write("old content")
        os.chown(path, OWNER, GROUP)
        os.chmod(path, mode)
        error = as_user(*user, lambda: CHANGES[change](path))
        seen.append((error, f"{mode_alone(path):o}", f"{stat.S_IMODE(os.stat(path).st_mode):o}"))
        os.unlink(path)
    return seen


@promise
def setuid_and_setgid_go_with_the_owner_and_the_bytes_as_on_a_local_disk():
    users = {"the owner": (OWNER, GROUP, []), "another user": (OTHER, 7, []), "a member of the group": (OTHER, 7, [GROUP])}
    local = tempfile.mkdtemp()
    try:
        os.chmod(local, 0o755)
        for change in CHANGES:
            for name, user in users.items():
                expected = modes_after(local, change, user)
                for m in mounts() if change in ("write", "open O_TRUNC", "truncate") else mounts()[:1]:
                    got = modes_after(m, change, user)
                    assert got == expected, f"{change} by {name} in {m}: {got}, not {expected}"
    finally:
        shutil.rmtree(local)


@promise
def setuid_stays_away_though_it_was_set_before_the_first_write():
    for m in mounts():
        def make():
            fd = os.open(f"{m}/made", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
            os.fchmod(fd, 0o4755)
            os.write(fd, b"x")
            os.close(fd)
        os.chmod(m, 0o777)
        assert as_user(OWNER, GROUP, [], make) == ""
        assert stat.S_IMODE(os.stat(f"{m}/made").st_mode) == 0o755
        os.unlink(f"{m}/made")


@promise
def skua_chown_takes_setuid_away():
    m, _ = mounts()
    open(f"{m}/tool", "w").close()
    os.chmod(f"{m}/tool", 0o6755)
    cluster.skua("chown", f"{OWNER}:{GROUP}", "/tool")
    wait_for(lambda: os.stat(f"{m}/tool").st_uid == OWNER, 5, "the owner")
    assert stat.S_IMODE(os.stat(f"{m}/tool").st_mode) == 0o755


@promise
def ctime_moves_with_every_write():
    for m in mounts():
        with open(f"{m}/log", "w") as f:
            f.write("x" * 100)
        fd = os.open(f"{m}/log", os.O_RDWR)
        for change in (lambda: os.write(fd, b"abc"), lambda: os.ftruncate(fd, 50), lambda: os.truncate(f"{m}/log", 20), lambda: fallocate(fd, 0)):
            before = os.stat(f"{m}/log").st_ctime_ns
            time.sleep(0.01)        # clocks of files may be coarse
            change()
            assert os.fstat(fd).st_ctime_ns > before
        os.utime(fd, ns=(5, 5))
        assert os.fstat(fd).st_ctime_ns > before and os.fstat(fd).st_mtime_ns == 5
        os.close(fd)


@promise
def the_time_of_birth_is_told():
    for m in mounts():
        before = time.time() - 1
        path = f"{m}/born"
        open(path, "w").close()
        os.utime(path, (5, 5))
        assert before < int(run("stat", "-c", "%W", path).stdout) < time.time() + 1
        os.unlink(path)


@promise
def the_first_getdents_returns_names_and_their_types():
    for m in mounts():
        os.makedirs(f"{m}/listed/folder", exist_ok=True)
        fd = os.open(f"{m}/listed", os.O_RDONLY | os.O_DIRECTORY)
        buffer = ctypes.create_string_buffer(4096)
        length = check(LIBC.syscall(217, fd, buffer, 4096))     # getdents64
        got = buffer.raw[:length]
        os.close(fd)
        assert b"\x04folder\0" in got, got


def renameat2(a, b, flags):
    check(LIBC.renameat2(-100, a.encode(), -100, b.encode(), ctypes.c_uint(flags)))


def tree(top):
    """All that is below: names, types, device numbers, bytes."""
    seen = []
    for folder, folders, files in os.walk(top):
        for name in folders + files:
            path = os.path.join(folder, name)
            st = os.lstat(path)
            seen.append((os.path.relpath(path, top), stat.S_IFMT(st.st_mode), st.st_rdev, st.st_nlink if stat.S_ISREG(st.st_mode) else 0,
                         open(path).read() if stat.S_ISREG(st.st_mode) else ""))
    return sorted(seen)


@promise
def a_rename_can_leave_a_whiteout_as_on_a_local_disk():
    noreplace, whiteout = 1, 4
    local = tempfile.mkdtemp()
    try:
        seen = []
        for top in (local, *mounts()):
            top = f"{top}/whiteouts"
            said = []
            for folder in ("one/full/in", "one/empty", "one/moved/in", "two/taken/in", "two/empty"):
                os.makedirs(f"{top}/{folder}")
            for name in ("one/a", "one/b", "one/c", "one/d", "two/b", "two/e"):
                with open(f"{top}/{name}", "w") as f:
                    f.write(name)
            os.link(f"{top}/one/c", f"{top}/one/c2")
            for source, target, flags in (("one/a", "one/new", 0), ("one/b", "two/b", 0), ("one/c", "two/c", 0), ("two/e", "one/a", 0), ("one/d", "two/b", noreplace),
                                          ("one/moved", "two/moved", 0), ("one/full", "two/empty", 0), ("one/empty", "two/taken", 0), ("one/empty", "two/b", 0),
                                          ("one/absent", "one/x", 0)):
                try:
                    renameat2(f"{top}/{source}", f"{top}/{target}", flags | whiteout)
                    said.append("")
                except OSError as e:
                    said.append(e.strerror)
            seen.append((said, tree(top)))
            shutil.rmtree(top)
        assert seen[0] == seen[1] == seen[2], "\n".join(map(str, seen))
    finally:
        shutil.rmtree(local)


@promise
def the_mount_holds_the_upper_layer_of_an_overlay():
    for m in mounts():
        top = f"{m}/layers"
        for folder in ("low/folder", "up", "work", "all"):
            os.makedirs(f"{top}/{folder}")
        for name in ("kept", "changed", "moved", "gone", "folder/inner"):
            with open(f"{top}/low/{name}", "w") as f:
                f.write("below\n")
        run("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={top}/low,upperdir={top}/up,workdir={top}/work", f"{top}/all")
        try:
            run("sh", "-ec", "echo above >> changed; mv moved new; rm gone; mv folder folder2; rm folder2/inner; mkdir folder", cwd=f"{top}/all")
            expected = [("changed", "below\nabove\n"), ("folder", ""), ("folder2", ""), ("kept", "below\n"), ("new", "below\n")]
            assert [(x[0], x[4]) for x in tree(f"{top}/all")] == expected, tree(f"{top}/all")
        finally:
            run("umount", f"{top}/all")
        shutil.rmtree(top)


@promise
def reading_moves_atime_as_relatime_says():
    m, other = mounts()
    old = 10**18
    path = f"{m}/read"

    def read(flags=0):
        with_file(path, os.O_RDONLY | flags, lambda fd: os.read(fd, 10))
        return os.stat(path).st_atime_ns

    with open(path, "w") as f:
        f.write("x")
    os.utime(path, ns=(old, old))
    assert read(os.O_NOATIME) == old
    before = time.time_ns()
    now = read()
    assert before < now < time.time_ns()
    assert read() == now, "it was read since it was changed, and not long ago"
    wait_for(lambda: os.stat(f"{other}/read").st_atime_ns == now, 20, "the time at the other mount")
    os.utime(path, ns=(old, old))
    read()
    os.utime(path, ns=(old, old))           # as tar --atime-preserve does: that is the last word
    assert os.stat(path).st_atime_ns == old
    # The kernel has the bytes, and reads nothing from the driver.
    assert read() > now
    # A directory that is listed, and a link that is followed, are read, too.
    os.mkdir(f"{m}/read-dir")
    os.symlink("read", f"{m}/read-link")
    for name in ("read-dir", "read-link"):
        os.utime(f"{m}/{name}", ns=(old, old), follow_symlinks=False)
    os.listdir(f"{m}/read-dir")
    os.readlink(f"{m}/read-link")
    assert os.stat(f"{m}/read-dir").st_atime_ns > now and os.lstat(f"{m}/read-link").st_atime_ns > now


@promise
def a_mount_becomes_read_only_and_writable_again():
    _, m = mounts()
    driver = cluster.binary("skua-fuse")
    run(driver, "-o", "remount,ro,noexec,_netdev", "skua", m)       # as mount(8) calls it
    assert os.statvfs(m).f_flag & os.ST_RDONLY and os.statvfs(m).f_flag & os.ST_NOEXEC
    try:
        open(f"{m}/no", "w")
        raise AssertionError("it can be written")
    except OSError as e:
        assert e.strerror == "Read-only file system"
    cluster.skua("mount", m, "-o", "remount,rw,exec")
    with open(f"{m}/yes", "w"):
        assert b"open for writing" in run(driver, "skua", m, "-o", "remount,ro", check=False).stderr
    assert b"is not mounted" in run(driver, "skua", cluster.scratch, "-o", "remount,ro", check=False).stderr


@promise
def a_mount_without_access_times_tells_the_servers_nothing():
    m, other = mounts()
    old = 10**18
    with open(f"{m}/still", "w") as f:
        f.write("x")
    os.utime(f"{m}/still", ns=(old, old))
    before = os.stat(f"{m}/still").st_ctime_ns

    def read():
        with open(f"{other}/still") as f:
            f.read()
        return os.stat(f"{other}/still").st_atime_ns

    for options in ("remount,noatime", "remount,relatime,ro"):
        run(cluster.binary("skua-fuse"), "skua", other, "-o", options)
        wait_for(lambda: read() == old, 10, "a read that changes nothing")
    run(cluster.binary("skua-fuse"), "skua", other, "-o", "remount,rw")
    assert os.stat(f"{m}/still").st_ctime_ns == before


def handle_of(path):
    handle = ctypes.create_string_buffer((128).to_bytes(4, "little"), 136)
    check(LIBC.name_to_handle_at(-100, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0))
    return handle


def open_handle(mount, handle, flags):
    top = os.open(mount, os.O_RDONLY)
    try:
        return check(LIBC.open_by_handle_at(top, handle, flags))
    finally:
        os.close(top)


@promise
def a_file_handle_opens_an_inode_that_the_kernel_does_not_know():
    # The other mount has never seen these names: as after `echo 2 > drop_caches`, or a restart of the NFS server.
    m, other = mounts()
    os.makedirs(f"{m}/exported/inner/deep")
    with open(f"{m}/exported/inner/f", "w") as f:
        f.write("text")
    file, folder = handle_of(f"{m}/exported/inner/f"), handle_of(f"{m}/exported/inner/deep")
    cluster.skua("ls", "/exported/inner")   # This recalls the lease, which a handle does not do yet (docs/status.md).
    fd = open_handle(other, file, os.O_RDWR | os.O_APPEND)
    assert os.read(fd, 10) == b"text"
    os.write(fd, b" and more")
    os.close(fd)
    assert open(f"{m}/exported/inner/f").read() == "text and more"
    fd = open_handle(other, folder, os.O_DIRECTORY)
    assert os.readlink(f"/proc/self/fd/{fd}") == f"{other}/exported/inner/deep"
    os.close(fd)
    os.unlink(f"{m}/exported/inner/f")
    wrong = ctypes.create_string_buffer(file.raw)
    wrong[8:16] = b"\xff" * 8
    for gone in (file, wrong):
        try:
            open_handle(other, gone, os.O_RDONLY)
            raise AssertionError("it was opened")
        except OSError as e:
            assert e.strerror == "Stale file handle", e


@promise
def a_mount_in_the_background_lets_go_of_its_callers_output():
    mounts()
    point = os.path.join(cluster.scratch, "background")
    os.mkdir(point)
    try:
        # Ends when nobody can write to these pipes any more.
        run(cluster.binary("skua-fuse"), "--config", f"{cluster.dir}/skua.conf", point, timeout=20, cwd=cluster.scratch)
        assert os.path.ismount(point)
    finally:
        run("umount", point, check=False)


if __name__ == "__main__":
    try:
        main(together=True)
    finally:
        if cluster:
            cluster.skua("umount", cluster.second, "--force", check=False)
            cluster.close()
