#!/usr/bin/env python3
"""A read() that races with another mount's commits returns only bytes that the file has had at that place."""
import contextlib, os, sys, threading, time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import LONG, Cluster, main, promise

ROUNDS = 2000 if LONG else 100
VERSIONS = [b"a" * 20_000, b"b" * 100, b"c" * 10_007]


def seen_during(change, read, threads):
    """All different results of `read` while `change` is called with 0, 1, 2..."""
    done = threading.Event()

    def reader():
        seen = set()
        while not done.is_set():
            seen.add(read())
        return seen
    with ThreadPoolExecutor(threads) as pool:
        readers = [pool.submit(reader) for _ in range(threads)]
        try:
            for n in range(ROUNDS):
                change(n)
                time.sleep(n % 4 / 1000)    # so that it meets the readers in different states
        finally:
            done.set()
        return set.union(*(one.result() for one in readers))


@contextlib.contextmanager
def shared_file():
    with Cluster(disks=1, shards=1) as c:
        there, here = Path(c.another_mount(), "f"), Path(c.another_mount(), "f")
        there.write_bytes(VERSIONS[0])
        yield there, here


@promise
def appends_and_truncations_elsewhere_show_no_zeros():
    with shared_file() as (there, here), open(there, "ab", 0) as writer:
        def append(_):
            writer.write(b"a" * 37)
            os.fsync(writer.fileno())

        def cut_or_fill(n):
            writer.write(VERSIONS[0]) if n % 2 else writer.truncate(100)
            os.fsync(writer.fileno())
        for change, mode in ((append, "rb"), (cut_or_fill, "rb"), (cut_or_fill, "r+b")):
            with open(here, mode, 0) as f:
                if f.writable():
                    f.write(b"a")       # It stays uncommitted.
                assert seen_during(change, lambda: os.pread(f.fileno(), 1 << 17, 0).count(0), 3) == {0}, (change.__name__, mode)


@promise
def a_rewrite_elsewhere_is_not_cut_to_the_old_length():
    with shared_file() as (there, here), open(here, "rb", 0) as f:
        seen = seen_during(lambda n: there.write_bytes(VERSIONS[n % 3]), lambda: os.pread(f.fileno(), 1 << 17, 0), 1)
        assert seen <= set(VERSIONS), [(set(one), len(one)) for one in seen]


main()
