#!/usr/bin/env python3
"""Quotas, fallocate, and what df says while the disks fill and empty."""
import concurrent.futures, errno, json, os, random, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, run, slow, wait_for

MIB = 1 << 20
BYTES = os.urandom(MIB)
SMALL_DISKS = {"disks": 6, "shards": 2, "options": ["--set", "capacity=128M"]}


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def write(path, size, mode="wb"):
    with open(path, mode, 0) as f:
        for at in range(0, size, MIB):
            f.write(BYTES[:size - at])


def free(path):
    st = os.statvfs(path)
    return st.f_bavail * st.f_frsize


def fill(folder, *sizes):
    """Writes files of each size until there is no space; returns the bytes that are stored."""
    os.makedirs(folder, exist_ok=True)
    for size in sizes:
        n = 0
        while not (error := error_of(write, f"{folder}/{size}-{n}", size)):
            n += 1
            assert n < 5000, "the disks never became full"
        assert error == errno.ENOSPC, error
    return sum(entry.stat().st_size for entry in os.scandir(folder))


def used(c, folder):
    return json.loads(c.skua("policy", "get", folder, "--json").stdout)["quota"]


@promise
def a_quota_limits_all_shards_and_clients_and_df_shows_it():
    with Cluster() as c:
        m = c.mount()
        c.skua("mkdir", "/q")
        for n in range(6):  # directories of the root are spread over the shards
            c.skua("mkdir", f"/d{n}")
            c.skua("put", f"/d{n}/old", input=BYTES)
            c.skua("mv", f"/d{n}", "/q")
        c.skua("policy", "set", "/q", "quota=20M")
        wait_for(lambda: free(f"{m}/q/d3") == 14 * MIB, 10, "df")
        assert os.statvfs(f"{m}/q").f_blocks * 4096 == 20 * MIB < free(m)

        with open(f"{m}/q/d1/big", "wb", 0) as f:
            assert [error_of(f.write, BYTES) for _ in range(15)] == [0] * 14 + [errno.EDQUOT]
        wait_for(lambda: used(c, "/q") == {"used_bytes": 20 * MIB, "used_entries": 14}, 10, "the usage")
        assert error_of(write, f"{m}/q/d2/old", 1, "ab") == errno.EDQUOT
        write(f"{m}/q/d2/old", 5000, "r+b")
        write(f"{m}/q/d2/old", MIB)

        c.kill("shard-0")
        c.start("shard-0")
        for n in range(6):
            assert b"over quota" in c.skua("put", f"/q/d{n}/new", input=b"x", check=False).stderr
        os.unlink(f"{m}/q/d1/big")
        wait_for(lambda: not error_of(write, f"{m}/q/d4/new", 10 * MIB), 10, "room after a removal")
        with open(f"{m}/q/d4/new", "r+b") as f:
            assert error_of(os.posix_fallocate, f.fileno(), 0, 30 * MIB) == errno.EDQUOT
            f.truncate(1 << 30)  # a sparse file at its limit can still be overwritten
            os.pwrite(f.fileno(), BYTES * 4, 10 * MIB)
            for _ in range(3):
                os.fsync(f.fileno())
                os.pwrite(f.fileno(), b"again", 0)
        c.skua("policy", "set", "/q", "quota=")
        wait_for(lambda: not error_of(write, f"{m}/q/d4/new", 30 * MIB), 10, "room without a quota")
        c.skua("admin", "fsck")


@promise
def names_do_not_move_between_quotas():
    with Cluster() as c:
        m = c.mount()
        others = [f"o{n}" for n in range(6)]
        run("mkdir", "-p", "q/sub", "q/inner", *others, cwd=m)
        c.skua("policy", "set", "/q", "quota=1G", "quota_entries=8")
        c.skua("policy", "set", "/q/inner", "quota=1M")
        write(f"{m}/q/f", 10)
        for other in (*others, "q/inner"):
            write(f"{m}/{other}/g", 10)
            for call in (os.rename, os.link):
                assert error_of(call, f"{m}/q/f", f"{m}/{other}/f") == error_of(call, f"{m}/{other}/g", f"{m}/q/g") == errno.EXDEV
            assert error_of(os.rename, f"{m}/q/sub", f"{m}/{other}/sub") == errno.EXDEV
        run("sh", "-ec", "ln q/f q/sub/link; mv q/f q/sub; mv o0/g q; mv q o1", cwd=m)
        wait_for(lambda: used(c, "/o1/q") == {"used_bytes": 20, "used_entries": 4}, 10, "the usage")
        assert [error_of(write, f"{m}/o1/q/{n}", 0) for n in range(5)] == [0] * 4 + [errno.EDQUOT]
        assert error_of(os.mkdir, f"{m}/o1/q/d") == error_of(os.symlink, "x", f"{m}/o1/q/s") == errno.EDQUOT


@promise
def fallocate_keeps_its_space_while_others_fill_the_disks():
    with Cluster(**SMALL_DISKS) as c:
        c.wait_for_level()
        a, b = c.another_mount(), c.another_mount()
        before = free(b)
        assert b"No space" in run("fallocate", "-l", "1T", f"{a}/huge", check=False).stderr
        run("fallocate", "-l", "300M", f"{a}/removed")
        assert b"No space" in run("fallocate", "-l", "300M", f"{b}/second", check=False).stderr
        os.unlink(f"{a}/removed")
        run("fallocate", "-l", "300M", f"{a}/mine")
        assert abs(before - free(b) - 300 * MIB) < MIB
        assert fill(f"{b}/others", 20 * MIB, MIB) > before - 400 * MIB
        wait_for(lambda: b"no space" in c.skua("put", "/by-the-command", input=BYTES * 5, check=False).stderr, 10, "a refusal")
        write(f"{a}/mine", 300 * MIB, "r+b")
        wait_for(lambda: c.status()["space"]["reserved"] == 0, 10, "the end of the reservation")


@promise
def reserved_space_suffices_for_pieces_in_random_order():
    piece, data = 16 << 10, BYTES * 60
    with Cluster(**SMALL_DISKS) as c:
        c.wait_for_level()
        a = c.mount()
        before = free(a)
        run("fallocate", "-l", str(len(data)), f"{a}/mine")
        run("fallocate", "-l", str(int((before - len(data)) * 0.96) - 20 * MIB), f"{a}/rest")
        offsets = random.Random(1).sample(range(0, len(data), piece), len(data) // piece)
        with open(f"{a}/mine", "r+b", 0) as f:
            for n, at in enumerate(offsets):
                os.pwrite(f.fileno(), data[at:at + piece], at)
                if n in (600, 1200, 3000):
                    os.fsync(f.fileno())
        assert c.skua("cat", "/mine").stdout == data
        assert c.status()["space"]["replaced"] == 0
        os.unlink(f"{a}/rest")
        wait_for(lambda: len(data) <= before - free(a) < 1.2 * len(data), 15, "the size of the file in df")
        c.skua("admin", "fsck")


@promise
@slow
def the_disks_take_what_df_says_and_give_it_back():
    with Cluster(**SMALL_DISKS) as c:
        c.wait_for_level()
        c.skua("policy", "set", "/", "inline=0")
        m = c.mount()
        promised = free(m)
        large = fill(f"{m}/all", 30 * MIB)
        # df leaves out the rest of a disk that has no room for a whole block. Together, those rests hold up to one span.
        wait_for(lambda: large + free(m) > 0.99 * promised - 16 * MIB, 30, "the space of the file that did not fit")
        stored = fill(f"{m}/all", 3 * MIB, 200_000, 20_000, 1000)
        assert abs(stored - promised) < 0.05 * promised, (stored, promised)
        wait_for(lambda: free(m) < 0.05 * promised and not c.status()["healthy"], 15, "full disks in df and status")
        run("rm", "-r", f"{m}/all")
        assert json.loads(c.skua("purge", "/all", "--json").stdout)["purged"] > 10
        assert b"waiting to be freed" in c.skua("df").stdout
        wait_for(lambda: free(m) > 0.95 * promised, 150, "the space of the removed files")
        write(f"{m}/again", int(0.9 * promised))


def fill_with_past_versions(c):
    """Returns a mount, and the MiB of past versions, which take 70 % of the disks."""
    c.wait_for_level()
    m = c.mount()
    mib = int(0.7 * free(m) / MIB)
    for name in ("a", "b"):
        write(f"{m}/{name}", mib // 2 * MIB)
        os.unlink(f"{m}/{name}")
    return m, mib


def replace_nearly_everything(on_the_mount):
    with Cluster(**SMALL_DISKS) as c:
        m, mib = fill_with_past_versions(c)
        if on_the_mount:
            run("fallocate", "-l", "1M", f"{m}/reserved")
            write(f"{m}/new", mib * MIB)
        else:
            c.skua("put", "/new", input=BYTES * mib, timeout=240)
        assert c.skua("cat", "/new").stdout == BYTES * mib


@promise
def a_copy_that_can_never_fit_leaves_past_versions_alone():
    with Cluster(**SMALL_DISKS) as c:
        fill_with_past_versions(c)
        run("fallocate", "-l", "2G", f"{c.scratch}/huge")
        assert b"even without past versions" in c.skua("cp", f"{c.scratch}/huge", "skua:/huge", check=False).stderr
        c.skua("undelete", "/a")


@promise
def status_names_a_writer_that_waits_for_space_and_its_file_can_be_removed_once_it_is_killed():
    def status_names_the_wait():
        return f"programs that use {m} have been waiting for space".encode() in c.skua("status", check=False).stdout

    with Cluster(**SMALL_DISKS) as c:
        m, _ = fill_with_past_versions(c)
        with subprocess.Popen(["dd", "if=/dev/zero", f"of={m}/new", "bs=1M", "count=1000"]) as writer:
            try:
                wait_for(lambda: run("grep", "-rqs", "--include=mount*", "writers are waiting: .* may be purged early", c.dir, check=False).returncode == 0, 60, "the wait")
                wait_for(status_names_the_wait, 10, "the wait in the status")
            finally:
                writer.kill()
        run("rm", f"{m}/new", timeout=15)
        wait_for(lambda: not status_names_the_wait(), 30, "the end of the wait in the status")
        assert os.listdir(m) == []


def commit_reserved_bytes_whose_space_replaced_blocks_have_taken():
    with Cluster(**SMALL_DISKS) as c:
        c.wait_for_level()
        m = c.mount()
        with open(f"{m}/mine", "wb", 0) as f:
            os.posix_fallocate(f.fileno(), 0, 70 * MIB)
            os.fsync(f.fileno())
            fill(f"{m}/others", 20 * MIB, MIB)
            for at, mib in ((0, 21), (0, 21), (21, 49)):
                assert os.pwrite(f.fileno(), BYTES * mib, at * MIB) == mib * MIB
                os.fsync(f.fileno())
        assert c.skua("cat", "/mine").stdout == BYTES * 70


@promise
@slow
def large_files_and_reserved_files_wait_for_space_that_is_being_freed():
    with concurrent.futures.ThreadPoolExecutor() as pool:  # each takes over a minute, and is idle for most of it
        reserved = pool.submit(commit_reserved_bytes_whose_space_replaced_blocks_have_taken)
        list(pool.map(replace_nearly_everything, (True, False)))
        reserved.result()


@promise
def a_recursive_purge_reaches_all_past_versions_below_a_directory_and_no_others():
    with Cluster() as c:
        run("sh", "-ec", "mkdir -p d/live d/gone; for f in d/live/f d/live/f d/gone/f other; do echo x > $f; done; rm -r d/gone other", cwd=c.mount())
        assert b"-r purges" in c.skua("purge", "/d").stdout
        assert json.loads(c.skua("purge", "-r", "/d", "--json").stdout) == {"purged": 3}
        c.skua("undelete", "/other")
        assert c.skua("cat", "/d/live/f").stdout == c.skua("cat", "/other").stdout == b"x\n"


if __name__ == "__main__":
    main()
