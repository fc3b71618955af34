#!/usr/bin/env python3
"""A lock passes from one mount to another: it has one holder, ends with close(), and the next holder sees what the last one did.
All calls on an open file see what other mounts commit."""
import concurrent.futures, contextlib, ctypes, errno, fcntl, itertools, mmap, os, select, signal, struct, sys, threading, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, Skip, driver, limit, main, promise, require_mount, run, wait_for

EX, SH, UN, NB = fcntl.LOCK_EX, fcntl.LOCK_SH, fcntl.LOCK_UN, fcntl.LOCK_NB
MIB = 1 << 20
numbers = itertools.count()
cluster = None
mounts = []


def both_ways(name, content=bytes(4096)):
    """A new file's paths on two mounts, and then another one's with the mounts exchanged."""
    global cluster
    require_mount()
    if cluster is None:
        cluster = Cluster(disks=1, shards=2)
        cluster.wait_for_level()
        mounts.extend((cluster.another_mount("io_uring", "loops=3"), cluster.another_mount("dev_fuse", "durable=fsync", "loops=3")))
    for here, there in (mounts, mounts[::-1]):
        file = f"/{name}-{next(numbers)}"
        cluster.skua("put", file, input=content)
        yield here + file, there + file


@contextlib.contextmanager
def opened(path, flags=os.O_RDWR):
    fd = os.open(path, flags, 0o644)
    try:
        yield fd
    finally:
        os.close(fd)


def ofd(fd, how, length=0, start=0):
    kind = {SH: fcntl.F_RDLCK, EX: fcntl.F_WRLCK, UN: fcntl.F_UNLCK}[how & ~NB]
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK if how & NB else fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", kind, 0, start, length, 0))


def far_byte(fd, how):
    fcntl.lockf(fd, how, 1, 1 << 30)


def refused(lock, fd, *where):
    try:
        lock(fd, EX | NB, *where)
        return False
    except BlockingIOError:
        return True


def add_one(mapping):
    struct.pack_into("q", mapping, 0, count(mapping) + 1)


def count(mapping):
    return struct.unpack_from("q", mapping)[0]


@contextlib.contextmanager
def disks_stopped():
    pid = cluster.pid("blocks-0")
    os.kill(pid, signal.SIGSTOP)
    try:
        yield lambda: os.kill(pid, signal.SIGCONT)
    finally:
        os.kill(pid, signal.SIGCONT)


@promise
def writes_through_a_mapping_are_committed_by_an_unlock_and_by_a_downgrade():
    for lock in (fcntl.flock, fcntl.lockf, ofd, far_byte):
        for a, b in both_ways("counter"):
            with opened(a) as mine, opened(b) as theirs, mmap.mmap(mine, 0) as here, mmap.mmap(theirs, 0) as there:
                for turn, (fd, mapping) in enumerate([(mine, here), (theirs, there)] * 2):
                    lock(fd, EX)
                    assert count(mapping) == turn, (lock.__name__, turn, count(mapping))
                    add_one(mapping)
                    lock(fd, UN)
                lock(mine, EX)
                add_one(here)
                lock(mine, SH)
                lock(theirs, SH)
                assert count(there) == 5, lock.__name__


@promise
def writes_through_a_mapping_are_committed_when_a_lock_lease_ends():
    for a, b in both_ways("leased"):
        with opened(a) as mine, opened(b) as theirs, mmap.mmap(mine, 0) as here, mmap.mmap(theirs, 0) as there:
            for _ in range(30):
                far_byte(mine, EX)
                add_one(here)
                far_byte(mine, UN)
            far_byte(theirs, EX)
            assert count(there) == 30, count(there)


@promise
def writes_through_a_mapping_are_committed_when_the_holder_closes_or_ends():
    for lock in (fcntl.flock, fcntl.lockf, ofd):
        for a, b in both_ways("ending"):
            with opened(b) as theirs, mmap.mmap(theirs, 0) as there:
                for turn, end in enumerate(("close", "exit", "kill"), 1):
                    child = os.fork()
                    if child == 0:
                        try:
                            fd = os.open(a, os.O_RDWR)
                            lock(fd, EX)
                            here = mmap.mmap(fd, 0)
                            add_one(here)
                            if end == "close":
                                os.close(fd)
                                here.close()
                            if end == "kill":
                                os.kill(os.getpid(), signal.SIGKILL)
                        finally:
                            os._exit(0)
                    os.waitpid(child, 0)
                    lock(theirs, EX | NB)
                    assert count(there) == turn, (lock.__name__, end, count(there))
                    lock(theirs, UN)


@promise
def a_lock_file_protects_other_files_that_stay_open():
    for lock in (fcntl.flock, fcntl.lockf):
        for (a, b), (mapped_a, mapped_b), (log_a, log_b) in zip(both_ways("guard"), both_ways("mapped"), both_ways("log")):
            with contextlib.ExitStack() as stack:
                sides = [[stack.enter_context(opened(path)) for path in paths] for paths in ((a, mapped_a, log_a), (b, mapped_b, log_b))]
                mappings = [stack.enter_context(mmap.mmap(side[1], 0)) for side in sides]
                for turn in range(6):
                    (guard, _, log), mapping = sides[turn % 2], mappings[turn % 2]
                    lock(guard, EX)
                    assert (count(mapping), os.pread(log, 1, 0)[0]) == (turn, turn), (lock.__name__, turn)
                    add_one(mapping)
                    os.pwrite(log, bytes([turn + 1]), 0)
                    lock(guard, UN)


@promise
def a_late_release_ends_only_the_locks_of_its_own_open_file():
    for a, b in both_ways("late", os.urandom(MIB)):
        with contextlib.ExitStack() as stack:
            processors = os.sched_getaffinity(0)
            stack.callback(os.sched_setaffinity, 0, processors)
            os.sched_setaffinity(0, {min(processors)})   # the kernel reuses an open file's memory on the same processor
            theirs = stack.enter_context(opened(b))
            with disks_stopped():
                with opened(a) as first:
                    ofd(first, EX, 1, 0)
                    os.posix_fadvise(first, 0, MIB, os.POSIX_FADV_WILLNEED)   # RELEASE comes after these reads
                for byte in range(1, 9):
                    ofd(stack.enter_context(opened(a)), EX | NB, 1, byte)
            wait_for(lambda: not refused(ofd, theirs, 1, 0), 30, "the end of the closed file's lock")
            assert [byte for byte in range(1, 9) if not refused(ofd, theirs, 1, byte)] == []


@promise
def the_next_holder_sees_that_the_lock_file_was_removed():
    for lock in (fcntl.flock, fcntl.lockf):
        for a, b in both_ways("lockfile"):
            for _ in range(8):
                with opened(a, os.O_RDWR | os.O_CREAT) as mine:
                    lock(mine, EX)
                    with opened(b) as theirs:
                        assert os.stat(b).st_ino == os.fstat(theirs).st_ino
                        os.fchmod(mine, 0o600)   # after this notice, the other mount's watch pauses
                        os.unlink(a)
                        lock(mine, UN)
                        lock(theirs, EX)
                        assert not os.path.exists(b) and os.fstat(theirs).st_nlink == 0


@promise
def the_lock_file_protocol_admits_one_holder():
    a, b = next(both_ways("protocol"))
    inside, problems = threading.Lock(), []

    def take_turns(path):
        try:
            for _ in range(10):
                while not held_once(path):
                    pass
        except Exception as e:
            problems.append(repr(e))

    def held_once(path):
        with opened(path, os.O_RDWR | os.O_CREAT) as fd:
            fcntl.flock(fd, EX)
            try:
                if os.stat(path).st_ino != os.fstat(fd).st_ino:
                    return False
            except FileNotFoundError:
                return False
            assert inside.acquire(blocking=False), "two holders"
            os.listdir(os.path.dirname(path))
            inside.release()
            os.unlink(path)
            return True

    threads = [threading.Thread(target=take_turns, args=(path,)) for path in (a, b, a, b)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not problems, problems


@promise
def the_next_holder_sees_names_and_attributes_in_other_directories():
    for a, b in both_ways("names"):
        with opened(a) as mine, opened(b) as theirs:
            os.mkdir(f"{a}.d")
            for turn in range(6):
                here, there = f"{a}.d/{turn}", f"{b}.d/{turn}"
                fcntl.flock(mine, EX)
                os.mkdir(here)   # leased
                for name in ("old", "grows"):
                    open(f"{here}/{name}", "x").close()
                fcntl.flock(mine, UN)
                assert [os.stat(f"{there}/{name}").st_size for name in ("old", "grows")] == [0, 0]
                fcntl.flock(mine, EX)
                with open(f"{here}/grows", "a") as f:
                    f.write("more")
                os.rename(f"{here}/old", f"{here}/new")
                fcntl.flock(mine, UN)
                fcntl.flock(theirs, EX)
                assert (os.path.exists(f"{there}/old"), os.path.exists(f"{there}/new"), os.stat(f"{there}/grows").st_size) == (False, True, 4)
                fcntl.flock(theirs, UN)


@promise
def a_lock_is_free_when_close_has_returned():
    for lock in (fcntl.flock, ofd):
        for a, b in both_ways("closed"):
            for turn, path in enumerate([a, b, b, a] * 5):
                with opened(path) as fd:
                    assert not refused(lock, fd), (lock.__name__, turn)
                    os.pwrite(fd, b"%d" % turn, 0)


@promise
def a_lock_is_free_although_its_release_waits_behind_reads():
    def told_free(fd):
        asked = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
        return struct.unpack_from("h", fcntl.fcntl(fd, fcntl.F_GETLK, asked))[0] == fcntl.F_UNLCK

    for lock, free in ((fcntl.flock, lambda fd: not refused(fcntl.flock, fd)), (ofd, told_free)):
        for same_mount, (a, b) in enumerate(both_ways("reading", os.urandom(MIB))):
            with opened(a if same_mount else b) as theirs, disks_stopped() as go_on:
                with opened(a) as mine:
                    lock(mine, EX)
                    os.posix_fadvise(mine, 0, MIB, os.POSIX_FADV_WILLNEED)
                later = threading.Timer(0.3, go_on)
                later.start()
                try:
                    assert free(theirs), (lock.__name__, same_mount)
                finally:
                    later.join()


@promise
def an_unmount_frees_a_lock_whose_release_waits_behind_reads():
    a, _ = next(both_ways("unmounted", os.urandom(MIB)))
    for transport in ("io_uring", "dev_fuse"):
        point = cluster.another_mount(transport)
        ended = os.pidfd_open(driver(point))
        with disks_stopped():
            with opened(f"{point}/{os.path.basename(a)}") as mine:
                fcntl.flock(mine, EX)
                os.posix_fadvise(mine, 0, MIB, os.POSIX_FADV_WILLNEED)
            run("fusermount3", "-u", point)
        assert select.select([ended], [], [], 25)[0], "the driver has not ended"
        os.close(ended)
        with opened(a) as theirs:
            assert not refused(fcntl.flock, theirs), transport


@contextlib.contextmanager
def data_loops_stopped(point):
    """As on a machine that has no processor to spare for these threads of the driver."""
    seize, interrupt, detach, any_thread = 0x4206, 0x4207, 17, 0x40000000
    ptrace, tasks = ctypes.CDLL(None).ptrace, f"/proc/{driver(point)}/task"
    with contextlib.ExitStack() as stopped:
        found = 0
        for thread in map(int, os.listdir(tasks)):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"{tasks}/{thread}/comm") as name:
                if name.read() != "data loop\n":
                    continue
                if ptrace(seize, thread, None, None) != 0:
                    raise Skip("this user may not stop the driver's threads")
                stopped.callback(ptrace, detach, thread, None, None)
                ptrace(interrupt, thread, None, None)
                os.waitpid(thread, any_thread)
                found += 1
        assert found == 3
        yield


@promise
def a_lock_is_free_although_the_answer_to_a_read_waits_for_its_thread():
    if os.geteuid() != 0:
        raise Skip("only root's mounts read enough ahead")
    # The holder is the mount on /dev/fuse. Over io_uring, stopping these threads would block other requests, too.
    for a, b in list(both_ways("hole", b""))[1:]:
        os.truncate(a, MIB)
        with opened(b) as theirs, concurrent.futures.ThreadPoolExecutor() as pool:
            with data_loops_stopped(os.path.dirname(a)):
                with opened(a) as mine:
                    fcntl.flock(mine, EX)
                    os.posix_fadvise(mine, 0, MIB, os.POSIX_FADV_WILLNEED)
                refusal = pool.submit(refused, fcntl.flock, theirs)
                concurrent.futures.wait([refusal], 2.5)     # The shard gives up on a silent mount after 2 s.
                assert not refusal.done()
            assert not refusal.result()


@promise
def a_lock_stays_while_another_descriptor_has_the_file_open():
    for lock in (fcntl.flock, ofd):
        for a, b in both_ways("duplicate"):
            with opened(a) as mine, opened(a) as neighbour, opened(b) as theirs:
                lock(mine, EX)
                os.close(os.dup(mine))
                assert refused(lock, theirs) and refused(lock, neighbour)


def seek(fd, offset, whence):
    try:
        return os.lseek(fd, offset, whence)
    except OSError as e:
        assert e.errno == errno.ENXIO, e
        return None


def synced(path, data, offset):
    with opened(path) as fd:
        os.pwrite(fd, data, offset)
        os.fsync(fd)


@promise
def seeks_find_what_another_mount_has_synced():
    for flags in (os.O_RDONLY, os.O_WRONLY, os.O_RDWR):
        for a, b in both_ways("sparse", b""):
            os.truncate(a, 64 * MIB)
            with opened(b, flags) as fd:
                assert seek(fd, 0, os.SEEK_DATA) is None
                for start, at in ((0, 32 * MIB), (64 * MIB, 96 * MIB)):
                    synced(a, b"x" * 4096, at)
                    wait_for(lambda: seek(fd, start, os.SEEK_DATA) is not None, 15, "the new data")
                    assert seek(fd, start, os.SEEK_DATA) <= at < seek(fd, at, os.SEEK_HOLE)
                assert seek(fd, 0, os.SEEK_END) == os.fstat(fd).st_size == 96 * MIB + 4096


@promise
def the_end_of_a_file_never_lies_before_data_that_a_seek_has_found():
    for flags in (os.O_RDONLY, os.O_WRONLY, os.O_RDWR):
        for a, b in both_ways("growing", b""):
            with opened(b, flags) as fd:
                for at in range(MIB, 9 * MIB, MIB):
                    synced(a, b"x", at)
                    until = time.monotonic() + limit(15)
                    while seek(fd, at, os.SEEK_DATA) is None:   # without a pause, to come before the driver has told the kernel
                        assert time.monotonic() < until, "the new data did not come"
                    assert seek(fd, 0, os.SEEK_END) == at + 1, (flags, at)


@promise
def seeks_find_what_was_written_through_a_mapping():
    for a, _ in both_ways("unwritten", b""):
        os.truncate(a, 8 * MIB)
        with opened(a) as fd, mmap.mmap(fd, 0) as mapping:
            mapping[4 * MIB] = 1
            assert seek(fd, 0, os.SEEK_DATA) == 4 * MIB


@promise
def copies_by_the_kernel_have_what_another_mount_has_synced():
    def copied(fd, path):
        with opened(path + ".copy", os.O_RDWR | os.O_CREAT | os.O_TRUNC) as to:
            return os.pread(to, os.copy_file_range(fd, to, MIB, 0, 0), 0)

    for a, b in both_ways("source", b"old"):
        with opened(b, os.O_RDONLY) as fd:
            assert copied(fd, b) == b"old"
            synced(a, b"new and longer", 0)
            wait_for(lambda: copied(fd, b) == b"new and longer", 15, "the new bytes")
        synced(a, b"still longer than that", 0)
        with opened(b, os.O_RDONLY) as fd:
            assert copied(fd, b) == b"still longer than that"


@promise
def a_reader_that_sees_a_new_size_can_read_the_new_bytes():
    def append(path):
        with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
            for _ in range(100):
                os.write(fd, b"x" * 512)
                os.fsync(fd)

    for a, b in both_ways("growing", b"x" * 512):
        writer = threading.Thread(target=append, args=(a,))
        with opened(b, os.O_RDONLY) as fd:
            writer.start()
            try:
                while writer.is_alive():
                    assert os.pread(fd, 512, os.fstat(fd).st_size - 512) == b"x" * 512
            finally:
                writer.join()


@promise
def fallocate_does_not_cut_what_another_mount_has_added():
    for a, b in both_ways("allocated"):
        with opened(a) as mine, opened(b, os.O_WRONLY) as theirs:
            fcntl.flock(theirs, SH)   # from now on, the mount does not follow this file by itself
            os.pwrite(mine, b"end", MIB)
            os.fsync(mine)
            with opened(os.path.dirname(b) + "/barrier", os.O_RDWR | os.O_CREAT) as other:
                fcntl.flock(other, EX)   # brings the notice
            os.posix_fallocate(theirs, 0, 8192)
            os.fsync(theirs)
        assert cluster.skua("cat", "/" + os.path.basename(a)).stdout[MIB:] == b"end"


@promise
def an_uncommitted_fallocate_does_not_cut_what_another_mount_adds_later():
    for a, b in both_ways("extended"):
        with opened(a) as mine, opened(b, os.O_WRONLY) as theirs:
            os.posix_fallocate(theirs, 0, 8192)
            os.pwrite(mine, b"end", MIB)
            os.fsync(mine)
            os.fsync(theirs)
        assert cluster.skua("cat", "/" + os.path.basename(a)).stdout[MIB:] == b"end"


@promise
def fallocate_after_an_append_overwrites_no_append_of_another_mount():
    for a, b in both_ways("appended", b"first "):
        with opened(a, os.O_WRONLY | os.O_APPEND) as mine, opened(b, os.O_WRONLY | os.O_APPEND) as theirs:
            os.write(mine, b"mine ")
            os.write(theirs, b"theirs ")
            os.fsync(theirs)
            os.posix_fallocate(mine, 0, 8192)
            os.fsync(mine)
        assert cluster.skua("cat", "/" + os.path.basename(a)).stdout.rstrip(b"\0") == b"first theirs mine "


@promise
def the_end_of_a_lock_lease_commits_no_half_of_a_transaction():
    """Otherwise a database needs space for its rollback."""
    for a, b in both_ways("transaction"):
        with opened(a) as mine, opened(b) as theirs:
            for _ in range(50):     # so often that the mount takes a lease
                far_byte(mine, EX)
                far_byte(mine, UN)
            far_byte(mine, EX)
            os.pwrite(mine, b"half", 0)
            assert refused(far_byte, theirs)    # this ends the lease
            assert cluster.skua("cat", "/" + os.path.basename(a)).stdout == bytes(4096)


if __name__ == "__main__":
    try:
        main(together=True)
    finally:
        if cluster:
            cluster.close()
