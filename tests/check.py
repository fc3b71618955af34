#!/usr/bin/env python3
"""`make check` and `make test-long`. Each ends with a table of its parts, and with exit code 0 if all have passed.

    tests/check.py [PART...]            what must pass before an issue is resolved
    tests/check.py --long [PART...]     all tests at their full length

A part that has passed on exactly these files is not run again, unless it has skipped tests and you name it. So an interrupted run
goes on where it stopped. build/check and build/test-long have these results, and the output of each part."""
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
OTHER_RUNS = {"SEED", "SEEDS", "FROM", "CHAOS_SECONDS", "SKUA_SIM_SEEDS"}
# Between them, these use every program.
SANITIZED_CLUSTER_TESTS = "|".join(("cluster/cp_test", "a_tree_copied_in_and_out", "two_lost_disks_of_eight", "an_object_is_a_file_on_the_mount",
                                    "a_client_may_demand_it_alone", "full_disks_cost_no_snapshot"))
# The cluster tests that take long enough to be parts of their own. The part `cluster` has all others.
LONG_CLUSTER_TESTS = {"systems": "old_kernel_long|programs_long|s3_clients_long|systemd_test", "members": "members_test|cuts_test|failover_test",
                      "kills": "kills_long|kills_test", "chaos": "chaos_test", "machines": "chaos_machines_long"}


class Part:
    """Shell commands. Some tests run the examples of the manual; for other parts, a change of the manual does not count."""

    def __init__(self, *commands, reads_manual=True):
        self.commands, self.reads_manual = commands, reads_manual


def sanitized(sanitizers, *options):
    """The commands that run the unit tests and some cluster tests."""
    build = "build/release-" + sanitizers.replace(",", "-")
    return [f"make SAN={sanitizers} test-binaries",
            f"tests/run.py --build {build} --sanitized {' '.join(options)} --suites unit,cluster"
            f" --only '^\\w+$|{SANITIZED_CLUSTER_TESTS}'"]


def at_full_length(suites, only="", goal="test-binaries", reads_manual=True):
    return Part(f"make {goal}", f"tests/run.py --long --suites {suites} --only '{only}'", reads_manual=reads_manual)


PARTS = {
    "lint": Part("make lint"),
    "test": Part("make test", "make measuring-tools"),
    "address": Part(*sanitized("address,undefined"), "tests/sim/same_story.py build/release build/release-address-undefined 2", reads_manual=False),
    "thread": Part(*sanitized("thread", "--threads"), reads_manual=False),
    "g++": Part("make CXX=g++ test-binaries", "tests/run.py --build build/release-gcc --suites unit",
                "tests/sim/same_story.py build/release build/release-gcc 16", reads_manual=False),
    "upgrade": Part("make all", "python3 tests/upgrade/rolling_test.py"
                    " the_previous_release_is_upgraded_server_by_server_and_back_while_clients_of_both_work", reads_manual=False),
}
LONG_PARTS = {
    "unit": at_full_length("tree,unit"),
    "posix": at_full_length("posix"),
    "cluster": at_full_length("cluster", f"cluster/(?!{'|'.join(LONG_CLUSTER_TESTS.values())})"),
    **{name: at_full_length("cluster", f"cluster/({files})") for name, files in LONG_CLUSTER_TESTS.items()},
    "upgrade": at_full_length("upgrade", goal="all"),
    "sim": at_full_length("sim", reads_manual=False),
    "mutations": at_full_length("mutations", reads_manual=False),
    "model": at_full_length("model", goal="deps", reads_manual=False),
    "fuzz": at_full_length("fuzz", goal="fuzz-binaries", reads_manual=False),
    "address": Part("make SAN=address,undefined test"),
    "thread": Part("make SAN=thread test"),
}


def git(root, *command, env=None):
    return subprocess.run(["git", *command], cwd=root, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def tree_of(root, with_manual=True):
    """Git's name for the files as they are now, committed or not."""
    with tempfile.TemporaryDirectory(prefix="skua-check-") as scratch:
        index = shutil.copy2(os.path.join(root, git(root, "rev-parse", "--git-path", "index")), scratch)
        env = dict(os.environ, GIT_INDEX_FILE=index)
        git(root, "add", "--all", env=env)
        if not with_manual:
            git(root, "rm", "--cached", "--force", "--ignore-unmatch", "*.md", env=env)
        return git(root, "write-tree", env=env)


def run_part(root, commands, log_path):
    """Shows the output, and copies it to the log. Returns the part's verdict, and how many checks passed and were skipped."""
    checks = skips = 0
    # These would choose other builds, or fewer tests.
    env = {name: value for name, value in os.environ.items() if name not in CHOICES and not name.startswith("SKUA_")}
    env["SKUA_REQUIRE_MOUNT"] = "1"
    with open(log_path, "w", encoding="utf-8", buffering=1) as log:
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


def recorded(path):
    if not os.path.exists(path):
        return {}
    with open(path, encoding="utf-8") as f:
        return json.load(f)


def record(path, **result):
    with open(path + ".new", "w", encoding="utf-8") as f:
        json.dump(result, f)
    os.replace(path + ".new", path)


def check(root, parts, named, goal="check"):
    """Runs the chosen parts that have not passed yet, prints the table of all, and returns whether the chosen ones have passed."""
    chosen = named or list(parts)
    folder = os.path.join(root, "build", goal)
    os.makedirs(folder, exist_ok=True)

    def record_of(name):
        """Each part has a file of its own, so that two runs with different parts do not overwrite each other's results."""
        return f"{folder}/{name}-{tree_of(root, parts[name].reads_manual)}.json"
    try:
        for name in chosen:
            path, started = record_of(name), time.monotonic()
            before = recorded(path)
            if before.get("verdict") == "passed" and not (named and before["skips"]):
                continue
            verdict, checks, skips = run_part(root, parts[name].commands, f"{folder}/{name}.log")
            if record_of(name) == path:
                record(path, verdict=verdict, checks=checks, skips=skips, seconds=round(time.monotonic() - started))
            else:
                print(f"Files have changed during the part {name}, so it does not count. Run `make {goal}` again.")
    except KeyboardInterrupt:
        print(f"\nInterrupted. `make {goal}` goes on with this part.")
    changes = "" if tree_of(root) == git(root, "rev-parse", "HEAD^{tree}") else " with uncommitted changes"
    print(f"\nmake {goal}, on commit {git(root, 'rev-parse', '--short', 'HEAD')}{changes}:")
    results = {name: recorded(record_of(name)) for name in parts}
    for name, result in results.items():
        print(f"  {name:11}" + (row_of(f"build/{goal}/{name}.log", **result) if result else "not run"))
    return all(results[name].get("verdict") == "passed" for name in chosen)


def row_of(log, verdict, checks, skips, seconds):
    row = f"{verdict:8}{seconds // 60:3} min {seconds % 60:2} s" + (f"{checks:7} checks" if checks else "")
    row += f", {skips} skipped" if skips else ""
    return row if verdict == "passed" else f"{row}  see {log}"


def main():
    if "--help" in sys.argv:
        print(__doc__)
        return 0
    goal, parts = ("test-long", LONG_PARTS) if "--long" in sys.argv else ("check", PARTS)
    chosen = " ".join(word for word in sys.argv[1:] if word != "--long").replace(",", " ").split()
    if unknown := [name for name in chosen if name not in parts]:
        sys.exit(f"make {goal} has no part {unknown[0]}; its parts are {', '.join(parts)}")
    if given := sorted(OTHER_RUNS & os.environ.keys()):
        sys.exit(f"make {goal} records only complete runs with the usual seeds; unset {given[0]}, or use it with `make test-long SUITES=...`")
    return 0 if check(ROOT, parts, chosen, goal) else 1


if __name__ == "__main__":
    sys.exit(main())
