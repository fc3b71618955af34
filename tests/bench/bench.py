#!/usr/bin/env python3
"""Figures with their bounds, as ratios against a baseline taken in the same run (`make bench`).

Ours and the baseline alternate five times; medians and spread are printed and written to build/bench.json:
[{name, value, unit, bound, holds}]. Runs alone (a lock), in a scratch directory. --record writes docs/reference/benchmarks.md's
tables anew; nothing else touches docs/. --quick: one round of small sizes, to see that it works.
"""
import argparse, calendar, fcntl, json, os, re, resource, statistics, subprocess, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster")]
parser = argparse.ArgumentParser()
parser.add_argument("--build", default="build/release")
parser.add_argument("--record", action="store_true")
parser.add_argument("--quick", action="store_true")
PARTS = ["main", "large", "random", "space", "meta", "up", "memory", "replicas", "failover", "restart", "repair", "small", "names", "writes", "loops", "tls", "keys", "s3", "snapshots", "programs", "idle", "growth", "sim"]
parser.add_argument("--only", default="", help="comma list of: " + ", ".join(PARTS))
args = parser.parse_args()
os.environ["SKUA_BUILD"] = os.path.abspath(args.build)
import encryption, growth, keys, large_files, libraries, loops, main_figures, objects, old_names, repair, small_files, small_writes, snapshots
from harness import BUILD, Cluster, ROOT, can_mount, run, wait_for

ROUNDS = 1 if args.quick else 5
BIG_MIB = 512 if args.quick else 8192
only = set(args.only.split(",")) if args.only else set(PARTS)
results = []


def record(name, value, unit, bound, holds, detail=""):
    results.append({"name": name, "value": round(value, 3), "unit": unit, "bound": bound, "holds": bool(holds), "detail": detail})
    print(f"{name:55} {value:10.3f} {unit:8} bound {bound:14} {'holds' if holds else 'DOES NOT HOLD'}  {detail}", flush=True)


def median(values):
    return statistics.median(values)


def spread(values):
    return f"{min(values):.0f}..{max(values):.0f}"


def seconds(f):
    started = time.monotonic()
    f()
    return time.monotonic() - started


def raw_disk(path):
    return json.loads(run(os.path.join(BUILD, "skua-blocks"), "bench", path, "--depth", "1", "--json", timeout=300).stdout)


def processor_time():
    """Ticks of all processors since the start, and those that the hypervisor gave to others meanwhile."""
    ticks = [int(n) for n in open("/proc/stat").readline().split()[1:9]]
    return sum(ticks), ticks[7]


def resident_mib(cluster):
    total = 0
    run_dir = os.path.join(cluster.dir, "run")
    for name in os.listdir(run_dir):
        if name.endswith(".pid"):
            try:
                text = open(f"/proc/{cluster.pid(name[:-4])}/status").read()
                total += int(re.search(r"VmRSS:\s+(\d+)", text)[1])
            except (OSError, TypeError, ValueError):
                pass
    return total / 1024


def bench_meta(c):
    sync, creates, mkdirs = [], [], []
    for i in range(ROUNDS):
        sync.append(raw_disk(c.scratch)["syncs_per_s"])
        duration = "1" if args.quick else "3"
        creates.append(json.loads(c.skua("bench", "meta", "--op", "create", "--in-flight", 16, "--seconds", duration, "--json").stdout)["ops_per_s"])
        mkdirs.append(json.loads(c.skua("bench", "meta", "--op", "mkdir", "--in-flight", 32, "--seconds", duration, "--json").stdout)["ops_per_s"])
    ratio = median(creates) / median(sync)
    record("creating 4 KiB files, 16 at a time, 1 replica / 4 KiB fdatasync", ratio, "x", ">= 1.0", ratio >= 1.0,
           f"{median(creates):.0f}/s ({spread(creates)}), disk {median(sync):.0f}/s ({spread(sync)})")
    ratio = median(mkdirs) / median(sync)
    record("mkdir, 32 at a time, 1 replica / 4 KiB fdatasync", ratio, "x", ">= 0.15", ratio >= 0.15, f"{median(mkdirs):.0f}/s ({spread(mkdirs)})")


def metadata_cpu_s(c):
    """Processor seconds of all metadata processes so far."""
    total = 0
    for name in os.listdir(os.path.join(c.dir, "run")):
        if name.endswith(".pid") and not name.startswith(("blocks", "mount")):
            fields = open(f"/proc/{c.pid(name[:-4])}/stat").read().rsplit(")", 1)[1].split()
            total += int(fields[11]) + int(fields[12])
    return total / os.sysconf("SC_CLK_TCK")


def leader_of(c, kind):
    for _ in range(400):
        for g in c.status()["groups"]:
            if g["kind"] == kind and g["id"] == 0 and g["leader"]:
                return g["leader"]
        time.sleep(0.05)
    raise AssertionError(f"nobody leads {kind}")


def leaders_are_spread(c):
    leaders = [g["leader"] for g in c.status()["groups"] if g["kind"] == "shard"]
    counts = [leaders.count(name) for name in set(leaders)]
    return all(leaders) and len(counts) == 3 and max(counts) - min(counts) <= 1


def caught_up(c, name):
    """It answers, and has applied all that its groups' leaders know."""
    lags = [g["lag"][name] for g in c.status()["groups"] if name in g.get("lag", {})]
    return lags and all(lag == 0 for lag in lags)


def log_between(c, kind, since, until):
    """What the three servers of a kind logged between two times of day, in order; times are seconds after the first."""
    lines = []
    for i in range(3):
        for line in c.log(f"{kind}-{i}").splitlines():
            stamp = re.match(r"(\S+T\S+)\.(\d+) ", line)
            if stamp:
                at = calendar.timegm(time.strptime(stamp[1], "%Y-%m-%dT%H:%M:%S")) + float("0." + stamp[2])
                if since <= at <= until:
                    lines.append(f"{at - since:6.2f} {kind}-{i}: {line[stamp.end():]}")
    return sorted(lines)


def bench_failover():
    kills = 6 if args.quick else 50
    with Cluster(disks=8, shards=8, replicas=3) as c:
        took, back = [], []
        for i in range(kills):
            kind = ("shard", "cdc", "registry")[i % 3]
            name = leader_of(c, kind)
            since = time.time()
            c.kill(name)
            what = {"shard": ("touch", f"/killed-{i}"), "cdc": ("mkdir", f"/dir-{i}"), "registry": ("admin", "set-up", "--disk", 1)}[kind]
            took.append(seconds(lambda: c.skua(*what)))
            if took[-1] >= 2:  # the new leader says when it was elected, and how long it then took to catch up
                print(f"kill {i}: {took[-1]:.2f} s without {name}, which led {kind} 0; meanwhile the log says")
                print("\n".join("    " + line for line in log_between(c, kind, since, time.time())), flush=True)
            at = time.monotonic()
            c.start(name)
            while not caught_up(c, name):
                time.sleep(0.02)
            back.append(time.monotonic() - at)
            while not c.status()["healthy"]:
                time.sleep(0.1)
        slow = sum(t >= 2 for t in took)
        record("leader killed until the next write", median(took), "s", "<= 1", median(took) <= 1, f"{kills} kills, {min(took):.2f}..{max(took):.2f}")
        record("leader killed: how many of 50 took 2 s or more", slow * 50 / kills, "kills", "<= 1", slow * 50 <= kills, f"{slow} of {kills}")
        record("leader killed: the longest", max(took), "s", "< 5", max(took) < 5)
        record("the killed server, from its start until it has caught up", median(back), "s", "< 5", median(back) < 5, f"{min(back):.2f}..{max(back):.2f}")


def bench_replicas():
    duration = "1" if args.quick else "3"

    def creates(c, in_flight, size=0):  # of empty files: an operation on metadata alone
        return json.loads(c.skua("bench", "meta", "--op", "create", "--in-flight", in_flight, "--size", size, "--seconds", duration,
                                 "--json").stdout)

    with Cluster(disks=8, shards=8, replicas=1) as one, Cluster(disks=8, shards=8, replicas=3) as three:
        sync, ones, threes, full, lone = [], [], [], [], []
        for _ in range(ROUNDS):
            sync.append(raw_disk(one.scratch)["syncs_per_s"])
            ones.append(creates(one, 64)["ops_per_s"])
            threes.append(creates(three, 64)["ops_per_s"])
            full.append(creates(three, 64, 4096)["ops_per_s"])
            lone.append(creates(three, 1)["p50_us"])
        ratio = median(threes) / median(ones)
        record("creating files, 64 at a time, 3 replicas / 1 replica", ratio, "x", ">= 0.35", ratio >= 0.35,
               f"{median(threes):.0f}/s ({spread(threes)}), one {median(ones):.0f}/s ({spread(ones)})")
        ratio = median(threes) / median(sync)
        record("creating files, 64 at a time, 3 replicas / 4 KiB fdatasync", ratio, "x", ">= 6", ratio >= 6, f"disk {median(sync):.0f}/s ({spread(sync)}); with 4 KiB in each file {median(full):.0f}/s")
        ratio = median(threes) * median(lone) / 1e6
        record("creating files, 64 at a time / one at a time, 3 replicas", ratio, "x", ">= 10", ratio >= 10, f"one at a time {1e6 / median(lone):.0f}/s")
        ratio = median(lone) / (1e6 / median(sync))
        record("one commit at a time, 3 replicas / one fdatasync", ratio, "x", "<= 3", ratio <= 3,
               f"median {median(lone):.0f} us ({spread(lone)}), fdatasync {1e6 / median(sync):.0f} us")
    with Cluster(disks=1, shards=254, replicas=3) as c:
        wait_for(lambda: leaders_are_spread(c), 120, "spread leaders")  # until then the groups are not idle
        before, at = metadata_cpu_s(c), time.monotonic()
        time.sleep(10)
        share = 100 * (metadata_cpu_s(c) - before) / (time.monotonic() - at)
        record("256 idle groups with 3 replicas, share of one core", share, "%", "<= 2", share <= 2)


def forget_pages(folder):
    """Drops the files of a folder from the page cache."""
    os.sync()
    for at, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(at, name), "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def bench_restart():
    """One metadata server, nobody else has its groups: killed right after the last of many creates, and started."""
    inodes = 50_000 if args.quick else 1_000_000
    more = 20_000 if args.quick else 100_000  # for the second time: as much log again
    with Cluster(disks=1, shards=8, replicas=1) as c:
        def once(count, cold):
            made = json.loads(c.skua("bench", "meta", "--op", "create", "--size", 0, "--in-flight", 256, "--count", count,
                                     "--dirs", 256, "--keep", "--json", timeout=600).stdout)
            c.kill("shard-0")
            if cold:
                forget_pages(os.path.join(c.dir, "shard-0"))
            started = time.monotonic()
            c.start("shard-0")
            c.skua("stat", f"{made['dir']}/d0/n0")
            c.skua("touch", f"{made['dir']}/d0/after")
            took = time.monotonic() - started
            for i in range(1, 17):  # of all groups
                c.skua("stat", f"{made['dir']}/d{i}/n{i}")
                c.skua("touch", f"{made['dir']}/d{i}/after")
            peak = int(re.search(r"VmHWM:\s+(\d+)", open(f"/proc/{c.pid('shard-0')}/status").read())[1]) / 1024
            said = re.findall(r"recovered records=(\d+).* bytes=(\d+) ms=(\d+)", c.log("shard-0"))[-1]
            return took, peak, made, f"{int(said[0])} records, {int(said[1]) >> 20} MiB of log read in {int(said[2]) / 1000:.1f} s"
        took, peak, made, log = once(inodes, cold=True)
        record(f"restart with {inodes} inodes, cold cache", took, "s", "< 5", took < 5, f"{log}; made at {made['ops_per_s']:.0f}/s")
        warm, peak_warm, _, log = once(more, cold=False)
        record("the same, warm cache", warm, "s", "< 5", warm < 5, log)
        record("the same, peak memory", max(peak, peak_warm), "MiB", "< 1024", max(peak, peak_warm) < 1024)


def bench_sim():
    """How fast the simulator is under load: 8 users and faults, 10 simulated seconds a seed (skua-sim --rush says what is timed)."""
    real, processor, operations = [], [], []
    for seed in range(1, ROUNDS + 1):
        said = run(os.path.join(BUILD, "tests/skua-sim"), "--rush", "--seed", str(seed), timeout=300).stdout.decode()
        found = re.search(r"([\d.]+) simulated seconds a real one \(([\d.]+) a processor's\), (\d+) operations", said)
        for values, value in zip((real, processor, operations), found.groups()):
            values.append(float(value))
    busy = median(operations) >= 200
    record("simulator: simulated seconds per second, 8 clients, with faults", median(real), "x", ">= 20", median(real) >= 20 and busy,
           f"{spread(real)}; {median(processor):.0f} a processor second; {median(operations):.0f} operations a simulated second ({spread(operations)})"
           + ("" if busy else ", fewer than 200"))


def bench_up():
    times, rss = [], []
    for _ in range(ROUNDS):
        c = Cluster(disks=8, shards=8, up=False)
        try:
            os.makedirs(os.path.join(c.scratch, "mnt"), exist_ok=True)
            extra = ["--mount", os.path.join(c.scratch, "mnt")] if can_mount() else []
            times.append(seconds(lambda: c.up(*extra)))
            c.skua("cp", "-r", "/usr/include", "skua:/include", timeout=300)
            c.skua("cp", "-r", "skua:/include", os.path.join(c.scratch, "back"), timeout=300)
            rss.append(resident_mib(c))
        finally:
            c.close()
    record("cluster up --mount until it works", median(times), "s", "< 10", median(times) < 10, f"{min(times):.1f}..{max(times):.1f}")
    record("memory of all processes together", median(rss), "MiB", "< 2048", median(rss) < 2048, spread(rss))


def bench_memory(c):
    source = os.path.join(c.scratch, "big")
    with open(source, "wb") as f:
        chunk = os.urandom(64 << 20)
        for _ in range(BIG_MIB // 64):
            f.write(chunk)
    pid = os.fork()
    if pid == 0:
        os.environ.update(c.env)
        os.execv(c.binary(), [c.binary(), "cp", source, "skua:/big"])
    _, status, usage = os.wait4(pid, 0)
    os.unlink(source)
    c.skua("rm", "/big")
    peak = usage.ru_maxrss / 1024
    record(f"skua cp of {BIG_MIB >> 10} GiB, peak memory", peak, "MiB", "< 400", peak < 400 and status == 0)


def main():
    lock = open("/tmp/skua-bench.lock", "w")
    print("waiting for the bench lock...", flush=True)
    fcntl.flock(lock, fcntl.LOCK_EX)
    all_before, stolen_before = processor_time()
    main_table = main_figures.table(raw_disk, args.quick) if "main" in only and can_mount() else ""
    for wanted, bench in (({"meta"}, bench_meta), ({"memory"}, bench_memory)):
        if only & wanted:
            with Cluster(disks=8, shards=8) as c:
                bench(c)
    if only & {"large", "cp", "mount"}:
        large_files.bench_large(record, raw_disk, args.quick)
    if "random" in only:
        large_files.bench_random(record, args.quick)
    if "space" in only:
        large_files.bench_space(record)
    if "up" in only:
        bench_up()
    if "replicas" in only:
        bench_replicas()
    if "failover" in only:
        bench_failover()
    if "restart" in only:
        bench_restart()
    if "repair" in only:
        repair.bench(record, raw_disk, args.quick)
    if "small" in only:
        small_files.bench(record, args.quick)
    if "names" in only:
        old_names.bench(record, args.quick)
    if "loops" in only:
        loops.bench(record, args.quick)
    if "tls" in only:
        encryption.bench(record, args.quick)
    if "keys" in only:
        keys.bench(record, args.quick)
    if "s3" in only:
        objects.bench(record, args.quick)
    if "snapshots" in only:
        snapshots.bench(record, args.quick)
    if "programs" in only:
        libraries.bench(record, args.quick)
    if "writes" in only:
        small_writes.bench(record, args.quick)
    if "idle" in only:
        growth.bench_idle(record, args.quick)
    if "growth" in only:
        growth.bench(record, args.quick)
    if "sim" in only:
        bench_sim()
    all_after, stolen_after = processor_time()
    stolen = 100 * (stolen_after - stolen_before) / max(1, all_after - all_before)
    print(f"the hypervisor gave {stolen:.0f} % of the processors to others meanwhile")
    os.makedirs(os.path.join(ROOT, "build"), exist_ok=True)
    with open(os.path.join(ROOT, "build/bench.json"), "w") as f:
        json.dump(results, f, indent=1)
    if args.record:
        page = os.path.join(ROOT, "docs/reference/benchmarks.md")
        text = open(page).read()
        stamp = time.strftime("%Y-%m-%d") + ", " + subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, capture_output=True, text=True).stdout.strip()
        stamp += f", with {stolen:.0f} % CPU steal"
        if main_table:
            text = re.sub(r"(?<=<!-- main figures -->\n).*(?=<!-- end of main figures -->)", lambda _: f"Taken {stamp}.\n\n{main_table}", text, flags=re.S)
            open(page, "w").write(text)
        if not results:
            return
        begin, end = "<!-- figures: make bench-record -->", "<!-- end of figures -->"
        before, rest = text.split(begin, 1)
        old, after = rest.split(end, 1)
        rows = {r["name"]: f"| {r['name']} | {r['value']:.2f} {r['unit']} | {r['bound']} | {'yes' if r['holds'] else 'no'} | {r['detail']} |\n" for r in results}
        if args.only:   # the other rows stay
            kept = {line.split(" | ")[0][2:]: line + "\n" for line in old.splitlines() if line.startswith("| ") and not line.startswith("| what |")}
            oldest = re.search(r"Taken (\d{4}-\d\d-\d\d)", old)[1]
            stamp = f"{oldest} to {time.strftime('%Y-%m-%d')}, in several runs; `git blame` has the commit of each row"
            rows = {**kept, **rows}
        table = "| what | value | goal | reached | details |\n|---|---|---|---|---|\n" + "".join(rows.values())
        open(page, "w").write(f"{before}{begin}\nTaken {stamp}.\n\n{table}{end}{after}")


main()
