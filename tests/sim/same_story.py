#!/usr/bin/env python3
"""same_story.py BUILD OTHER_BUILD SEEDS: the simulators of two builds pass the first seeds, and tell the same story for each.
Otherwise a failure in one build could not be repeated in the other."""
import concurrent.futures
import itertools
import os
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def story(build, arguments):
    """The exit code, and every event. The last line has the time that the run took."""
    done = subprocess.run([f"{build}/tests/skua-sim", *arguments, "--trace"], cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", env=dict(os.environ, ASAN_OPTIONS="detect_leaks=0"))
    lines = done.stdout.splitlines()
    return done.returncode, lines if done.returncode else lines[:-1]


def complaint(builds, arguments):
    stories = []
    for build in builds:
        code, lines = story(build, arguments)
        if code != 0 or not lines:
            return f"{build} ended with {code}:\n" + "\n".join(lines[-60:])
        stories.append(lines)
    for number, (one, other) in enumerate(itertools.zip_longest(*stories), 1):
        if one != other:
            return f"line {number} differs:\n  {builds[0]}: {one}\n  {builds[1]}: {other}"
    return None


def main():
    *builds, seeds = sys.argv[1:]
    subprocess.run(["make", "--no-print-directory", "-s", "build/release/tests/skua-sim"], cwd=ROOT, check=True)
    runs = [["--seed", str(seed)] for seed in range(1, int(seeds) + 1)] + [["--seed", "1", flag] for flag in ("--uploads", "--snapshots")]
    failed = False
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for arguments, why in zip(runs, pool.map(lambda arguments: complaint(builds, arguments), runs)):
            name = "the same story with " + " ".join(arguments)
            print(f"FAIL {name}: {why}" if why else f"ok {name}", flush=True)
            failed = failed or bool(why)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
