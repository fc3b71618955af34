#!/usr/bin/env python3
"""Disks that are full, or gone: what users are told, and how soon."""
import errno, json, os, random, signal, sqlite3, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, random_bytes, slow, wait_for

SMALL = ["--set", "capacity=134217728"]  # the least that a disk may have
NEVER_DEAD = ["--set", "dead_after=1h"]  # so that a missing disk is still only missing when a slow machine gets to ask
MIB = 1 << 20
BYTES = random_bytes(random.Random(1), 16 * MIB)


def store(path, bytes=BYTES):
    """Writes, syncs and closes: (errno or 0, seconds of the slowest call). Every call is made, as a careful program would."""
    wrong, slowest = 0, 0.0

    def timed(call, *args):
        nonlocal wrong, slowest
        started = time.monotonic()
        try:
            return call(*args)
        except OSError as e:
            wrong = wrong or e.errno
        finally:
            slowest = max(slowest, time.monotonic() - started)

    fd = timed(os.open, path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o644)
    if fd is None:
        return wrong, slowest
    at = 0
    while at < len(bytes) and not wrong:
        at += timed(os.write, fd, bytes[at:at + MIB]) or 0
    timed(os.fsync, fd)
    timed(os.close, fd)
    return wrong, slowest


def fill(m, most=200):
    for i in range(most):
        wrong, slowest = store(f"{m}/fill{i}")
        if wrong:
            return i, wrong, slowest
    raise AssertionError("it never became full")


@promise
def full_disks_are_told_within_seconds_and_work_again_when_there_is_room():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        m = c.mount()
        open(f"{m}/kept", "wb").write(b"k" * 300_000)
        files, wrong, slowest = fill(m)
        assert wrong == errno.ENOSPC, errno.errorcode[wrong]
        assert slowest < limit(2), f"the first that had no room took {slowest:.1f} s"
        for i in range(3):
            wrong, slowest = store(f"{m}/later{i}")
            assert wrong == errno.ENOSPC and slowest < limit(2), (wrong, slowest)
        # A file of many spans: the writes themselves fail soon, not only close().
        started = time.monotonic()
        fd = os.open(f"{m}/long", os.O_CREAT | os.O_WRONLY)
        try:
            for i in range(512):
                os.write(fd, BYTES[:MIB])  # perhaps a part of it: then the next one fails
            raise AssertionError("512 MiB were taken by disks that are full")
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
        try:
            os.close(fd)
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
        assert time.monotonic() - started < limit(5), time.monotonic() - started
        # Nobody promises room that is not there.
        wait_for(lambda: json.loads(c.skua("df", "--json").stdout)["free_logical"] == 0, 15, "df saying that nothing fits")
        df = os.statvfs(m)
        assert df.f_bavail == 0 and df.f_blocks > 0, df
        assert " is full" in c.status_text() and b" full" in c.skua("df").stdout
        assert c.status_text().startswith("NOT HEALTHY: ") and "long files cannot be written: 5 disks" in c.status_text(), c.status_text()
        # Reads and deletes go on, and what is small enough to need no disk is still written.
        assert open(f"{m}/kept", "rb").read() == b"k" * 300_000
        assert open(f"{m}/fill0", "rb").read() == BYTES
        with open(f"{m}/fill0", "r+b") as f:
            f.write(b"edited")
        assert c.skua("cat", "/fill0").stdout == b"edited" + BYTES[6:]
        os.unlink(f"{m}/fill0")
        c.skua("rm", "--now", "/fill1")
        assert not os.path.exists(f"{m}/fill0") and store(f"{m}/tiny", b"x" * 100)[0] == 0
        # A name that is there has what write() took, as anywhere.
        for i in range(3):
            if os.path.exists(f"{m}/later{i}"):
                assert BYTES.startswith(open(f"{m}/later{i}", "rb").read())


@promise
def whether_there_is_room_is_for_the_folders_own_policy_to_say():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        for name in [d["server"] for d in c.status()["disks"]][:2]:     # a class of their own, so that rebalancing leaves them full
            c.kill(name)
            with open(f"{c.dir}/run/{name}.cmd", "a", encoding="utf-8") as f:
                f.write("--class\nother\n")
            c.start(name)
        wait_for(lambda: (s := c.status())["healthy"] and sum(d["class"] == "other" for d in s["disks"]) == 2, 60, "the class")
        m = c.mount()
        os.mkdir(f"{m}/two")
        c.skua("policy", "set", "/two", "scheme=1+1")
        # Two disks are full, four are not: enough for two copies, not for 4+2.
        others = [d["id"] for d in c.status()["disks"]][2:]
        for disk in others:
            c.skua("admin", "set-read-only", "--disk", disk)
        files, _, _ = fill(f"{m}/two")
        os.mkdir(f"{m}/one")  # one of the two disks may have more room left than the other
        c.skua("policy", "set", "/one", "scheme=1+0")

        def two_are_full():  # what the last one had stored in vain is room again
            nonlocal files
            files += 1
            store(f"{m}/one/fill{files}", BYTES[:4 * MIB])
            return sum(d["full"] for d in c.status()["disks"]) == 2

        wait_for(two_are_full, 30, "two disks being full")
        for disk in others:
            c.skua("admin", "set-up", "--disk", disk)
        wait_for(lambda: store(f"{m}/two/file", BYTES[:MIB])[0] == 0, 15, "a file in two copies")  # it had heard that four take none
        assert open(f"{m}/two/file", "rb").read() == BYTES[:MIB]
        # Meanwhile, the two may have erased what the failed writes took: at most 16 MiB each, and this file needs 32.
        assert store(f"{m}/six", BYTES * 8)[0] == errno.ENOSPC


@promise
def a_file_that_could_not_be_stored_can_be_written_again_at_once():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        m = c.mount()
        fill(m)
        assert store(f"{m}/again")[0] == errno.ENOSPC
        wrong, _ = store(f"{m}/again", b"small" * 100)
        assert wrong == 0, errno.errorcode[wrong]
        assert c.skua("cat", "/again").stdout == b"small" * 100


def abort_a_write(path, used):
    """Changes every span after it was sent. The disks cannot take them all a second time, so close() fails."""
    before, spans = used(), 15
    fd = os.open(path, os.O_CREAT | os.O_WRONLY)
    for _ in range(spans):
        assert os.write(fd, BYTES) == len(BYTES)
    wait_for(lambda: used() - before >= 1.5 * (spans - 1) * len(BYTES), 30, "the spans on the disks")
    for n in range(spans):
        os.pwrite(fd, b"changed", n * len(BYTES))
    try:
        os.close(fd)
        raise AssertionError("the disks took the file twice")
    except OSError as e:
        assert e.errno == errno.ENOSPC, e


@promise
def a_file_that_outgrows_the_disks_keeps_all_that_was_written_unless_close_fails():
    """Which of the two happens depends on whether the mount hears in time that the disks are full."""
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        fd, taken = os.open(f"{c.mount()}/long", os.O_CREAT | os.O_WRONLY), 0
        try:
            while taken < 1024 * MIB:
                taken += os.write(fd, BYTES[taken % MIB:MIB])
            raise AssertionError("the disks never became full")
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
        try:
            os.close(fd)
        except OSError as e:
            assert e.errno == errno.ENOSPC and c.skua("ls", "/").stdout == b"", e
            wait_for(lambda: sum(d["used"] for d in c.status()["disks"]) < 10 * MIB, 60, "the space of the failed file")
        else:
            assert c.skua("cat", "/long").stdout == BYTES[:MIB] * (taken // MIB) + BYTES[:taken % MIB]


@promise
@slow
def what_an_aborted_write_took_is_free_again_soon():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        m = c.mount()
        used = lambda: sum(d["used"] for d in c.status()["disks"])
        for way in ("put", "mount"):
            if way == "put":
                done = c.skua("put", "/long", input=BYTES * 40, check=False)
                assert done.returncode == 1 and b"no space" in done.stderr.lower(), done.stderr
            else:
                abort_a_write(f"{m}/long", used)
            wait_for(lambda: used() < 100 * MIB, 60, f"the room of an aborted {way}")

            def fits():
                return store(f"{m}/fits", BYTES * 4)[0] == 0

            wait_for(fits, 30, "a write into that room")
            assert open(f"{m}/fits", "rb").read() == BYTES * 4
            # (what this takes stays for half an hour)


@promise
@slow
def too_many_lost_disks_are_named_and_waited_for_briefly():
    with Cluster(disks=8, shards=2, options=NEVER_DEAD) as c:
        m = c.mount("-o", "soft,timeout=10")  # a hard one waits until they are back: hard_mount_test.py
        for i in range(3):
            c.skua("put", f"/f{i}", input=BYTES)
        lost = (1, 3, 4, 6, 7)  # The three others are too few for any file, wherever its blocks lie.
        for i in lost:
            c.kill(f"blocks-{i}")
        for i in range(3):
            started = time.monotonic()
            done = c.skua("cat", f"/f{i}", check=False)
            took = time.monotonic() - started
            assert took < limit(8), f"{took:.1f} s"
            assert done.returncode == 1 and BYTES.startswith(done.stdout), done.stderr
            assert b"respond; missing: disk " in done.stderr and b"(blocks-" in done.stderr, done.stderr
        for i in range(2):
            started = time.monotonic()
            try:
                open(f"{m}/f{i}", "rb").read()
                raise AssertionError("read what the CLI cannot")
            except OSError as e:
                assert e.errno == errno.EIO, e
            assert time.monotonic() - started < limit(20), time.monotonic() - started
        # Writing: too few answer, which is not the same as being full.
        started = time.monotonic()
        done = c.skua("put", "/new", input=BYTES, check=False)
        assert done.returncode == 1 and b"too few disks can be written" in done.stderr, done.stderr
        assert b"no space" not in done.stderr and time.monotonic() - started < limit(12), done.stderr
        wrong, slowest = store(f"{m}/new2")
        assert wrong == errno.EIO, errno.errorcode.get(wrong, wrong)
        # They are back: so is everything.
        for i in lost:
            c.start(f"blocks-{i}")
        for i in range(3):
            wait_for(lambda: c.skua("cat", f"/f{i}", check=False).stdout == BYTES, 30, "the bytes")

        def readable():
            try:
                return open(f"{m}/f0", "rb").read() == BYTES
            except OSError:
                return False

        wait_for(readable, 30, "the bytes through the mount")
        wait_for(lambda: store(f"{m}/new3")[0] == 0, 30, "writing")


@promise
def status_does_not_say_that_everything_works_where_nothing_can_be_written():
    for disks, needed in ((6, 5), (3, 2)):  # 4 + 2, and copies: as many are away as could be lost
        with Cluster(disks=disks, shards=1, options=NEVER_DEAD) as c:
            c.kill("blocks-0")
            wait_for(lambda: c.status()["degraded"], 20, "a degraded cluster")
            assert c.status_text().startswith("degraded, everything works: ") and c.skua("put", "/f", input=BYTES).returncode == 0
            c.kill("blocks-1")
            wait_for(lambda: sum(d["silent"] for d in c.status()["disks"]) == 2, 20, "two silent disks")
            said = c.status_text()
            assert said.startswith("NOT HEALTHY: ") and f"files cannot be written: too few disks can be written: {needed} are needed" in said, said
            assert c.skua("cat", "/f").stdout == BYTES and c.skua("put", "/g", input=BYTES, check=False).returncode == 1


@promise
def status_says_that_a_drain_waits_for_room():
    with Cluster(disks=2, shards=1, options=SMALL) as c:
        c.skua("admin", "set-read-only", "--disk", 2)
        c.skua("put", "/small", input=BYTES[:MIB])
        c.skua("admin", "set-up", "--disk", 2)
        c.skua("admin", "set-read-only", "--disk", 1)
        c.skua("put", "/large", input=BYTES * 6)
        c.skua("admin", "drain", 1)
        wait_for(lambda: "32.0 MiB of free space, and disk 2 has less" in c.status_text(), 30, "the reason")


@promise
def silent_disks_are_given_up_after_ten_seconds():
    with Cluster(disks=8, shards=2, options=NEVER_DEAD) as c:
        c.skua("put", "/f", input=BYTES * 4)
        pids = [c.pid(f"blocks-{i}") for i in (0, 2, 5, 7)]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            started = time.monotonic()
            done = c.skua("cat", "/f", check=False)
            took = time.monotonic() - started
            assert done.returncode == 1 and b"missing: disk " in done.stderr, done.stderr
            assert took < limit(14), f"{took:.1f} s"
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
        wait_for(lambda: c.skua("cat", "/f", check=False).stdout == BYTES * 4, 30, "the bytes")


def grow_a_database_until_it_is_full(fill_disks):
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        m = c.mount()
        db = sqlite3.connect(f"{m}/base.db", timeout=5)
        db.execute("create table t (a integer primary key, b blob)")
        db.execute("insert into t (b) values (?)", (b"first",))
        db.commit()
        fill_disks(c, m)
        started = time.monotonic()
        try:
            for rows in range(400):
                db.execute("insert into t (b) values (?)", (BYTES[:MIB],))
                db.commit()
            raise AssertionError("400 MiB more were taken")
        except sqlite3.OperationalError as e:
            assert "full" in str(e), e
        assert time.monotonic() - started < limit(60), time.monotonic() - started
        db.rollback()
        assert db.execute("select b from t where a = 1").fetchone() == (b"first",)
        db.close()
        return rows


@promise
def a_database_on_full_disks_hears_that_it_is_full():
    grow_a_database_until_it_is_full(lambda c, m: fill(m))


@promise
def a_database_that_takes_the_last_space_does_not_wait_for_the_few_blocks_it_has_replaced():
    def leave_16_mib(c, m):
        c.wait_for_level()
        assert store(f"{m}/most", BYTES * 26)[0] == 0
    assert grow_a_database_until_it_is_full(leave_16_mib) >= 3


@promise
def a_database_hears_that_it_is_full_before_the_disks_have_reported_what_its_mount_wrote():
    """A fast machine fills the disks between two reports. Here the registry is stopped, so that no report arrives."""
    def leave_16_mib_unreported(c, m):
        c.wait_for_level()
        c.kill("registry-0")
        assert store(f"{m}/most", BYTES * 26)[0] == 0
    assert grow_a_database_until_it_is_full(leave_16_mib_unreported) >= 3


@promise
def full_disks_take_writes_that_restore_what_a_file_contains():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        c.wait_for_level()
        m = c.mount()
        assert store(f"{m}/file")[0] == 0
        fill(m)
        with open(f"{m}/file", "r+b", 0) as f:
            for at in (5000, 9 * MIB):
                os.pwrite(f.fileno(), b"changed", at)
            assert f.write(BYTES[:12 * MIB]) == 12 * MIB
            os.pwrite(f.fileno(), b"kept", 3 * MIB - 2)
            try:
                os.pwrite(f.fileno(), bytes(MIB), 15 * MIB)
                raise AssertionError("new bytes were taken")
            except OSError as e:
                assert e.errno == errno.ENOSPC, e
        assert c.skua("cat", "/file").stdout == BYTES[:3 * MIB - 2] + b"kept" + BYTES[3 * MIB + 2:]
        c.skua("admin", "fsck")


@promise
def a_database_rolls_back_on_full_disks_and_stays_readable():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        c.wait_for_level()
        m = c.mount()
        db = sqlite3.connect(f"{m}/base.db")
        db.execute("pragma cache_size = 10")    # so the update syncs nearly all of the journal, but not the database
        db.execute("create table t (b blob)")
        db.executemany("insert into t values (?)", [(b"old" * 333,)] * 6000)
        db.commit()
        db.execute("update t set b = randomblob(999)")
        fill(m)
        for i in range(100):
            if store(f"{m}/rest{i}", BYTES[:MIB])[0]:
                break
        try:
            db.commit()
            raise AssertionError("it was committed")
        except sqlite3.OperationalError:
            db.close()
        db = sqlite3.connect(f"{m}/base.db")
        assert db.execute("select count(*) from t where b = ?", (b"old" * 333,)).fetchone() == (6000,)
        db.close()


@promise
@slow
def a_database_hears_that_it_is_full_also_where_others_filled_the_disks():
    with Cluster(disks=6, shards=2, options=SMALL) as c:
        m = c.mount()
        db = sqlite3.connect(f"{m}/base.db", timeout=5)
        db.execute("create table t (a integer primary key, b blob)")
        db.commit()
        # The mount hears nothing of it.
        for size in (16 * MIB, MIB):
            i = 0
            while True:
                done = c.skua("put", f"/fill{size}-{i}", input=BYTES[:size], check=False)
                if b"no space" in done.stderr:  # not on any other failure, as of a machine that is too busy
                    break
                i += 1
                assert i < 2000, done.stderr
        wait_for(lambda: all(d["full"] for d in c.status()["disks"]), 15, "all disks being full")
        # A disk is "full" with up to 4 MiB left, so that report may be older than the last files. A span needs five of the six disks.
        wait_for(lambda: sum(d["free"] <= MIB // 4 for d in c.status()["disks"]) >= 2, 15, "the reports after the last file")
        time.sleep(1)   # a mount trusts reports that it got less than a second ago (kRoomFresh)
        try:
            db.execute("insert into t (b) values (?)", (BYTES[:MIB],))
            db.commit()
            raise AssertionError("it was taken")
        except sqlite3.OperationalError as e:
            assert "full" in str(e), e  # not "disk I/O error", which is all that SQLite makes of fsync's ENOSPC
        db.close()


main()
