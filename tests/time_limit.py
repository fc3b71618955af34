"""Runs a test program, and ends it if it hangs."""
import contextlib
import os
import signal
import subprocess

TIMED_OUT = -1
running = set()


def run_limited(command, env, limit_s, grace_s=120):
    """Returns the program's exit code and what it has printed.

    After `limit_s` seconds the program gets Ctrl-C, so that it shows where it waits and removes its cluster. It has `grace_s` seconds
    for that, and is then killed with its process group. In both cases the code is TIMED_OUT."""
    process = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               start_new_session=True)
    running.add(process)
    with process.stdout, contextlib.ExitStack() as at_end:
        at_end.callback(running.discard, process)
        ended, output = output_within(process, limit_s)
        if ended:
            return process.returncode, output
        signal_group(process, signal.SIGINT)
        _, output = output_within(process, grace_s)
        signal_group(process, signal.SIGKILL)
        # A process that waits for a hanging mount survives even this. The other tests must still be counted.
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(grace_s)
    return TIMED_OUT, f"{output}\ntimed out after {limit_s} s"


def interrupt_all():
    """Passes Ctrl-C on to the running programs. They have sessions of their own, so the terminal does not reach them."""
    for process in running.copy():
        signal_group(process, signal.SIGINT)


def output_within(process, seconds):
    """Returns whether the process has ended in that time, and all that it has printed since its start."""
    try:
        ended, output = True, process.communicate(timeout=seconds)[0]
    except subprocess.TimeoutExpired as late:
        ended, output = False, late.stdout or b""
    return ended, output.decode(errors="replace")


def signal_group(process, number):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)
