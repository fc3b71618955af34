#!/usr/bin/env python3
"""Files that are open while their directory or their name goes away, and the times of files that were just closed or read."""
import ctypes, errno, fcntl, os, shutil, stat, struct, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, require_mount, run, wait_for

LIBC = ctypes.CDLL(None, use_errno=True)
MIB = 1 << 20
cluster = None


def pairs(name):
    """For each `durable` mode and FUSE transport: a new directory, as the tested mount and as another one see it."""
    global cluster
    require_mount()
    if cluster is None:
        os.umask(0o022)
        cluster = Cluster(disks=6, shards=3)
        cluster.wait_for_level()
        cluster.other = cluster.another_mount()
        cluster.tested = [cluster.another_mount(), cluster.another_mount("durable=fsync", "dev_fuse")]
    for n, mount in enumerate(cluster.tested):
        os.mkdir(f"{cluster.other}/{name}{n}")
        yield f"{mount}/{name}{n}", f"{cluster.other}/{name}{n}"


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def write(path, data=b"x", mode="wb"):
    with open(path, mode) as f:
        f.write(data)


def sync(directory):
    fd = os.open(directory, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)


def stored(path):
    """The bytes at this path of a mount, as the servers have them; None if there is no such file."""
    done = cluster.skua("cat", path[path.index("/", len(cluster.scratch) + 1):], check=False)
    return done.stdout if done.returncode == 0 else None


def remove_and_remake(path):
    shutil.rmtree(path)
    os.mkdir(path)


def rename_and_remake(path):
    os.rename(path, path + ".old")
    os.mkdir(path)


def rename_over(path):
    os.mkdir(path + ".new")
    os.rename(path + ".new", path)


@promise
def new_names_go_into_the_directory_that_has_the_path_now():
    for here, there in pairs("remade"):
        def moved(path):
            write(f"{here}/source")
            return lambda: os.rename(f"{here}/source", path)
        write(f"{here}/linked")
        makers = {"create": lambda p: lambda: write(p), "exclusive": lambda p: lambda: write(p, mode="xb"), "mkdir": lambda p: lambda: os.mkdir(p),
                  "symlink": lambda p: lambda: os.symlink("x", p), "mknod": lambda p: lambda: os.mkfifo(p),
                  "link": lambda p: lambda: os.link(f"{here}/linked", p), "rename": moved}
        for change in (remove_and_remake, rename_and_remake, rename_over):
            for kind, prepare in makers.items():
                name = f"{change.__name__}-{kind}"
                make = prepare(f"{here}/{name}/new")
                os.mkdir(f"{there}/{name}")
                write(f"{here}/{name}/earlier")
                os.unlink(f"{here}/{name}/earlier")
                os.stat(f"{here}/{name}")
                change(f"{there}/{name}")
                make()
                sync(here)
                assert os.listdir(f"{there}/{name}") == ["new"], name


@promise
def a_descriptor_of_a_directory_keeps_meaning_that_directory():
    for here, there in pairs("descriptor"):
        for change, expected in ((rename_and_remake, 0), (remove_and_remake, errno.ENOENT)):
            name = change.__name__
            os.mkdir(f"{there}/{name}")
            directory = os.open(f"{here}/{name}", os.O_RDONLY)
            change(f"{there}/{name}")
            for file in ("one", "two"):
                assert error_of(lambda f=file, d=directory: os.close(os.open(f, os.O_CREAT | os.O_WRONLY, dir_fd=d))) == expected
            os.close(directory)
            sync(here)
            assert os.listdir(f"{there}/{name}") == []
        assert sorted(os.listdir(f"{there}/rename_and_remake.old")) == ["one", "two"]


def held_directory(here, there, name):
    """A directory that `there` could not remove, and the new file that `here` has open in it. A mount holds the directory a moment
    after it has created the file, and nothing shows that except an attempt to remove it."""
    pause = 1
    while pause <= limit(1):
        d = f"{name}{pause}"
        os.mkdir(f"{there}/{d}")
        f = open(f"{here}/{d}/f", "wb", 0)
        f.write(b"x")
        time.sleep(pause)
        if error_of(os.rmdir, f"{there}/{d}") == errno.ENOTEMPTY:
            return d, f
        f.close()
        pause *= 2
    raise AssertionError("the directory was removed")


@promise
def a_directory_with_a_new_open_file_is_not_empty_for_others():
    for here, there in pairs("held"):
        os.mkdir(f"{there}/spare")
        for end in ("close", "unlink"):
            d, f = held_directory(here, there, end)
            with f:
                assert error_of(os.rename, f"{there}/spare", f"{there}/{d}") == errno.ENOTEMPTY
                assert os.listdir(f"{there}/{d}") == []
                if end == "unlink":
                    os.unlink(f"{here}/{d}/f")
                    os.rmdir(f"{there}/{d}")
            sync(here)
            if end == "close":
                assert stored(f"{there}/{d}/f") == b"x"
                shutil.rmtree(f"{there}/{d}")


@promise
def a_new_file_survives_the_removal_of_its_directory():
    def remove(top):
        shutil.rmtree(top)

    def remake(top):
        shutil.rmtree(top)
        os.mkdir(top)
        os.mkdir(f"{top}/d", 0o700)

    def remake_for_everybody(top):
        shutil.rmtree(top)
        os.makedirs(f"{top}/d")

    def purge(top):
        shutil.rmtree(top)
        cluster.skua("purge", "-r", os.path.dirname(top)[len(cluster.other):])

    for here, there in pairs("rescued"):
        for change, data in ((remove, b"x"), (remake, os.urandom(3 * MIB)), (remake_for_everybody, b"x"), (purge, b"x")):
            for attempt in range(100):  # the removal has to come before the hold
                top = f"{change.__name__}{attempt}"
                os.mkdir(f"{there}/{top}")
                os.mkdir(f"{there}/{top}/d", 0o700)
                with open(f"{here}/{top}/d/f", "wb", 0) as f:
                    refused = error_of(change, f"{there}/{top}")
                    f.write(data)
                if not refused:
                    break
            assert not refused
            sync(here)
            home = "d"
            if change is remake_for_everybody:
                home = max(os.listdir(f"{there}/{top}"))
                assert home.startswith("d.recovered-") and os.listdir(f"{there}/{top}/d") == []
            assert stored(f"{there}/{top}/{home}/f") == data, top
            assert stat.S_IMODE(os.stat(f"{there}/{top}/{home}").st_mode) == 0o700


@promise
def a_rescued_file_replaces_no_other_file_and_gets_no_new_readers():
    def remake_with_the_same_name(path):
        remove_and_remake(path)
        write(f"{path}/f", b"theirs")

    def remake_with_an_acl(path):
        remove_and_remake(path)
        run("setfacl", "-m", "u:4002:rx", path)

    for here, there in pairs("neighbours"):
        for change in (remake_with_the_same_name, remake_with_an_acl):
            for attempt in range(100):  # the removal has to come before the hold
                top = f"{change.__name__}{attempt}"
                os.makedirs(f"{there}/{top}/d")
                fd = os.open(f"{here}/{top}/d/f", os.O_CREAT | os.O_WRONLY)
                refused = error_of(change, f"{there}/{top}/d")
                os.write(fd, b"ours")
                error_of(os.fsync, fd)
                error_of(os.close, fd)
                if not refused:
                    break
            assert not refused
            found = {os.path.relpath(f"{folder}/{name}", f"{there}/{top}").split("recovered-")[0]: stored(f"{folder}/{name}")
                     for folder, _, names in os.walk(f"{there}/{top}") for name in names}
            assert found == ({"d.": b"ours"} if change is remake_with_an_acl else {"d/f": b"theirs", "d/f.": b"ours"}), found


@promise
def a_new_file_is_kept_if_a_directory_takes_its_name():
    for here, there in pairs("taken"):
        fd = os.open(f"{here}/f", os.O_CREAT | os.O_WRONLY)
        os.write(fd, b"x")
        os.mkdir(f"{there}/f")
        assert error_of(os.fsync, fd) == errno.EISDIR
        error_of(os.close, fd)
        kept = max(os.listdir(there))
        assert kept.startswith("f.recovered-") and stored(f"{there}/{kept}") == b"x"


@promise
def a_removed_file_stays_within_its_quota():
    def never_committed(here, there):
        fd = os.open(f"{here}/f", os.O_CREAT | os.O_RDWR)
        os.unlink(f"{here}/f")
        return fd

    def removed(here, remover):
        fd = os.open(f"{here}/f", os.O_CREAT | os.O_RDWR)
        os.write(fd, bytes(MIB))
        os.fsync(fd)
        os.unlink(f"{remover}/f")
        return fd

    def grow(fd):
        for _ in range(6):
            os.write(fd, bytes(MIB))
            os.fsync(fd)

    for here, there in pairs("quota"):
        cluster.skua("policy", "set", there[len(cluster.other):], "quota=3M")
        for opened in (never_committed, removed, lambda h, t: removed(h, h), lambda h, t: os.open(h, os.O_TMPFILE | os.O_RDWR)):
            fd = opened(here, there)
            try:
                assert error_of(grow, fd) == errno.EDQUOT
                assert os.fstat(fd).st_size == 3 * MIB
                assert error_of(os.posix_fallocate, fd, 3 * MIB, MIB) == errno.EDQUOT
                os.ftruncate(fd, 8 * MIB)   # a hole is free
                assert error_of(os.pwrite, fd, bytes(MIB), 5 * MIB) == errno.EDQUOT
                os.fsync(fd)
                os.pwrite(fd, b"overwriting needs no more", 0)
                os.fsync(fd)
            finally:
                os.close(fd)
            wait_for(lambda h=here: not error_of(write, f"{h}/next", bytes(2 * MIB)), 10, "room after close")
            sync(here)
            os.unlink(f"{here}/next")


def times(path):
    """Birth, mtime, ctime and atime in nanoseconds."""
    answer = ctypes.create_string_buffer(256)
    assert LIBC.statx(-100, path.encode(), 0, 0xFFF, answer) == 0
    return [s * 10**9 + ns for s, ns in (struct.unpack_from("qI", answer, at) for at in (80, 112, 96, 64))]


@promise
def times_are_in_order_and_final_when_close_returns():
    for here, there in pairs("times"):
        os.mkdir(f"{here}/leased")
        for folder in (".", "leased"):
            seen = {}
            for mode, size in (("wb", 0), ("wb", 10), ("wb", 200_000), ("xb", 0), ("xb", 10), ("xb", 200_000), ("ab", 10), ("r+b", 10), ("w+b", 10)):
                name = f"{folder}/{mode}{size}"
                if mode not in ("wb", "xb"):
                    write(f"{here}/{name}", b"earlier")
                with open(f"{here}/{name}", mode, 0) as f:
                    f.write(bytes(size))
                    os.fchmod(f.fileno(), 0o600)
                    os.fstat(f.fileno())    # the kernel may keep this answer
                cached = os.stat(f"{here}/{name}").st_ctime_ns
                birth, mtime, ctime, _ = seen[name] = times(f"{here}/{name}")
                assert birth <= mtime <= ctime == cached, (name, seen[name], cached)
            sync(f"{here}/{folder}")
            for name, first in seen.items():
                assert times(f"{there}/{name}") == times(f"{here}/{name}") == first, name


@promise
def the_time_of_a_read_does_not_replace_what_another_mount_sets_later():
    def read(name):
        with open(f"{here}/{name}", "rb") as f:
            f.read()

    here, there = next(pairs("preserved"))
    for name in ("set", "again", "plain"):
        write(f"{here}/{name}")
    before = times(f"{there}/plain")[3]
    for name in ("set", "again", "plain"):
        read(name)
    for name in ("set", "again"):
        os.utime(f"{there}/{name}", ns=(1000, 1000))
    wait_for(lambda: times(f"{here}/set")[1] == times(f"{here}/again")[1] == 1000, 10, "the other mount's change")
    read("again")
    wait_for(lambda: times(f"{there}/plain")[3] > before, 30, "the new atime")
    wait_for(lambda: times(f"{there}/again")[3] > before, 15, "the time of the second read")
    wait_for(lambda: times(f"{here}/set")[3] == times(f"{there}/set")[3], 2, "the same time on both mounts")
    assert times(f"{here}/set")[3] == 1000


@promise
def reading_does_not_change_ctime_and_respects_a_late_noatime():
    def read(path, late_flags):
        fd = os.open(path, os.O_RDONLY)
        fcntl.fcntl(fd, fcntl.F_SETFL, late_flags)
        _ = os.listdir(fd) if os.path.isdir(path) else os.read(fd, 10)
        os.close(fd)

    here, there = next(pairs("read"))
    os.mkdir(f"{here}/directory")
    write(f"{here}/uncached")
    write(f"{here}/cached", mode="w+b")
    write(f"{here}/plain")
    before = {name: times(f"{there}/{name}") for name in ("directory", "uncached", "cached", "plain")}
    for name in before:
        read(f"{here}/{name}", 0 if name == "plain" else os.O_NOATIME)
    wait_for(lambda: times(f"{there}/plain")[3] > before["plain"][3], 30, "the new atime")
    assert times(f"{there}/plain")[:3] == before.pop("plain")[:3]
    for name, first in before.items():
        assert times(f"{here}/{name}") == times(f"{there}/{name}") == first, name


try:
    main(together=True)
finally:
    if cluster:
        cluster.close()
