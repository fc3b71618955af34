#!/usr/bin/env python3
"""The policy `commit`: other machines follow a log that stays open, and a crash of its mount loses only the last second."""
import os
import random
import signal
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, driver, main, promise, wait_for


def stored(c, path):
    return c.skua("cat", path, check=False).stdout


@promise
def a_new_cluster_commits_appends_and_they_survive_the_mount():
    with Cluster(disks=6, shards=1) as c:
        assert b"commit=appends" in c.skua("policy", "get", "/").stdout
        point, other = c.another_mount(), c.another_mount()
        log, plain = os.open(f"{point}/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), os.open(f"{point}/plain", os.O_WRONLY | os.O_CREAT)
        os.write(plain, b"half")
        os.write(log, b"one\n")
        wait_for(Path(other, "log").exists, 5, "the log on the other mount")
        with open(f"{other}/log", "rb", buffering=0) as follower:
            assert follower.read() == b"one\n"
            os.write(log, b"two\n")
            assert wait_for(follower.read, 5, "the second line") == b"two\n"
        os.kill(driver(point), signal.SIGKILL)
        for descriptor in (log, plain):
            os.closerange(descriptor, descriptor + 1)   # It ignores the error.
        assert stored(c, "/log") == b"one\ntwo\n" and c.skua("ls", "/").stdout.split() == [b"log"]


@promise
def a_directory_can_commit_all_changes_after_a_time():
    with Cluster(disks=6, shards=1) as c:
        c.wait_for_level()
        c.skua("mkdir", "-p", "/timed/below")
        assert b"commit=1s; holds from now on" in c.skua("policy", "set", "/timed", "commit=1s").stdout
        assert b"close, appends, or a time" in c.skua("policy", "set", "/timed", "commit=soon", check=False).stderr
        with open(f"{c.mount()}/timed/below/f", "wb", buffering=0) as f:
            f.write(b"first")
            wait_for(lambda: stored(c, "/timed/below/f") == b"first", 5, "the commit")
            os.pwrite(f.fileno(), b"F", 0)
            wait_for(lambda: stored(c, "/timed/below/f") == b"First", 5, "the second commit")


@promise
def the_writes_of_two_mounts_to_one_open_log_stay_whole():
    with Cluster(disks=6, shards=1) as c:
        c.skua("put", "/log", input=b"start\n")
        written = {b"a": [], b"b": []}

        def append(letter, point):
            rng, until = random.Random(letter), time.monotonic() + 4
            with open(f"{point}/log", "ab", buffering=0) as log:
                while time.monotonic() < until and len(written[letter]) < 2000:
                    written[letter].append(letter * rng.randrange(1, 6000))
                    log.write(written[letter][-1] + b"\n")
                    time.sleep(0.002)   # The writes must last for several commits.
                wait_for(lambda: stored(c, "/log").count(letter + b"\n") == len(written[letter]), 10, "all lines of an open log")
                written[letter].append(b"end " + letter)
                log.write(written[letter][-1] + b"\n")
        writers = [threading.Thread(target=append, args=(letter, c.another_mount())) for letter in written]
        for step in (threading.Thread.start, threading.Thread.join):
            for writer in writers:
                step(writer)
        lines = stored(c, "/log").splitlines()[1:]
        for letter, own in written.items():
            assert own[-1].startswith(b"end") and [line for line in lines if line.endswith(letter)] == own
        assert len(lines) == sum(map(len, written.values()))


main()
