#!/usr/bin/env python3
"""Several mounts agree: watches bring the changes of others, and leases are returned when others need a directory."""
import contextlib, mmap, os, random, signal, sys, tempfile, threading, time
from pathlib import Path

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster", ".")]
from groups import healthy, leader
from harness import LONG, Cluster, Skip, driver, main, promise, run, slow, wait_for
from twins import Twins, differences, tree

LONG_CACHES = ("attr_timeout=600", "entry_timeout=600")     # only a notice can end them in time
NO_CACHES = ("attr_timeout=0", "entry_timeout=0")
BY_SHARD, SHARD = 1 << 60, 0xffff     # in an inode number (core/base/types.h)
EXPIRES_NAMES = tuple(int(n) for n in os.uname().release.split(".")[:2]) >= (6, 5)


@contextlib.contextmanager
def cluster(**how):
    with Cluster(**{"disks": 6, "shards": 2, **how}) as c:
        c.wait_for_level()
        c.skua("mkdir", "/top")     # directories in the root get no lease when they are made
        yield c
    assert c.scratch not in Path("/proc/mounts").read_text(), "`cluster down` has left a mount behind"


def top(c, *options):
    return Path(c.another_mount(*options), "top")


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def leased(parent):
    """A new directory that the mount has leased. Until the mount knows the cluster's level, the coordinator makes directories."""
    def one():
        made = Path(tempfile.mkdtemp(dir=parent))
        return made.stat().st_ino & BY_SHARD and made
    return wait_for(one, 30, "a directory that a shard has made")


@promise
def changes_by_another_mount_end_long_caches():
    with cluster() as c:
        a, b = top(c), top(c, *LONG_CACHES)
        for folder in (a, leased(a), leased(b)):
            mine, theirs = (side / folder.name if folder != a else side for side in (a, b))
            (folder / "f").write_text("one\n")
            with open(theirs / "f") as tail:
                assert tail.read() == "one\n"
                for n in range(1, 6):
                    os.chmod(mine / "f", 0o600 + n)
                    wait_for(lambda: (theirs / "f").stat().st_mode & 7 == n, 20, "the new mode")
                    with open(mine / "f", "a") as log:
                        log.write(f"{n}\n")
                    assert wait_for(tail.read, 20, "the new line") == f"{n}\n"
                (mine / "f").rename(mine / "g")
                if EXPIRES_NAMES:
                    wait_for(lambda: not (theirs / "f").exists(), 20, "the end of the old name")
                os.link(theirs / "g", theirs / "h")     # the old name does not make the file stale


@promise
def a_file_that_is_opened_after_its_close_elsewhere_is_never_too_short():
    with cluster() as c:
        a, b = top(c), top(c)
        for n in range(1, 600):
            (a / "f").write_bytes(b"x" * n)
            assert len((b / "f").read_bytes()) == n


@promise
def uncommitted_writes_and_mapped_pages_do_not_hide_what_another_mount_commits():
    with cluster() as c:
        a, b = top(c), top(c, *LONG_CACHES)
        (a / "f").write_bytes(b"." * 200_000)
        with open(a / "f", "r+b", 0) as there, open(b / "f", "r+b", 0) as here, mmap.mmap(here.fileno(), 4096) as page:
            assert page[:4] == b"...." and len(here.read()) == 200_000
            os.pwrite(here.fileno(), b"x", 100_000)
            os.pwrite(there.fileno(), b"AAAA", 0)
            os.pwrite(there.fileno(), b"TAIL", 200_000)
            os.fsync(there.fileno())
            wait_for(lambda: page[:4] == b"AAAA", 5, "the change in the mapped page")
            assert here.seek(0, os.SEEK_END) == 200_004
            page[4:8] = b"BBBB"
            here.write(b"END")
        assert (a / "f").read_bytes() == b"AAAABBBB".ljust(100_000, b".") + b"x".ljust(100_000, b".") + b"TAILEND"


@promise
def a_listing_has_each_lasting_name_once_while_others_come_and_go():
    with cluster() as c:
        a, b = top(c, "durable=fsync"), top(c)
        folder = leased(a)
        lasting = [f"lasting-{n:04}" for n in range(2500)]
        for n, name in enumerate(lasting):
            os.symlink("x", folder / name)
            os.symlink("x", folder / f"passing-{n}")
        for first, listed in enumerate((folder, b / folder.name)):
            seen = []
            for n, entry in enumerate(os.scandir(listed)):
                seen.append(entry.name)
                if n % 50 == first:
                    os.rename(folder / f"passing-{n // 25 + first}", folder / f"new-{n}")
            assert len(set(seen)) == len(seen) and sorted(name for name in seen if name.startswith("lasting")) == lasting


@promise
def close_waits_for_the_shard_by_default_and_only_fsync_does_with_durable_fsync():
    with cluster() as c:
        for option, steps_without_shard in (("durable=close", []), ("durable=fsync", ["close", "rename"])):
            folder, steps = leased(top(c, option)), []
            (folder / "first").write_text("the mount knows the policy now")
            at = os.open(folder, os.O_RDONLY)
            os.fsync(at)

            def work():
                os.close(os.open("new", os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=at))
                steps.append("close")
                os.rename("new", "final", src_dir_fd=at, dst_dir_fd=at)
                steps.append("rename")
                os.fsync(at)
                steps.append("fsync")
            worker = threading.Thread(target=work)
            with stopped(c.pid("shard-0")):
                worker.start()
                wait_for(lambda: steps == steps_without_shard, 20, f"the steps of {option}")
                worker.join(1)
                assert steps == steps_without_shard, steps
            worker.join()
            os.close(at)
            assert steps[-1] == "fsync" and c.skua("ls", f"/top/{folder.name}").stdout.split() == [b"final", b"first"]


@promise
@slow
def a_holder_that_dies_leaves_a_prefix_and_one_that_slept_reports_its_losses():
    with cluster() as c:
        killed, asleep, other = top(c, "durable=fsync"), top(c, "durable=fsync", "dev_fuse"), top(c)
        left, killed_pid, asleep_pid = leased(killed), driver(str(killed.parent)), driver(str(asleep.parent))
        for n in range(300):
            with open(left / "new", "x") as f:
                f.write(str(n))
                if n == 100:
                    f.flush()
                    os.fsync(f.fileno())
            os.rename(left / "new", left / str(n))
        os.kill(killed_pid, signal.SIGKILL)
        lost = leased(asleep)
        at = os.open(lost, os.O_RDONLY)
        with contextlib.ExitStack() as sleep:
            with stopped(c.pid("shard-0")):
                for _ in range(3):      # a batch removes a name only once, so these cannot all be under way
                    os.symlink("x", "name", dir_fd=at)
                    os.unlink("name", dir_fd=at)
                os.symlink("x", "last", dir_fd=at)
                sleep.enter_context(stopped(asleep_pid))
            survived = sorted(int(name) for name in os.listdir(other / left.name) if name != "new")
            assert len(survived) >= 100 and survived == list(range(len(survived))), survived
            assert all((other / left.name / str(n)).read_text() == str(n) for n in survived)
            seen = sorted(os.listdir(other / lost.name))
        assert fails(os.fsync, at)
        os.close(at)
        assert sorted(os.listdir(lost)) == seen and "last" not in seen
        wait_for(lambda: f"not committed: /top/{lost.name}/" in c.status_text(), 20, "the paths in `skua status`")
        assert b"not committed" in c.skua("umount", asleep.parent, check=False).stderr
        c.skua("admin", "fsck")


def fails(call, *arguments):
    try:
        call(*arguments)
        return False
    except OSError:
        return True


@promise
def a_file_whose_commit_failed_after_its_close_replaces_nothing():
    with cluster(disks=3) as c:
        folder = leased(top(c, "durable=fsync", "soft", "timeout=5"))
        (folder / "good").write_text("good")
        with open(folder / "new", "xb", buffering=0) as f:
            f.write(bytes(1 << 20))
            for n in range(3):
                os.kill(c.pid(f"blocks-{n}"), signal.SIGKILL)
        assert fails(os.unlink, folder / "good"), "as gzip would"
        for _ in range(2):
            assert fails(os.rename, folder / "new", folder / "good") and fails(os.link, folder / "new", folder / "object")
        for path in (folder / "new", folder):
            assert run("sync", path, check=False).returncode != 0, path
        assert (folder / "good").read_text() == "good"
        os.unlink(folder / "new")


@promise
def no_change_overtakes_a_large_file_with_durable_fsync():
    with cluster() as c:
        a, b = top(c, "durable=fsync"), top(c, *NO_CACHES)
        for n, change in enumerate((Path.touch, Path.mkdir, lambda path: path.symlink_to("data"), lambda path: run("flock", path, "true"))):
            marker = threading.Thread(target=change, args=(a / f"done{n}",))
            with contextlib.ExitStack() as disks:
                for disk in range(3):
                    disks.enter_context(stopped(c.pid(f"blocks-{disk}")))
                (a / f"data{n}").write_bytes(bytes(300_000))
                marker.start()
                marker.join(0.3)
                assert f"done{n}" not in os.listdir(b)
            marker.join()
            wait_for(lambda: f"done{n}" in os.listdir(b), 30, "the marker")
            assert (b / f"data{n}").stat().st_size == 300_000


def take_turns(mounts, seed, turns, between):
    """Random operations, by one mount after the other, beside the same ones on a local directory."""
    with tempfile.TemporaryDirectory(prefix="skua-twin-") as local:
        name = leased(mounts[0]).name + "/root"
        for root in (mounts[0], local):
            os.makedirs(f"{root}/{name}")
        twins = Twins(None, None, seed)
        try:
            for turn in range(turns):
                twins.roots = (f"{mounts[turn % 2]}/{name}", f"{local}/{name}")
                between(twins, turn)
                twins.run(twins.random.choice((1, 5, 30)) if turn else 200)
                twins.close_all()
            twins.compare()
        finally:
            twins.abandon()


@promise
@slow
def two_mounts_answer_like_one_directory_while_leaders_disks_and_lease_holders_are_killed():
    rng = random.Random(1)
    with cluster(disks=8, replicas=3) as c:
        dead = []

        def fault(twins, turn):
            if turn == 1 and twins.seed % 2 == 1:   # the first mount has made the tree, and holds its leases
                os.kill(driver(str(mounts[0].parent)), signal.SIGKILL)
                mounts[0] = top(c, *NO_CACHES)
            elif turn % 30 == 15:
                dead.append(rng.choice([leader(c, "shard", rng.randrange(2)), leader(c, "cdc"), f"blocks-{rng.randrange(8)}"]))
                c.kill(dead[-1])
            elif turn % 30 == 29:
                c.start(dead.pop())
                healthy(c)
        mounts = [top(c, *NO_CACHES), top(c, "dev_fuse", *NO_CACHES)]
        for seed in range(20 if LONG else 2):
            take_turns(mounts, seed, 60, fault)
        c.skua("admin", "fsck")


@promise
def a_mount_with_durable_fsync_answers_like_a_local_directory_and_others_see_the_same():
    def agree(twins, _):
        wait_for(lambda: not differences(tree(twins.roots[0]), tree(twins.roots[1])), 20, "the same tree")
    with cluster() as c:
        mounts = [top(c, "durable=fsync"), top(c)]
        for seed in range(100 if LONG else 10):
            take_turns(mounts, seed, 2, agree)


def finishes(call, seconds):
    """Whether the call returns in time. If it does not, it goes on in its thread."""
    results = []
    thread = threading.Thread(target=lambda: results.append(call()), daemon=True)
    thread.start()
    thread.join(seconds)
    return bool(results)


@promise
def names_of_directories_are_used_without_the_shard_for_one_second_at_most():
    if not EXPIRES_NAMES:
        raise Skip("it needs Linux 6.5")
    with cluster() as c:
        c.skua("mkdir", "-p", "/top/a/b/c/d")
        deep = top(c) / "a/b/c/d"

        def found_without_the_shard(after_s):
            deep.stat()
            with stopped(c.pid("shard-0")):
                time.sleep(after_s)
                return finishes(deep.stat, 0.3)
        wait_for(lambda: found_without_the_shard(0.15), 20, "a stat that asks nobody")
        assert not found_without_the_shard(1.1)


def existing(c, *names):
    """Directories that no mount has made, with 100 files each. Afterwards their shard counts nobody as their user."""
    with tempfile.TemporaryDirectory() as local:
        for name in names:
            os.makedirs(f"{local}/old/{name}")
            for n in range(100):
                Path(local, "old", name, str(n)).write_text(str(n))
        c.skua("cp", "-r", f"{local}/old", "skua:/top/old")
    time.sleep(2.1)


@promise
def a_mount_that_is_alone_in_an_existing_tree_changes_it_without_the_shard():
    with cluster(shards=1) as c:
        existing(c, "d", "links")
        a, b = top(c, "durable=fsync") / "old", top(c, *NO_CACHES) / "old"
        os.link(a / "d/99", a / "links/other")
        at = os.open(a / "d", os.O_RDONLY)
        for n in range(40):
            os.unlink(str(n), dir_fd=at)
        for name in ("first", "second"):    # afterwards the mount knows that the directory has its name
            os.mkdir(name, dir_fd=at)
            time.sleep(0.1)
        os.fsync(at)
        os.listdir(at)

        def work():
            os.mkdir("new", dir_fd=at)
            for n in range(40, 60):
                os.unlink(str(n), dir_fd=at)
            os.rename("60", "moved", src_dir_fd=at, dst_dir_fd=at)
        with stopped(c.pid("shard-0")):
            assert finishes(work, 8)
        os.rename("moved", "61", src_dir_fd=at, dst_dir_fd=at)
        os.unlink("99", dir_fd=at)
        assert (a / "links/other").stat().st_nlink == 1
        assert sorted(os.listdir(b / "d")) == sorted([*map(str, range(61, 99)), "first", "second", "new"])
        assert (b / "d/61").read_text() == "60" and (b / "links/other").read_text() == "99"
        c.skua("undelete", "/top/old/d/45")
        assert (a / "d/45").read_text() == "45"
        os.close(at)
        run("rm", "-rf", a)
        assert os.listdir(b.parent) == []
        c.skua("admin", "fsck")


@promise
def of_two_mounts_that_race_through_an_existing_directory_one_gets_each_name():
    with cluster() as c:
        existing(c, "d")
        mounts, won = [top(c, option) / "old/d" for option in ("durable=fsync", "durable=close")], []
        for n in range(80):     # the first one has the lease when the race begins
            os.unlink(mounts[0] / str(n))

        def race(folder):
            for n in range(200):
                with contextlib.suppress(FileExistsError), open(folder / f"x{n}", "x") as f:
                    f.write(str(folder))
                    won.append((n, str(folder)))
        threads = [threading.Thread(target=race, args=(folder,)) for folder in mounts for _ in range(2)]
        for step in (threading.Thread.start, threading.Thread.join):
            for thread in threads:
                step(thread)
        run("sync", mounts[0])
        assert sorted(won) == [(n, (mounts[1] / f"x{n}").read_text()) for n in range(200)]


@promise
def a_quota_holds_in_a_directory_that_was_leased_before():
    with cluster() as c:
        existing(c, "d")
        folder = top(c, "durable=fsync") / "old/d"
        for n in range(50):
            os.unlink(folder / str(n))
        c.skua("policy", "set", "/top/old", "quota_entries=100")
        assert any(fails(os.symlink, "x", folder / f"new{n}") for n in range(500))
        c.skua("admin", "fsck")


@promise
@slow
def a_holder_that_is_killed_in_an_existing_directory_leaves_a_prefix():
    with cluster(shards=1) as c:
        existing(c, "d")
        killed, other = top(c, "durable=fsync"), top(c)
        at, pid = os.open(killed / "old/d", os.O_RDONLY), driver(str(killed.parent))
        for n in range(100):
            os.rename(str(n), f"moved{n}", src_dir_fd=at, dst_dir_fd=at)
            if n == 50:
                os.fsync(at)
        os.kill(pid, signal.SIGKILL)
        with contextlib.suppress(OSError):
            os.close(at)
        assert not finishes(lambda: os.listdir(other / "old/d"), 2), "it had the lease"
        names = os.listdir(other / "old/d")
        moved = sum(name.startswith("moved") for name in names)
        assert moved > 50 and set(names) == {f"moved{n}" if n < moved else str(n) for n in range(100)}, names
        c.skua("admin", "fsck")


@promise
def many_writers_spread_their_directories_over_the_shards():
    with cluster(shards=8) as c:
        mounts, used = [top(c) for _ in range(6)], set()

        def spread():
            for mount in mounts:
                (mount / f"file-{time.monotonic_ns()}").touch()
                used.add(os.stat(tempfile.mkdtemp(dir=mount)).st_ino & SHARD)
            return len(used) == 8
        wait_for(spread, 60, "directories in all shards")


main()
