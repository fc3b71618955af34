#!/usr/bin/env python3
"""Programs of earlier releases, built from git once and kept in build/releases/COMMIT (with their sources and tests).

    python3 tests/upgrade/releases.py [COMMIT]      builds them if need be, and prints where they are
"""
import fcntl, os, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT

FIRST, SECOND, PREVIOUS = "7b0b4ae", "0a6e3af", "70bac67"     # levels 2, 5 and 11
# A release whose own Makefile compiles each file by itself takes three times as long: it is built with those of a later commit.
BUILT_WITH = {FIRST: ("acf0d53", ["Makefile", "tools/join.py"])}


def git(*command, **how):
    return subprocess.run(["git", *command], cwd=ROOT, check=True, stdout=subprocess.PIPE, **how).stdout


def source(commit=PREVIOUS):
    """Its tree; its programs are in build/release below."""
    place = os.path.join(ROOT, "build/releases", commit)
    if os.path.isdir(place):
        return place
    os.makedirs(os.path.dirname(place), exist_ok=True)
    with open(place + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.isdir(place):
            build(commit, place + ".new")
            os.rename(place + ".new", place)
    return place


def build(commit, place):
    """Goes on with what an interrupted build has left."""
    if not os.path.isdir(place):
        if subprocess.run(["git", "cat-file", "-e", commit + "^{commit}"], cwd=ROOT, stderr=subprocess.DEVNULL).returncode:
            raise AssertionError(f"this clone's history does not have release {commit}: run `git fetch --unshallow`")
        os.makedirs(place)
        subprocess.run(["tar", "-x", "-C", place], input=git("archive", commit), check=True)
        later, paths = BUILT_WITH.get(commit, (commit, []))
        if paths:
            subprocess.run(["tar", "-x", "-C", place], input=git("archive", later, *paths), check=True)
    print(f"building release {commit} in {place}, once; it takes some minutes", file=sys.stderr, flush=True)
    # With variables given to make (CCACHE=), but not with the flavour of the tree that is tested.
    env = {k: v for k, v in os.environ.items() if k not in ("O", "BUILD", "SAN", "EXTRA")}
    subprocess.run(["nice", "make", f"-j{os.cpu_count()}", "BUILD=release", "SAN=", "EXTRA=", "O=build/release", "all"], cwd=place, env=env,
                   check=True, stdout=sys.stderr)


def programs(commit=PREVIOUS):
    return os.path.join(source(commit), "build/release")


if __name__ == "__main__":
    print(programs(*sys.argv[1:]))
