#!/usr/bin/env python3
"""Whoever merely passes by a mount whose servers are away is not held up, and whoever waits can be ended."""
import os, signal, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, run, wait_for

c = Cluster(disks=3, shards=1)


@promise
def every_signal_that_ends_a_program_ends_one_that_waits_for_servers():
    m = c.mount()
    run("df", m)
    c.kill("shard-0")
    signs = (signal.SIGQUIT, signal.SIGABRT, signal.SIGSEGV, signal.SIGTERM)
    programs = [subprocess.Popen(["ls", m], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in signs]
    waiting = lambda: c.status()["mounts"][0]["waiting"]
    wait_for(waiting, 20, "somebody waiting")
    for sign, p in zip(signs, programs):
        p.send_signal(sign)
        assert p.wait(timeout=limit(3)) == -sign, p.returncode
    wait_for(lambda: not waiting(), 20, "nobody waiting")


@promise
def df_answers_within_a_second_with_what_was_last_known():
    before = run("stat", "-f", "-c", "%b", c.mounted).stdout  # from what was heard last: the shard is away
    for server in ("registry-0", "blocks-0", "blocks-1", "blocks-2"):
        c.kill(server)
    for command in (["df", c.mounted], ["stat", "-f", c.mounted]):  # a bare df would ask the mounts of other tests, too
        run(*command, timeout=2.5)  # it asks for the folder and for its space
    assert run("stat", "-f", "-c", "%b", c.mounted).stdout == before != b"0\n"


@promise
def a_mount_whose_servers_are_all_away_is_taken_away_soon():
    run(*(["umount"] if os.geteuid() == 0 else ["fusermount3", "-u"]), c.mounted, timeout=5)
    wait_for(lambda: "unmounted at=" in c.log("mount") or "left unanswered" in c.log("mount"), 20, "the driver's end")
    c.mounted = None


try:
    main(together=True)
finally:
    c.close()
