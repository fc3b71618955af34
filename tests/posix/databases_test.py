#!/usr/bin/env python3
"""Databases on the mount: they lose no committed transaction when they and their mount are killed."""
import contextlib, fcntl, os, signal, sqlite3, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, driver, main, promise, run, wait_for
from postgres import AS_USER, Postgres

TRANSFERS = """
import random, sqlite3, sys
db = sqlite3.connect(sys.argv[1])
while True:
    db.execute("update accounts set money = money - 1 where id = ?", (random.randrange(5000),))
    db.execute("update accounts set money = money + 1 where id = ?", (random.randrange(5000),))
    number = db.execute("insert into transfers values (null, randomblob(300))").lastrowid
    db.commit()
    print(number, flush=True)
"""


def crash(mount):
    os.kill(driver(mount), signal.SIGKILL)
    run("fusermount3", "-u", "-z", mount, check=False)


@promise
def sqlite_keeps_every_commit_when_it_is_killed_with_its_mount():
    with Cluster() as c:
        c.wait_for_level()
        for mode in ("delete", "wal"):
            mount = c.another_mount("local_locks")  # the next mount would wait 30 s for the locks of a dead one
            with contextlib.closing(sqlite3.connect(f"{mount}/{mode}")) as db:
                db.executescript(f"pragma journal_mode={mode}; create table accounts(id integer primary key, money, padding);"
                                 "create table transfers(number integer primary key, padding)")
                db.executemany("insert into accounts values (?, 0, randomblob(800))", ((n,) for n in range(5000)))
                db.commit()
            for commits in (37, 600):
                with subprocess.Popen([sys.executable, "-c", TRANSFERS, f"{mount}/{mode}"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as writer:
                    told = [int(writer.stdout.readline()) for _ in range(commits)]
                    crash(mount)
                    writer.kill()
                    told += map(int, writer.stdout)
                mount = c.another_mount("local_locks")
                with contextlib.closing(sqlite3.connect(f"{mount}/{mode}")) as db:
                    assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
                    assert db.execute("select sum(money) from accounts").fetchone() == (0,)
                    assert db.execute("select count(*) from transfers").fetchone()[0] in (told[-1], told[-1] + 1)
        c.skua("admin", "fsck")


@promise
def postgres_keeps_every_commit_when_it_is_killed_with_its_mount():
    options = ["noleases"] + ["allow_other"] * bool(AS_USER)
    with Cluster() as c:
        c.wait_for_level()
        os.chmod(c.scratch, 0o755)
        mount = c.another_mount(*options)
        with Postgres(f"{mount}/pg") as pg:
            def transactions():
                return int(pg.sql("select count(*) from pgbench_history"))
            with subprocess.Popen(pg.command("pgbench", "-c2", "-T200"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
                try:
                    wait_for(lambda: transactions() > 500, 90, "500 transactions")
                    pg.sql("checkpoint")
                    wait_for(lambda: transactions() > 1500, 90, "1,500 transactions")
                    seen = transactions()
                    crash(mount)
                    pg.kill()
                finally:
                    load.kill()
            pg.folder = f"{c.another_mount(*options)}/pg"
            pg.start()
            assert transactions() >= seen
            assert pg.sql("select sum(abalance) from pgbench_accounts") == pg.sql("select sum(delta) from pgbench_history")
            pg.run("pg_amcheck", "--install-missing", "--heapallindexed")
        c.skua("admin", "fsck")


@promise
def locks_that_a_mount_grants_by_itself_hold_against_other_mounts():
    def can_lock(file, byte):
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, byte)
        except BlockingIOError:
            return False
        return True

    with Cluster() as c:
        c.wait_for_level()
        c.skua("put", "/f", input=b"old")
        with open(f"{c.another_mount()}/f", "r+b", 0) as a, open(f"{c.another_mount()}/f", "r+b", 0) as b:
            assert os.pread(b.fileno(), 3, 0) == b"old"
            for _ in range(30):
                assert can_lock(a, 0)
                os.pwrite(a.fileno(), b"new", 0)
                fcntl.lockf(a, fcntl.LOCK_UN)
            assert can_lock(a, 1)
            assert can_lock(b, 0) and not can_lock(b, 1) and not can_lock(a, 0)
            assert os.pread(b.fileno(), 3, 0) == b"new"


if __name__ == "__main__":
    main()
