#!/usr/bin/env python3
"""What it costs that each disk of a block server has its own ring (blocks/store/disk_io.h). Run it on an idle machine.

The only disk of a process uses the process's ring. A second folder in --dir, which need not exist, gives the disk its own.

    tests/bench/disk_thread.py [MIB] [ROUNDS]
"""
import glob, os, subprocess, sys, time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "../cluster")]
from harness import Cluster, wait_for
from own_server import BlockServer


def spent(pid):
    """Processor seconds, and the sleeps of the threads that still run."""
    with open(f"/proc/{pid}/stat") as f:
        ticks = sum(map(int, f.read().rsplit(") ", 1)[1].split()[11:13]))
    sleeps = 0
    for path in glob.glob(f"/proc/{pid}/task/*/status"):
        with open(path) as f:
            sleeps += int(f.read().split("\nvoluntary_ctxt_switches:")[1].split()[0])
    return ticks / os.sysconf("SC_CLK_TCK"), sleeps


def measure(c, dirs, label, mib):
    with BlockServer(c, dirs) as server:
        server.wait_for_log("registered name=")
        wait_for(lambda: c.skua("put", "/warm", input=b"x" * 100_000, check=False).returncode == 0)
        for what, command in (("write", ("cp", f"{c.scratch}/data", "skua:/file")), ("read", ("cat", "/file"))):
            before, began = spent(server.process.pid), time.monotonic()
            subprocess.run([c.binary(), *command], env=c.env, stdout=subprocess.DEVNULL, check=True)
            took, after = time.monotonic() - began, spent(server.process.pid)
            print(f"{label:12} {what:5} {mib / took:7.0f} MiB/s {(after[0] - before[0]) * 1024 / mib:6.2f} s/GiB of processor "
                  f"{(after[1] - before[1]) / mib:6.2f} sleeps/MiB", flush=True)


def compare(mib=512, rounds=3):
    with Cluster(disks=1, shards=1, options=("--set", f"capacity={2 * rounds * mib + 1024}M")) as c:
        c.kill("blocks-0")
        with open(f"{c.scratch}/data", "wb") as f:
            f.writelines([os.urandom(1 << 20)] * mib)
        disk = f"{c.dir}/blocks-0/disk0"
        for _ in range(rounds):
            measure(c, [disk], "shared ring", mib)
            measure(c, [disk, f"{c.scratch}/absent"], "own ring", mib)


compare(*map(int, sys.argv[1:]))
