"""Small synced writes on a mount, for bench.py: single pages, SQLite and PostgreSQL, beside the local disk."""
import contextlib, glob, os, random, re, sqlite3, statistics, time

from harness import Cluster, Skip
from postgres import AS_USER, Postgres
from small_files import Record, bounded, seconds

PAGE, MIB = 4096, 1 << 20


def written(c: Cluster) -> int:
    """Bytes that all servers have written to their disks."""
    total = 0
    for command in glob.glob(f"{c.dir}/run/*.cmd"):
        with open(f"/proc/{c.pid(os.path.basename(command)[:-4])}/io", encoding="ascii") as f:
            total += next(int(line.split()[1]) for line in f if line.startswith("write_bytes"))
    return total


def wait_for_folds(c: Cluster) -> None:
    time.sleep(11)  # then the file counts as idle
    before = 0
    while written(c) > before + MIB:
        before = written(c)
        time.sleep(2)


def pages(c: Cluster, folder: str, record: Record, mib: int, count: int) -> None:
    with open(f"{folder}/pages", "w+b", 0) as f:
        for _ in range(mib):
            f.write(random.randbytes(MIB))
        os.fsync(f.fileno())
        commit = statistics.median(seconds(lambda: os.symlink("target", f"{folder}/link{n}")) for n in range(count // 10))
        for where, bound, offsets in (("at random places", "<= 512", [random.randrange(0, mib * MIB, PAGE) for _ in range(count)]),
                                      ("appended", "<= 100", [mib * MIB + n * PAGE for n in range(count)])):
            before, took = written(c), []
            for offset in offsets:
                page = random.randbytes(PAGE)
                took.append(seconds(lambda: (os.pwrite(f.fileno(), page, offset), os.fdatasync(f.fileno()))))
            wait_for_folds(c)
            median, slow = statistics.median(took), statistics.quantiles(took, n=100)[98]
            bounded(record, f"4 KiB and fdatasync, {where} / a single commit", median / commit, "x", "<= 1.5",
                    f"{1e6 * median:.0f} us, 99th percentile {1e6 * slow:.0f}; symlink on the mount {1e6 * commit:.0f} us")
            bounded(record, f"4 KiB and fdatasync, {where}: written to all disks", (written(c) - before) / count / 1024, "KiB", bound,
                    f"{count} writes to a file of {mib} MiB, until all are folded")


def sqlite_commit(path: str, mode: str, count: int) -> float:
    """Mean seconds to update one random row of a database of 34 MB."""
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.executescript(f"pragma journal_mode={mode}; pragma synchronous=full; create table t(a integer primary key, b); begin")
        db.executemany("insert into t values (?, randomblob(400))", ((n,) for n in range(75000)))
        db.execute("commit")
        return seconds(lambda: [db.execute("update t set b = randomblob(400) where a = ?", (random.randrange(75000),)) for _ in range(count)]) / count


def waiting(c: Cluster) -> int:
    space = c.status()["space"]
    return int(space["replaced"] + space["past_bytes"])


def transactions(folder: str, duration: int) -> float:
    with Postgres(folder, scale=2) as pg:
        return float(re.findall(rb"tps = ([0-9.]+)", pg.run("pgbench", "-c2", f"-T{duration}").stdout)[0])


def bench(record: Record, quick: bool) -> None:
    mib, count, duration = (64, 1000, 3) if quick else (1024, 10000, 15)
    with Cluster(disks=8, shards=8, replicas=3) as c:
        c.wait_for_level()
        os.chmod(c.scratch, 0o755)
        c.skua("mkdir", "/writes")
        folder = c.another_mount("allow_other" if AS_USER else "defaults") + "/writes"
        for mode, name in (("delete", "rollback journal"), ("wal", "WAL")):
            before = waiting(c)
            mine, local = sqlite_commit(f"{folder}/{mode}", mode, count), sqlite_commit(f"{c.scratch}/{mode}", mode, count // 4)
            bounded(record, f"SQLite, {name}: one commit / local disk", mine / local, "x", "<= 6", f"{1000 * mine:.2f} ms, local {1000 * local:.2f} ms")
            bounded(record, f"SQLite, {name}: space that waits to be freed", (waiting(c) - before) / MIB, "MiB", "<= 1024", f"after {count} commits")
        pages(c, folder, record, mib, count)
        try:
            mine, local = (transactions(f"{at}/pg", duration) for at in (folder, c.scratch))
        except Skip as why:
            print(f"pgbench is not measured: {why}")
            return
        bounded(record, "pgbench, 2 clients / local disk", mine / local, "x", ">= 0.2", f"{mine:.0f} transactions/s, local {local:.0f}")
