#!/usr/bin/env python3
"""What tests/run.py does with a test that hangs (tests/time_limit.py)."""
import fcntl
import os
import subprocess
import sys
import tempfile
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT, limit, main, promise, wait_for
from time_limit import TIMED_OUT, run_limited

HANGING = """
import os, sys, time
from harness import main, promise
ready = os.environ["READY"]

@promise
def waits_for_ever():
    print("before the hang", flush=True)
    try:
        open(ready, "w").close()
        while True:
            time.sleep(0.05)
    finally:
        os.remove(ready)

main()
"""
DEAF = """
import fcntl, os, signal, time
signal.signal(signal.SIGINT, signal.SIG_IGN)
held = open(os.environ["READY"] + ".lock", "w")
fcntl.flock(held, fcntl.LOCK_EX)
if os.fork():
    print("before the hang", flush=True)
    open(os.environ["READY"], "w").close()
time.sleep(600)
"""


def run_until_it_hangs(program, ready, grace_s):
    """The limit begins only once the program has made the file `ready`, however slowly it starts."""
    start = subprocess.Popen

    def start_and_wait(*args, **options):
        process = start(*args, **options)
        wait_for(lambda: os.path.exists(ready), 60, "the start of the program")
        return process

    with mock.patch("subprocess.Popen", start_and_wait):
        return run_limited([sys.executable, "-c", program], dict(os.environ, READY=ready, PYTHONPATH=f"{ROOT}/tests"), 0.2, grace_s)


def is_unlocked(path):
    with open(path, "rb") as f:
        try:
            fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


@promise
def a_test_that_ends_in_time_keeps_its_code_and_both_streams():
    assert run_limited(["sh", "-c", r"echo out; printf '\377\n' >&2; exit 3"], None, limit(60)) == (3, "out\n\ufffd\n")


@promise
def a_test_that_hangs_shows_where_and_cleans_up():
    with tempfile.TemporaryDirectory(prefix="skua-test-") as scratch:
        code, output = run_until_it_hangs(HANGING, f"{scratch}/ready", limit(60))
        assert code == TIMED_OUT and output.startswith("before the hang\n") and output.endswith("timed out after 0.2 s"), output
        assert "in waits_for_ever" in output, output
        assert not os.listdir(scratch)


@promise
def a_test_that_ignores_ctrl_c_is_killed_with_its_children():
    with tempfile.TemporaryDirectory(prefix="skua-test-") as scratch:
        code, output = run_until_it_hangs(DEAF, f"{scratch}/ready", 0.2)
        assert (code, output) == (TIMED_OUT, "before the hang\n\ntimed out after 0.2 s"), output
        wait_for(lambda: is_unlocked(f"{scratch}/ready.lock"), 30, "the end of the program and its child")


main()
