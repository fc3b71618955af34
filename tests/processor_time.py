#!/usr/bin/env python3
"""processor_time.py FILE COMMAND...: runs the command, and writes into FILE how many processor seconds it has used.

Servers and mounts leave their parents, so the shell's `time` would miss them. This process adopts them instead, and counts each
when it ends. It exits with the command's code, or with 128 plus the signal that ended it."""
import ctypes
import os
import resource
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def main():
    report, *command = sys.argv[1:]
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.signal(signal.SIGINT, lambda *_: None)   # The command hears Ctrl-C, too, and needs time to clean up.
    child = os.posix_spawnp(command[0], command, os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    ended = None
    while ended != child:
        ended, status = os.wait()
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    with open(report, "w", encoding="ascii") as f:
        f.write(f"{used.ru_utime + used.ru_stime:.2f}")
    code = os.waitstatus_to_exitcode(status)
    return code if code >= 0 else 128 - code


if __name__ == "__main__":
    sys.exit(main())
