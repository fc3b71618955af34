#!/usr/bin/env python3
"""Several mounts and `skua` use the same names at the same moment: what was done elsewhere counts at once.

One mount talks to the kernel over io_uring, where the kernel offers it, the other over /dev/fuse."""
import errno, mmap, os, sys, threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, require_mount, wait_for

cluster = None
mounts = []


def mount(*options):
    point = os.path.join(cluster.scratch, "mnt%d" % len(mounts))
    os.mkdir(point)
    cluster.skua("mount", point, "-o", ",".join(options))
    mounts.append(point)
    return point


def two():
    global cluster
    require_mount()
    if cluster is None:
        cluster = Cluster(disks=4)
        mount("io_uring")
        mount("dev_fuse")
    return mounts[:2]


def write(path, text, flags=os.O_TRUNC):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o644)
    os.write(fd, text)
    os.close(fd)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def removed(other, name):
    os.unlink(f"{other}/{name}")


def replaced(other, name):
    write(f"{other}/{name}.new", b"theirs")
    os.rename(f"{other}/{name}.new", f"{other}/{name}")


def renamed(other, name):
    os.rename(f"{other}/{name}", f"{other}/{name}.bak")


def by_skua_removed(other, name):
    cluster.skua("rm", "/" + name)


def by_skua_replaced(other, name):
    cluster.skua("put", "/" + name, input=b"theirs")


def by_skua_renamed(other, name):
    cluster.skua("mv", "/" + name, f"/{name}.bak")


def answer(f, *args):
    """What it returned, or the name of its error."""
    try:
        return f(*args)
    except OSError as e:
        return errno.errorcode[e.errno]


@promise
def nothing_is_written_into_a_file_whose_name_was_taken_elsewhere():
    uses = {
        "write": lambda p: write(p, b"mine"),
        "append": lambda p: write(p, b"mine", os.O_APPEND),
        "read": read,
        "truncate": lambda p: os.truncate(p, 1),
        "chmod": lambda p: os.chmod(p, 0o600),
        "utime": lambda p: os.utime(p, (1, 1)),
        "setxattr": lambda p: os.setxattr(p, "user.a", b"mine"),
        "link": lambda p: os.link(p, p + ".link"),
    }
    # What the name is afterwards, where it was gone and where it was another file.
    gone = {"write": b"mine", "append": b"mine"}
    other = {"write": b"mine", "append": b"theirsmine", "truncate": b"t"}
    a, b = two()
    for here, there in ((a, b), (b, a)):
        for change in (removed, replaced, renamed) + ((by_skua_removed, by_skua_replaced, by_skua_renamed) if here == a else ()):
            for use in uses if not change.__name__.startswith("by_skua") else ("write", "append", "chmod"):
                name = f"{os.path.basename(here)}-{change.__name__}-{use}"
                mine = f"{here}/{name}"
                write(mine, b"old")
                os.chmod(mine, 0o640)
                assert read(mine) == b"old"   # the kernel knows it now
                held = os.open(f"{there}/{name}", os.O_RDONLY)
                change(there, name)
                got = answer(uses[use], mine)
                is_replaced = "replaced" in change.__name__
                expected = other.get(use, b"theirs") if is_replaced else gone.get(use, "ENOENT")
                assert answer(read, f"{there}/{name}") == expected, (name, got, answer(read, f"{there}/{name}"), expected)
                if not is_replaced and use not in gone:
                    assert got == "ENOENT", (name, got)
                if is_replaced and use == "chmod":
                    assert os.stat(f"{there}/{name}").st_mode & 0o777 == 0o600, name
                # The file that had the name is as it was.
                assert os.pread(held, 100, 0) == b"old", name
                if "renamed" in change.__name__:
                    st = os.stat(f"{there}/{name}.bak")
                    assert (st.st_size, st.st_mode & 0o777, st.st_nlink) == (3, 0o640, 1) and st.st_mtime > 1, (name, st)
                os.close(held)


@promise
def a_failed_link_does_not_let_the_next_one_use_an_old_name():
    a, b = two()
    for n in range(300):  # the notice of the rename often comes first
        write(f"{a}/linked-{n}", b"old")
        os.rename(f"{b}/linked-{n}", f"{b}/linked-{n}.bak")
        assert answer(os.link, f"{a}/linked-{n}", f"{a}/linked-{n}.link") == "ENOENT", n


@promise
def a_counter_that_two_mounts_replace_in_turn_loses_nothing():
    a, b = two()
    write(f"{a}/counter", b"0")
    ended, wrong = threading.Event(), []

    def watch(path):
        """Others always find a file, and never an older one than before."""
        last = 0
        while not ended.is_set():
            now = answer(read, path)
            if not now.isdigit() or int(now) < last:
                wrong.append((path, now, last))
                return
            last = int(now)

    watching = [threading.Thread(target=watch, args=(f"{here}/counter",)) for here in (a, a, b)]
    for thread in watching:
        thread.start()
    try:
        count_in_turn(a, b)
    finally:
        ended.set()
        for thread in watching:
            thread.join()
    assert not wrong, wrong


def count_in_turn(a, b):
    for n in range(200):
        here = (a, b)[n % 2]
        now = int(read(f"{here}/counter"))
        assert now == n, f"{now} after {n} updates"
        write(f"{here}/counter.new", b"%d" % (now + 1))
        os.rename(f"{here}/counter.new", f"{here}/counter")


@promise
def a_file_is_there_under_its_other_names_and_for_who_has_it_open():
    a, b = two()
    write(f"{a}/one", b"old")
    os.link(f"{a}/one", f"{a}/two")
    assert read(f"{a}/one") == read(f"{a}/two") == b"old"
    held = os.open(f"{a}/one", os.O_RDWR)
    replaced(b, "one")
    for _ in range(3):
        assert read(f"{a}/two") == b"old"
        assert read(f"{a}/one") == b"theirs"
    os.unlink(f"{b}/two")
    # Neither call says by which name; the file has none any more.
    os.fchmod(held, 0o600)
    os.utime(held, (1, 1))
    os.setxattr(held, "user.a", b"x")
    os.ftruncate(held, 2)
    assert os.fstat(held).st_mode & 0o777 == 0o600
    for _ in range(2):
        assert read(f"/proc/self/fd/{held}") == b"ol"
    os.close(held)
    assert answer(read, f"{a}/two") == "ENOENT"


@promise
def a_directory_or_link_that_was_replaced_elsewhere_is_not_used_for_long():
    _, b = two()
    a = mount("entry_timeout=600")
    os.mkdir(f"{a}/dir")
    os.mkdir(f"{a}/release-1")
    os.mkdir(f"{a}/release-2")
    os.symlink("release-1", f"{a}/current")
    write(f"{a}/dir/f", b"old")
    write(f"{a}/current/f", b"old")
    os.rename(f"{b}/dir", f"{b}/dir.bak")
    os.mkdir(f"{b}/dir")
    os.symlink("release-2", f"{b}/next")
    os.rename(f"{b}/next", f"{b}/current")
    changed = os.stat(f"{b}/dir").st_ino
    wait_for(lambda: os.stat(f"{a}/dir").st_ino == changed and os.readlink(f"{a}/current") == "release-2", 15)
    write(f"{a}/dir/f", b"new")
    write(f"{a}/current/f", b"new")
    assert read(f"{b}/dir.bak/f") == read(f"{b}/release-1/f") == b"old"
    assert read(f"{b}/dir/f") == read(f"{b}/release-2/f") == b"new"


@promise
def appends_of_several_mounts_all_stay_with_writeback_too():
    a, b = two()
    for w in (mount("writeback"), mount("writeback", "dev_fuse")):
        log = b""
        for n in range(6):
            line = b"line %d\n" % n
            write(f"{(w, b)[n % 2]}/log", line, os.O_APPEND)
            log += line
            assert read(f"{(w, b)[n % 2]}/log") == log
        assert read(f"{a}/log") == log
        os.unlink(f"{a}/log")


@promise
def a_mapped_file_that_grew_elsewhere_shows_no_bytes_that_nobody_wrote():
    two()
    a, b = mount("attr_timeout=600"), mount("attr_timeout=600", "dev_fuse")
    for here, there in ((a, b), (b, a)):
        write(f"{there}/mapped", b"a" * 5000)
        fd = os.open(f"{here}/mapped", os.O_RDONLY)
        assert os.read(fd, 100_000) == b"a" * 5000
        write(f"{there}/mapped", b"b" * 20_000, os.O_APPEND)
        wait_for(lambda: os.fstat(fd).st_size == 25_000, 5, "the new size")
        child = os.fork()   # a page that cannot be read is a signal
        if child == 0:
            with mmap.mmap(fd, 25_000, mmap.MAP_SHARED, mmap.PROT_READ) as m:
                os._exit(0 if m[:] == b"a" * 5000 + b"b" * 20_000 else 1)
        assert os.waitpid(child, 0)[1] == 0
        os.close(fd)
        os.unlink(f"{there}/mapped")


@promise
def every_rename_and_link_moves_the_change_time():
    a, _ = two()
    for n in range(8):
        os.mkdir(f"{a}/to{n}")
        write(f"{a}/from{n}", b"x")
        times = [os.stat(f"{a}/from{n}").st_ctime_ns]
        os.rename(f"{a}/from{n}", f"{a}/to{n}/f")
        times.append(os.stat(f"{a}/to{n}/f").st_ctime_ns)
        os.rename(f"{a}/to{n}/f", f"{a}/to{n}/g")
        times.append(os.stat(f"{a}/to{n}/g").st_ctime_ns)
        os.link(f"{a}/to{n}/g", f"{a}/link{n}")
        times.append(os.stat(f"{a}/link{n}").st_ctime_ns)
        assert times == sorted(set(times)), (n, times)


if __name__ == "__main__":
    try:
        main(together=True)
    finally:
        if cluster:
            for point in mounts:
                cluster.skua("umount", point, check=False)
            cluster.close()
