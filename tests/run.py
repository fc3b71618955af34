#!/usr/bin/env python3
"""Runs the test suites and ends with the line "N passed, N failed[, N skipped]".

A GoogleTest binary counts its cases; any other program counts its lines "ok NAME", "FAIL NAME: why" and
"skip NAME: why". A program that ends badly without a FAIL line counts as one failure. Everything a failed
program printed is shown. Each program has a line when it ends, so lines of suites that run side by side mix.
BUILD/tests/times.tsv gets the seconds and the processor seconds of each program, servers included.

Tests with real processes wait for most of their time, and the other suites compute. So both kinds run side by side, and each
promise of a Python test is a job of its own. With --long, one suite runs after the other, file by file.
"""
import argparse, collections, concurrent.futures, glob, json, os, random, re, signal, subprocess, sys, tempfile, threading, time

from time_limit import interrupt_all, run_limited

parser = argparse.ArgumentParser()
parser.add_argument("--build", default="build/release")
parser.add_argument("--suites", default="")
parser.add_argument("--long", action="store_true")
parser.add_argument("--sanitized", action="store_true")
parser.add_argument("--threads", action="store_true", help="for ThreadSanitizer: leaves out the simulator, which has one thread")
parser.add_argument("--only", default="", help="a regular expression: runs only the programs and promises whose names it finds")
parser.add_argument("--list", action="store_true", help="names the chosen programs, and runs nothing")
args = parser.parse_args()
root = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
os.chdir(root)
env = dict(os.environ, SKUA_BUILD=os.path.abspath(args.build), SKUA_LONG="1" if args.long else "",
           SKUA_SLACK="" if args.long else "120" if args.sanitized else "30",       # see limit() in harness.py
           ASAN_OPTIONS="detect_leaks=0:" + os.environ.get("ASAN_OPTIONS", ""),
           # block_store_test forks to be killed; the child has threads of its own.
           TSAN_OPTIONS="die_after_fork=0:suppressions=%s/tests/tsan.supp:" % root + os.environ.get("TSAN_OPTIONS", ""))

if args.sanitized:
    env.setdefault("SKUA_LOOPS", "3")       # on a small machine, too
if args.threads:    # a server that has a race goes on, and no test reads its output
    races = tempfile.TemporaryDirectory(prefix="skua-races-")
    os.chmod(races.name, 0o1777)
    env["TSAN_OPTIONS"] += f":log_path={races.name}/process"


class Outcome:
    def __init__(self, name):
        self.name, self.passed, self.failed, self.skipped, self.output, self.seconds = name, 0, 0, 0, "", 0.0
        self.processor_seconds = 0.0


def run(name, command, limit_s):
    out = Outcome(name)
    started = time.monotonic()
    gtest = "/tests/unit/" in command[0]
    with tempfile.NamedTemporaryFile(suffix=".json") as report, tempfile.NamedTemporaryFile() as used:
        if gtest:
            # With huge pages, the tests that hold large files in memory need a quarter less time.
            command = ["env", "MALLOC_CONF=thp:always", *command, "--gtest_output=json:" + report.name, "--gtest_brief=1"]
        code, out.output = run_limited([sys.executable, "-S", "tests/processor_time.py", used.name, *command], env, limit_s)
        out.processor_seconds = float(used.read() or 0)
        if gtest:
            try:
                result = json.load(open(report.name))
                out.failed = result["failures"]
                out.skipped = sum(t.get("result") == "SKIPPED" for s in result["testsuites"] for t in s["testsuite"])
                out.passed = result["tests"] - out.failed - out.skipped
            except (ValueError, KeyError):
                pass
        else:
            out.passed = len(re.findall(r"^ok ", out.output, re.M))
            out.failed = len(re.findall(r"^FAIL ", out.output, re.M))
            out.skipped = len(re.findall(r"^skip ", out.output, re.M))
    if code != 0 and out.failed == 0:
        out.failed = 1
        out.output += f"\nended with {code}"
    if code == 0 and out.passed + out.failed + out.skipped == 0:
        out.failed = 1
        out.output += "\nran no test"
    out.seconds = time.monotonic() - started
    return out


# They measure how fast processes start, or boot a whole system.
ONLY_LONG = ["tests/cluster/" + name for name in ("start_test.py", "systemd_test.py")]
Job = collections.namedtuple("Job", "suite name command limit_s")


def python(pattern):
    return [(p, [sys.executable, p]) for p in sorted(glob.glob(pattern)) if args.long or p not in ONLY_LONG]


def build(*parts):
    return os.path.join(args.build, *parts)


slow = 8 if args.sanitized else 1
cores = max(1, min(4, len(os.sched_getaffinity(0))))
# Servers with sanitizers compute rather than wait. If they starve, one step of fsck takes so long that their group elects another leader.
clusters_at_once = cores + 1 if args.sanitized else 4 * cores
# name: (how many of its programs run at once if the suite runs by itself, seconds each may take, programs)
suites = {
    "tree": (2, 900, [] if args.sanitized else python("tests/tree/*_test.py")),
    "unit": (2, 600 * slow, [(os.path.basename(p), [os.path.abspath(p)]) for p in sorted(glob.glob(build("tests/unit/*_test")))]),
    "sim": (2, 7200 if args.long else 2400 * slow, [] if args.threads else python("tests/sim/*_test.py")),
    "mutations": (1, 6 * 3600, python("tests/sim/mutations.py") if args.long else []),
    # They search the models, not this tree's programs: nothing but a change of a model can fail them.
    "model": (1, 7200 if args.long else 2400, python("tests/model/*_test.py") if args.long or "model" in args.suites else []),
    "fuzz": (2, 3600 if args.long else 2400, [] if args.sanitized else python("tests/fuzz/*_test.py")),
    "cluster": (1, 7200 if args.long else 1200 * slow, python("tests/cluster/*_test.py") + (python("tests/cluster/*_long.py") if args.long else [])),
    "upgrade": (1, 4 * 3600, python("tests/upgrade/*_test.py") if args.long else []),
    "posix": (1, 3600 if args.long else 1200 * slow, python("tests/posix/*_test.py")),
}
chosen = args.suites.replace(",", " ").split() if args.suites else list(suites)
if unknown := [name for name in chosen if name not in suites]:
    sys.exit(f"there is no suite {unknown[0]}; the suites are {', '.join(suites)}")
totals, failures, times = [0, 0, 0], [], []
telling = threading.Lock()


def tell(suite, out):
    with telling:
        for i, n in enumerate((out.passed, out.failed, out.skipped)):
            totals[i] += n
        times.append((out.processor_seconds, out.seconds, time.monotonic() - started, suite, out.name))
        print(f"{suite:8}{out.passed:4} passed {out.failed:3} failed {out.seconds:6.1f} s {out.processor_seconds:6.1f} CPU s  {out.name}"
              + (f", {out.skipped} skipped" if out.skipped else ""), flush=True)
        if out.failed:
            print("\n".join("    " + line for line in out.output.splitlines()[-200:]), flush=True)
            failures.append(out.name)
        for line in re.findall(r"^skip .*", out.output, re.M):
            print("    " + line, flush=True)


interrupted = threading.Event()


def interrupt(*_):
    """No further test starts, and the running ones remove their clusters."""
    interrupted.set()
    interrupt_all()


def run_and_tell(job):
    if interrupted.is_set():
        return
    out = run(job.name, job.command, job.limit_s)
    if not interrupted.is_set():
        tell(job.suite, out)


def run_all(jobs, at_once):
    """Tells of each job as it ends."""
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        # Not raised in a thread that nobody asks: a program that was not counted would look like one that passed.
        for done in [pool.submit(run_and_tell, j) for j in jobs if re.search(args.only, j.name)]:
            done.result()


def jobs_of(*names):
    return [Job(suite, name, command, suites[suite][1]) for suite in names if suite in chosen for name, command in suites[suite][2]]


def single_promises(jobs):
    """A job for each promise, unless those of a file share a cluster. The slow ones come first, so that none runs alone at the end."""
    first, rest = [], []
    for job in jobs:
        with open(job.name) as f:
            together = "main(together=True)" in f.read()
        listed = None if together else subprocess.run([*job.command, "--list"], env=env, capture_output=True, text=True)
        if not listed or listed.returncode != 0 or not listed.stdout:       # a broken file fails when it runs
            first.append(job)
            continue
        for name, *marks in map(str.split, listed.stdout.splitlines()):
            (first if marks else rest).append(job._replace(name=f"{job.name} {name}", command=[*job.command, name]))
    # The promises of one file often need the same, such as gigabytes on the disk, so they should not run at the same time.
    random.Random(1).shuffle(rest)
    return sorted(first, key=lambda job: "package_test" not in job.name) + rest


def yielding(job):
    """The job takes only the processor time that others leave. Linux shares it out among sessions first, and each job has its own."""
    return job._replace(command=["sh", "-c", '(echo 10 > /proc/self/autogroup) 2> /dev/null; exec nice -n 10 "$@"', "sh", *job.command])


def write_times():
    os.makedirs(build("tests"), exist_ok=True)
    with open(build("tests/times.tsv"), "w", encoding="utf-8") as f:
        f.write("processor seconds\tseconds\tended at\tsuite\ttest\n")
        f.writelines("%.1f\t%.1f\t%.0f\t%s\t%s\n" % row for row in sorted(times, reverse=True))


if args.list:
    print(*(job.name for job in jobs_of(*suites) if re.search(args.only, job.name)), sep="\n")
    sys.exit()
signal.signal(signal.SIGINT, interrupt)
started = time.monotonic()
if args.long:
    for suite in chosen:
        run_all(jobs_of(suite), suites[suite][0])
else:
    with concurrent.futures.ThreadPoolExecutor(3) as lanes:
        for lane in [lanes.submit(run_all, map(yielding, jobs_of("sim", "tree", "fuzz", "model")), 2),
                     lanes.submit(run_all, jobs_of("unit"), cores),
                     lanes.submit(run_all, single_promises(jobs_of("cluster", "posix")), clusters_at_once)]:
            lane.result()
if interrupted.is_set():
    sys.exit("interrupted")
for path in sorted(glob.glob(races.name + "/*")) if args.threads else ():
    report = Outcome("ThreadSanitizer's report of " + os.path.basename(path))
    with open(path, errors="replace") as f:
        report.failed, report.output = 1, f.read(20_000)
    tell("threads", report)
for name in failures:
    print(f"failed: {name}")
write_times()
print(f"in {time.monotonic() - started:.0f} s, with {sum(row[0] for row in times):.0f} processor seconds; {build('tests/times.tsv')} has each test's")
print(f"{totals[0]} passed, {totals[1]} failed" + (f", {totals[2]} skipped" if totals[2] else ""), flush=True)
sys.exit(1 if totals[1] or totals[0] == 0 else 0)
