#!/usr/bin/env python3
"""Counts the instructions of the main workloads with Valgrind, for this tree and for the previous release.

    python3 tests/bench/instructions.py

Counts repeat within a few percent on a busy machine, too. Valgrind does not know io_uring, so the clients run without it."""
import os
import re
import sys
import tempfile
from pathlib import Path

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../upgrade")]
from harness import BUILD, ROOT, Cluster, run
from releases import PREVIOUS, programs, source


def instructions(program, *arguments, env=None):
    with tempfile.TemporaryDirectory(prefix="skua-bench-") as scratch:     # Debian's Valgrind cannot read clang's debug information.
        run("strip", "-g", program, "-o", f"{scratch}/program")
        done = run("valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null", f"{scratch}/program",
                   *map(str, arguments), env=env, timeout=600)
    return int(re.search(rb"I +refs: +([\d,]+)", done.stderr)[1].replace(b",", b""))


def compare(what, count):
    old, new = count(programs(), "old"), count(BUILD, "new")
    print(f"{what:50}{old:14,}{new:14,}{new / old:7.2f}", flush=True)


def main():
    for tree in (ROOT, source()):
        run("make", "all", "build/release/tests/apply_measure", cwd=tree, timeout=3600)
    print(f"{'':50}{PREVIOUS:>14}{'this tree':>14}")
    for what, arguments in (("a create in a shard with three replicas", (0, 3)), ("a create of 4 KiB in a volume with a snapshot", (4096, 1, 1, 1))):
        def per_create(build, _, arguments=arguments):
            more, fewer = (instructions(f"{build}/tests/apply_measure", creates, *arguments) for creates in (2000, 1000))
            return (more - fewer) // 1000
        compare(what, per_create)
    with Cluster(disks=6) as c:
        c.wait_for_level()
        os.mkdir(f"{c.scratch}/small")
        for n in range(2000):
            Path(c.scratch, f"small/{n}").write_bytes(os.urandom(4000 if n % 4 else 30_000))
        Path(c.scratch, "large").write_bytes(os.urandom(200 << 20))
        for command in ("bench meta --op create --count 3000", "bench meta --op stat --count 3000",
                        "cp -r LOCAL/small skua:/small-SIDE", "cp -r skua:/small-SIDE LOCAL/back-SIDE",
                        "cp LOCAL/large skua:/large-SIDE", "cp skua:/large-SIDE /dev/null", "ls --json /small-SIDE", "status --json"):
            def of_command(build, side, command=command):
                words = [word.replace("LOCAL", c.scratch).replace("SIDE", side) for word in command.split()]
                return instructions(f"{build}/skua", *words, env=dict(c.env, SKUA_IO_URING="0"))
            compare("skua " + command.replace("LOCAL/", "").replace("-SIDE", ""), of_command)


if __name__ == "__main__":
    main()
