#!/usr/bin/env python3
"""The simulator's suite: the same seeds every time, with faults and without, shared out to two processes.

Ends with the counts of all faults and of every PROBE: what no run of the whole suite has seen is a failure.
SKUA_SIM_SEEDS=FROM:RUNS replaces the seeds with faults, SKUA_LONG=1 makes it 2,000.
With --choose, it prints new values for CHOSEN instead.
"""
import collections, concurrent.futures, os, re, signal, subprocess, sys, time

BINARY = os.path.join(os.environ.get("SKUA_BUILD", "build/release"), "tests", "skua-sim")
LONG = bool(os.environ.get("SKUA_LONG"))
FIRST, RUNS = (int(n) for n in os.environ.get("SKUA_SIM_SEEDS", "1:2000" if LONG else "1:50").split(":"))
CALM = 100 if LONG else 10
# An administrator's decisions, in raft_hosts_test, raft_backup_test and tests/cluster.
NOT_HERE = {"probe " + p for p in ("a member goes on alone, by a human's word", "who was shut out speaks, and is not heard",
                                   "a change waits while the rows of a backup are taken")}
# They reach what seeds 1 to 50 miss. A change of the code can make other seeds necessary.
CHOSEN = (58, 125, 131, 190, 205, 219, 411)
SHARING = ("a file is folded", "an editor compares its file", "a client grants a lock under its lock lease",
           "a file is locked", "a client looks into a directory that another one has leased", "a holder hears that its decisions are lost",
           "a watched directory has changed", "an existing directory is leased")
UPLOADING = ("a finished upload is edited, folded and compared", "a directory is listed by its index")
PHOTOGRAPHING = ("a snapshot shows one moment", "a mirror has copied only the changes")
CHUNK = 10 if LONG else 5   # seeds of a process: a failure hides at most these from the test
failed = False
pool = concurrent.futures.ThreadPoolExecutor(2)


def chunk(first, runs, flags):
    command = ["nice", "-n", "5" if os.nice(0) < 5 else "0", BINARY, "--seed", str(first), "--runs", str(runs), "--counts", *flags]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    return done.returncode, done.stdout


def report(good, name, why=""):
    global failed
    failed = failed or not good
    print(f"ok {name}" if good else f"FAIL {name}: {why}", flush=True)


def counted(output):
    return collections.Counter({what: int(n) for n, what in re.findall(r"^ +(\d+) (\w.*)$", output, re.M)})


def unseen(counts):
    return [what for what in {*counts, *SHARING} if counts[what] == 0 and what not in NOT_HERE]


def choose(counts):
    chosen = []
    for seed in range(FIRST + RUNS, 2000):
        if not unseen(counts):
            break
        seen = counted(chunk(seed, 1, [])[1])
        if any(seen[what] for what in unseen(counts)):
            chosen.append(seed)
            counts.update(seen)
    print(f"CHOSEN = {tuple(chosen)}", *(f"never: {what}" for what in unseen(counts)), sep="\n")


def start(first, runs, flags, more=()):
    """Queues the seeds. All batches are started before the first is awaited, so that both processors have work until the end."""
    work = [(n, min(CHUNK, first + runs - n)) for n in range(first, first + runs, CHUNK)] + [(n, 1) for n in more]
    return first, runs, [(at, many, pool.submit(chunk, at, many, flags)) for at, many in work]


def batch(name, queued):
    """Waits for the seeds and returns what they counted, and how many hours they simulated."""
    first, runs, work = queued
    counts, hours, all_good = collections.Counter(), 0, True
    for at, many, running in work:
        code, output = running.result()
        counts.update(counted(output))
        hours += sum(int(h) for h in re.findall(r": (\d+) h simulated", output))
        if code != 0:
            all_good = False
            why = re.search(r"^seed .*", output, re.M)
            print(output[-6000:])
            report(False, f"{name}, seeds {at} to {at + many - 1}", why.group(0) if why else f"ended with {code}")
    if all_good:
        report(True, f"{name}, seeds {first} to {first + runs - 1}")
    return counts, hours, all_good


signal.signal(signal.SIGINT, signal.SIG_DFL)    # After an exception, Python would still run all queued seeds.
if sys.argv[1:] == ["--choose"]:
    choose(batch("anything fails", start(FIRST, RUNS, []))[0])
    sys.exit(1 if failed else 0)
started = time.monotonic()
calm = start(1, CALM, ["--calm"])
faulty = start(FIRST, RUNS, [], [seed for seed in CHOSEN if not FIRST <= seed < FIRST + RUNS])
uploading = start(1, 200 if LONG else 3, ["--uploads"], [] if LONG else [6])
photographing = start(1, 200 if LONG else 2, ["--snapshots"], [] if LONG else [3, 4])
repeated = pool.submit(chunk, FIRST, 2, ["--repeat"])
_, calm_hours, _ = batch("nothing fails", calm)
counts, hours, all_good = batch("anything fails", faulty)
seconds = time.monotonic() - started
uploaded, _, _ = batch("anything fails during uploads", uploading)
counts.update(uploaded)
report(all(uploaded[what] for what in UPLOADING), "uploads were finished and an index was built", str([uploaded[what] for what in UPLOADING]))
photographed, _, _ = batch("anything fails while snapshots are taken", photographing)
counts.update(photographed)
report(all(photographed[what] for what in PHOTOGRAPHING), "snapshots were taken and mirrored", str([photographed[what] for what in PHOTOGRAPHING]))
code, output = repeated.result()
report(code == 0, "a seed tells the same story twice", output[-2000:])
for what, n in sorted(counts.items()):
    print(f"{n:10} {what}")
print(f"{CALM + RUNS} seeds: {calm_hours + hours} h simulated in {seconds:.0f} s, {3600 * (calm_hours + hours) / seconds:.0f} simulated seconds a second")
if all_good:
    never = sorted(unseen(counts))
    report(not never, "every fault and every PROBE was seen", "never: " + "; ".join(never) + ". `tests/sim/sim_test.py --choose` looks for seeds")
sys.exit(1 if failed else 0)
