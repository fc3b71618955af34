#!/usr/bin/env python3
"""`make check`: what must pass before an issue is resolved. It ends with a table of its parts, and exit code 0 if all have passed.

    tests/check.py [PART...]

A part that has passed on exactly these files is not run again, so an interrupted run goes on where it stopped. build/check has
these results, and the output of each part."""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CHOICES = {"SUITES", "O", "BUILD", "SAN", "CXX", "LINK", "CROSS", "JOIN", "EXTRA", "PARTS"}
# Between them, these use every program. With a sanitizer, a test takes about seven times the processor time.
SANITIZED_CLUSTER_TESTS = "|".join(("cluster/cp_test", "a_tree_copied_in_and_out", "two_lost_disks_of_eight", "an_object_is_a_file_on_the_mount",
                                    "a_client_may_demand_it_alone", "full_disks_cost_no_snapshot"))


def sanitized(sanitizers, *options):
    """The commands that run the unit tests and some cluster tests. The build is not optimised, and takes half the time so."""
    build = "build/quick-" + sanitizers.replace(",", "-")
    return [f"make BUILD=quick SAN={sanitizers} test-binaries",
            f"tests/run.py --build {build} --sanitized {' '.join(options)} --suites unit,cluster"
            f" --only '^\\w+$|{SANITIZED_CLUSTER_TESTS}'"]


PARTS = {
    "lint": ["make lint"],
    "test": ["make test", "make measuring-tools"],
    "address": [*sanitized("address,undefined"), "tests/sim/same_story.py build/release build/quick-address-undefined 2"],
    "thread": sanitized("thread", "--threads"),
    "g++": ["make CXX=g++ test-binaries", "tests/run.py --build build/release-gcc --suites unit",
            "tests/sim/same_story.py build/release build/release-gcc 16"],
    "upgrade": ["make all", "python3 tests/upgrade/rolling_test.py the_previous_release_is_upgraded_server_by_server_and_back_while_clients_of_both_work"],
}


def git(root, *command, env=None):
    return subprocess.run(["git", *command], cwd=root, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def tree_of(root):
    """Git's name for the files as they are now, committed or not."""
    with tempfile.TemporaryDirectory(prefix="skua-check-") as scratch:
        index = shutil.copy2(os.path.join(root, git(root, "rev-parse", "--git-path", "index")), scratch)
        env = dict(os.environ, GIT_INDEX_FILE=index)
        git(root, "add", "--all", env=env)
        return git(root, "write-tree", env=env)


def run_part(root, commands, log_path):
    """Shows the output, and copies it to the log. Returns the part's verdict, and how many checks passed and were skipped."""
    checks = skips = 0
    # These would choose other builds, or fewer tests.
    env = {name: value for name, value in os.environ.items() if name not in CHOICES and not name.startswith("SKUA_")}
    env["SKUA_REQUIRE_MOUNT"] = "1"
    with open(log_path, "w", encoding="utf-8") as log:
        for command in commands:
            print("$ " + command, flush=True)
            with subprocess.Popen(command, shell=True, cwd=root, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True, errors="replace") as process:
                passed = skipped = 0
                try:
                    for line in process.stdout:
                        print(line, end="", flush=True)
                        log.write(line)
                        passed += line.startswith("ok ")
                        skipped += line.lstrip().startswith("skip ")
                        if total := re.match(r"(\d+) passed, \d+ failed", line):
                            passed = int(total[1])
                except KeyboardInterrupt:   # The tests have heard it, too, and remove their clusters now.
                    process.communicate()
                    raise
            checks, skips = checks + passed, skips + skipped
            if process.returncode != 0:
                return "FAILED", checks, skips
            if skipped and not passed:
                return "SKIPPED", checks, skips
    return "passed", checks, skips


def check(root, parts, chosen):
    """Runs the chosen parts that have not passed yet, prints the table of all, and returns whether the chosen ones have passed."""
    folder, tree = os.path.join(root, "build/check"), tree_of(root)
    os.makedirs(folder, exist_ok=True)
    commit = "commit " + git(root, "rev-parse", "--short", "HEAD")
    if tree != git(root, "rev-parse", "HEAD^{tree}"):
        commit += " with uncommitted changes"
    record = os.path.join(folder, tree + ".json")
    results = {}
    if os.path.exists(record):
        with open(record, encoding="utf-8") as f:
            results = json.load(f)
    try:
        for name in chosen:
            if results.get(name, {}).get("verdict") == "passed":
                continue
            started = time.monotonic()
            verdict, checks, skips = run_part(root, parts[name], os.path.join(folder, name + ".log"))
            if tree_of(root) != tree:
                print(f"Files have changed during the part {name}, so it does not count. Run `make check` again.")
                break
            results[name] = {"verdict": verdict, "checks": checks, "skips": skips, "seconds": round(time.monotonic() - started)}
            with open(record + ".new", "w", encoding="utf-8") as f:
                json.dump(results, f)
            os.replace(record + ".new", record)
    except KeyboardInterrupt:
        print("\nInterrupted. `make check` goes on with this part.")
    print(f"\nmake check, on {commit}:")
    for name in parts:
        print(f"  {name:9}" + (row_of(name, **results[name]) if name in results else "not run"))
    return all(results.get(name, {}).get("verdict") == "passed" for name in chosen)


def row_of(name, verdict, checks, skips, seconds):
    row = f"{verdict:8}{seconds // 60:3} min {seconds % 60:2} s" + (f"{checks:7} checks" if checks else "")
    row += f", {skips} skipped" if skips else ""
    return row if verdict == "passed" else f"{row}  see build/check/{name}.log"


if __name__ == "__main__":
    if unknown := [name for name in sys.argv[1:] if name not in PARTS]:
        sys.exit(f"make check has no part {unknown[0]}; its parts are {', '.join(PARTS)}")
    sys.exit(0 if check(ROOT, PARTS, sys.argv[1:] or list(PARTS)) else 1)
