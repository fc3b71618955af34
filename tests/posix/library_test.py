#!/usr/bin/env python3
"""client/vfs does without a kernel what a local directory does, and shares files and locks with other clients."""
import errno, os, sys, tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
from harness import Cluster, LONG, main, promise
from library import Library
from same import Same

SEEDS, STEPS = (30, 3000) if LONG else (2, 800)


def compare(first, durable_at_fsync):
    os.umask(0o022)
    for seed in range(first, first + SEEDS):
        with tempfile.TemporaryDirectory() as local:
            with Library(c, durable_at_fsync) as library:
                library.mkdir(f"/{seed}")
                same = Same(seed, local, f"/{seed}", calls=library)
                same.run(STEPS)
            with Library(c) as same.calls[1]:       # Another client finds all of it in the cluster.
                same.compare()


@promise
def random_operations_do_what_they_do_locally():
    compare(1, False)


@promise
def they_do_so_also_if_close_does_not_wait_for_commits():
    compare(101, True)


@promise
def a_lock_excludes_another_client_and_hands_over_what_was_written():
    with Library(c) as one, Library(c) as other:
        first = one.open("/locked", os.O_RDWR | os.O_CREAT | os.O_EXCL)
        second = other.open("/locked", os.O_RDWR)
        one.flock(first, 1)
        one.pwrite(first, b"under the lock", 0)
        try:
            other.flock(second, 1)
            raise AssertionError("two clients have the lock")
        except OSError as e:
            assert e.errno in (errno.EAGAIN, errno.EBUSY), e
        one.close(first)
        other.flock(second, 1)
        assert other.pread(second, 100, 0) == b"under the lock"
        other.close(second)


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as e:
        return e.errno


@promise
def a_path_that_means_a_directory_changes_nothing_else():
    with Library(c) as library:
        library.mkdir("/d")
        library.close(library.open("/f", os.O_WRONLY | os.O_CREAT))
        assert error_of(library.unlink, "/f/") == errno.ENOTDIR
        assert error_of(library.rmdir, "/d/.") == errno.EINVAL
        assert error_of(library.renameat2, "/d/.", "/e", 0) == errno.EINVAL
        assert error_of(library.renameat2, "/f", "/e/", 0) == errno.ENOTDIR
        assert error_of(library.open, "/new/", os.O_WRONLY | os.O_CREAT) == errno.EISDIR
        assert {"d", "f", "e", "new"} & set(library.listdir("/")) == {"d", "f"}


@promise
def a_file_does_only_what_it_was_opened_for():
    with Library(c) as library:
        writer, reader = library.open("/modes", os.O_WRONLY | os.O_CREAT), library.open("/modes", os.O_RDONLY)
        library.pwrite(writer, b"kept", 0)
        refused = [(library.pread, writer, 4, 0), (library.pwrite, reader, b"x", 0), (library.ftruncate, reader, 0), (library.fallocate, reader, 0, 0, 9)]
        assert [error_of(*call) for call in refused] == [errno.EPERM] * 4
        assert library.pread(reader, 100, 0) == b"kept"
        library.close(writer)
        library.close(reader)


with Cluster() as c:
    c.wait_for_level()
    main(together=True)
