#!/usr/bin/env python3
"""Clients of one release and servers of the other: each release's own tests pass with its `skua` and its mount, whoever serves."""
import os, re, shutil, subprocess, sys, tempfile

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import BUILD, ROOT, main, promise
from releases import SECOND, programs, source

CLIENTS, SERVERS = ("skua", "skua-fuse"), ("skua-registry", "skua-cdc", "skua-shard", "skua-blocks")
TESTS = ("cluster/cli_test.py", "cluster/cp_test.py", "posix/semantics_test.py", "posix/promises_test.py")


def pass_with(tree, clients, servers):
    """The tests of a tree, with programs from two folders. `skua` starts the servers that are beside it."""
    with tempfile.TemporaryDirectory(prefix="skua-releases-") as both:
        for build, names in ((clients, CLIENTS), (servers, SERVERS)):
            for name in names:
                shutil.copy(os.path.join(build, name), both)
        failed = []
        for test in TESTS:
            done = subprocess.run([sys.executable, os.path.join(tree, "tests", test)], cwd=tree, env=dict(os.environ, SKUA_BUILD=both, SKUA_LONG=""),
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", timeout=1800)
            wrong = re.findall(r"^FAIL .*", done.stdout, re.M)
            print(f"{test}: {len(re.findall(r'^ok ', done.stdout, re.M))} passed, {len(wrong)} failed", flush=True)
            if wrong or done.returncode:
                print(done.stdout[-20_000:])
                failed += wrong or [f"{test} ended with {done.returncode}"]
        assert not failed, "\n".join(failed)


@promise
def clients_of_the_previous_release_work_with_servers_of_this_tree():
    pass_with(source(), programs(), BUILD)


@promise
def clients_of_this_tree_work_with_servers_of_the_previous_release():
    pass_with(ROOT, BUILD, programs())


@promise
def clients_of_a_lower_level_work_with_servers_of_this_tree():
    pass_with(source(SECOND), programs(SECOND), BUILD)


@promise
def clients_of_this_tree_work_with_servers_of_a_lower_level():
    pass_with(ROOT, BUILD, programs(SECOND))


main()
