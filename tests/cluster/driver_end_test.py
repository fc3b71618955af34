#!/usr/bin/env python3
"""A driver ends, and its programs get an error, even if one of its threads waits in the kernel for a request that it has not answered."""
import contextlib, glob, os, resource, signal, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, Skip, driver, limit, main, promise, require_mount, run, wait_for


def read(path):
    try:
        with open(path) as f:
            return f.read()
    except OSError:
        return ""


def threads(pid):
    """The states of those that have not ended."""
    states = [read(path).rpartition(") ")[2][:1] for path in glob.glob(f"/proc/{pid}/task/*/stat")]
    return [state for state in states if state not in ("", "Z", "X")]


def waits_for_a_page(pid):
    names = ("folio_wait", "folio_lock", "wait_on_page")      # They depend on the kernel's build.
    return any(name in read(path) for path in glob.glob(f"/proc/{pid}/task/*/wchan") for name in names)


def abort(c, number):
    """So that a failure leaves no process that cannot be killed."""
    os.makedirs(f"{c.scratch}/ctl", exist_ok=True)
    run("unshare", "-m", "sh", "-c", f"mount -t fusectl none {c.scratch}/ctl && echo 1 > {c.scratch}/ctl/{number}/abort", check=False)


@promise
def a_driver_that_is_stopped_during_an_invalidation_ends_with_its_programs():
    require_mount()
    if os.geteuid() != 0:
        raise Skip("only root can clean up after a failure")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with Cluster(disks=1, shards=1, options=["--set", "dead_after=10m"]) as c, contextlib.ExitStack() as cleanup:
        c.wait_for_level()
        c.skua("put", "/big", input=os.urandom(4 << 20))
        editor, cases = c.mount(), []
        for transport in ("io_uring", "dev_fuse"):
            for sign in (signal.SIGTERM, signal.SIGKILL, signal.SIGABRT):
                point = c.another_mount(transport)
                cases.append((f"{transport} {sign.name}", sign, point, driver(point), os.minor(os.stat(point).st_dev)))
        c.kill("blocks-0")
        readers = []
        for _, _, point, pid, number in cases:
            readers.append(subprocess.Popen(["sh", "-c", f"exec head -c 1 0<> {point}/big"], stderr=subprocess.DEVNULL))
            cleanup.callback(readers[-1].wait)
            cleanup.callback(lambda pid=pid, number=number: threads(pid) and abort(c, number))
        wait_for(lambda: all(waits_for_a_page(reader.pid) for reader in readers), 60, "reads that wait for the disk")

        def invalidations_wait():
            """The edit is repeated until all six drivers are invalidating at the same time."""
            with open(f"{editor}/big", "r+b", buffering=0) as f:
                os.pwrite(f.fileno(), b"y" * 4096, 2 << 20)
            time.sleep(0.5)
            return all(waits_for_a_page(case[3]) for case in cases)
        wait_for(invalidations_wait, 60, "invalidations that wait for these reads")
        children = [int(child) for case in cases for child in run("ps", "-o", "pid=", "--ppid", str(case[3]), check=False).stdout.split()]
        for _, sign, _, pid, _ in cases:
            os.kill(pid, sign)
        for (name, _, _, pid, _), reader in zip(cases, readers):
            wait_for(lambda pid=pid: not threads(pid), 30, f"the end of the driver ({name})")
            assert reader.wait(limit(30)) == 1, name
        wait_for(lambda: not any(map(threads, children)), 30, "the end of the guards")


main()
