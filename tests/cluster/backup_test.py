#!/usr/bin/env python3
"""The metadata comes back from a backup that was made while clients worked; the disks keep their blocks."""
import glob, json, os, subprocess, sys, threading, time
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, slow, wait_for
from lost_metadata import lose_all_metadata, metadata_servers


class Load:
    """Directories are made and moved between shards, files are written, renamed, linked and removed, as fast as commands go."""
    def __init__(self, c, workers=4):
        self.c, self.stop, self.done = c, False, 0
        self.threads = [threading.Thread(target=self.work, args=(n,)) for n in range(workers)]

    def work(self, n):
        do = lambda *words, **kw: self.c.skua(*words, check=False, **kw)
        do("mkdir", f"/load-{n}")
        i = 0
        while not self.stop:
            here = f"/load-{n}/{i}"
            do("mkdir", here)
            do("put", f"{here}/f", input=b"%d" % i)
            do("ln", f"{here}/f", f"/load-{n}/link-{i}")
            do("mv", here, f"/load-{(n + 1) % len(self.threads)}/from-{n}-{i}")
            if i % 3 == 2:
                do("rm", f"/load-{n}/link-{i - 1}")
            i += 1
            self.done += 1

    def __enter__(self):
        for t in self.threads:
            t.start()
        return self

    def __exit__(self, *_):
        self.stop = True
        for t in self.threads:
            t.join()


def used(c):
    return sum(d["used"] for d in c.status()["disks"])


def inode(c, path):
    return json.loads(c.skua("stat", "--json", path).stdout)["inode"]


@promise
@slow
def a_backup_under_load_is_restored_into_empty_servers_and_nothing_is_erased_before_an_administrator_confirms():
    with Cluster(disks=6, shards=4, replicas=1) as c:
        large = os.urandom(300_000)
        c.skua("mkdir", "/keep")
        for i in range(10):
            c.skua("put", f"/keep/{i}", input=large[i:])
            c.skua("put", f"/keep/small-{i}", input=b"%d" % i)
        file = os.path.join(c.scratch, "backup")
        with Load(c) as load:
            wait_for(lambda: load.done >= 8, 60, "some load")
            for _ in range(3):
                told = json.loads(c.skua("admin", "backup", "--json", file).stdout)
                assert told["groups"] == 6, told
        refused = c.skua("admin", "restore", file, check=False)
        assert refused.returncode == 1 and b"has metadata already" in refused.stderr, refused.stderr
        assert os.stat(file).st_mode & 0o777 == 0o600
        for key in glob.glob(f"{c.dir}/*.key"):
            secret = open(key, "rb").read().split()[-1]
            assert secret not in open(file, "rb").read()

        c.skua("mkdir", "/later")
        for i in range(10):
            c.skua("put", f"/later/{i}", input=large * 10)
        later = {inode(c, f"/later/{i}") for i in range(10)} | {inode(c, "/later")}
        lost = 100 * len(large) * 6 // 4 # the blocks of /later; all other files together take a fifth of that
        wait_for(lambda: used(c) >= lost, 60, "the disks to report their use")

        lose_all_metadata(c)
        for name in (f"blocks-{i}" for i in range(6)): # else what nobody claims is kept for 30 hours
            with open(f"{c.dir}/run/{name}.cmd", "a") as f:
                f.write("--unclaimed-hours\n0\n")
        c.cluster("start", *metadata_servers(c))
        said = c.skua("admin", "restore", file, timeout=180).stdout
        assert b"admin restore --confirm" in said, said
        c.up()
        # For its first seconds, a new registry takes disks to be up that have not reported yet.
        wait_for(lambda: all(d["up"] and d["used"] > 0 for d in c.status()["disks"]), 60, "a report from every disk")
        assert c.skua("admin", "fsck", timeout=180).stdout == b"no problems found\n"
        for i in range(10):
            assert c.skua("cat", f"/keep/{i}").stdout == large[i:]
            assert c.skua("cat", f"/keep/small-{i}").stdout == b"%d" % i
        assert c.skua("ls", "/later", check=False).returncode == 1
        c.skua("mkdir", "/new")
        # A disk takes blocks only after it has marked its old ones for the next sweep.
        wait_for(lambda: c.skua("put", "/new/0", input=large, check=False).returncode == 0, 30, "writing")
        for i in range(1, 10):
            c.skua("put", f"/new/{i}", input=large[i:])
        assert not later & ({inode(c, f"/new/{i}") for i in range(10)} | {inode(c, "/new")})
        wait_for(lambda: "no block is erased" in c.status_text(), 30, "the reminder")

        time.sleep(25) # a block server asks about each block when it is 15 s old
        wait_for(lambda: used(c) >= lost, 30, "the disks to report that they still have the blocks of lost files")
        assert not any("missing blocks" in c.log(f"blocks-{i}") for i in range(6))
        c.skua("admin", "restore", "--confirm")
        wait_for(lambda: used(c) < lost // 2, 120, "the blocks of lost files to be erased")
        wait_for(lambda: "no block is erased" not in c.status_text(), 30, "the end of the reminder")
        for i in range(10):
            assert c.skua("cat", f"/keep/{i}").stdout == large[i:] and c.skua("cat", f"/new/{i}").stdout == large[i:]


@promise
@slow
def three_replicas_are_restored_by_the_same_command_which_can_be_repeated():
    with Cluster(disks=3, shards=2, replicas=3) as c:
        for i in range(20):
            c.skua("mkdir", f"/{i}")
            c.skua("put", f"/{i}/f", input=b"%d" % i)
        folder = os.path.join(c.scratch, "backups")
        os.mkdir(folder)
        c.skua("admin", "backup", folder)
        assert len(glob.glob(folder + "/skua-*.backup")) == 1
        lose_all_metadata(c)
        c.cluster("start", *metadata_servers(c))
        for _ in range(2):
            c.skua("admin", "restore", folder, timeout=180)
        c.up()
        for i in range(20):
            assert c.skua("cat", f"/{i}/f").stdout == b"%d" % i
        c.kill("shard-1")
        c.kill("cdc-0")
        c.skua("mkdir", "/more", timeout=60)
        assert c.skua("admin", "fsck", timeout=180).stdout == b"no problems found\n"


def refusal(c, *words):
    done = c.skua("admin", *words, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


def interrupt_restore(c, data):
    """The command reads a backup twice: to check it, and to send it. The second time, the end of the file is missing."""
    path = f"{c.scratch}/unreliable"
    os.mkfifo(path)
    with open(path + ".cut", "wb") as cut:
        cut.write(data[:-1])

    def feed():
        with open(path, "wb") as pipe:
            os.rename(path + ".cut", path)
            pipe.write(data)
    threading.Thread(target=feed, daemon=True).start()
    assert "not whole" in refusal(c, "restore", path)


@promise
def an_interrupted_restore_continues_and_its_backup_is_kept_until_it_is_confirmed():
    with Cluster(disks=1, shards=9) as c:   # parts are sent eight at a time
        c.skua("put", "/small", input=b"x")
        c.skua("put", "/large", input=os.urandom(100_000))
        file = f"{c.scratch}/backup"
        c.skua("admin", "backup", file)
        good = open(file, "rb").read()
        lose_all_metadata(c)
        c.cluster("start", *metadata_servers(c))
        assert "has no disks" in refusal(c, "backup", file)
        interrupt_restore(c, good)
        wait_for(lambda: "is being restored" in c.status_text(), 60, "a partly restored cluster")
        c.skua("admin", "restore", file, timeout=180)
        assert c.skua("cat", "/small").stdout == b"x"
        assert "not confirmed" in refusal(c, "backup", file)
        assert open(file, "rb").read() == good

        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", 1, check=False).returncode == 0, 30, "a dead disk")
        assert "1 file or past version cannot be read" in refusal(c, "restore", "--confirm")
        c.skua("admin", "restore", "--confirm", "--force")
        c.skua("admin", "backup", file)


def longest_write_during_backup(c):
    with subprocess.Popen([c.binary(), "admin", "backup", c.scratch], env=c.env) as backup:
        try:
            longest, end = 0, time.monotonic() + 1
            while (began := time.monotonic()) < end:
                c.skua("put", "/f", input=b"x")
                longest = max(longest, time.monotonic() - began)
            assert backup.poll() is None, "the backup waits for the missing group"
            return longest
        finally:
            backup.kill()


@promise
def a_backup_holds_no_group_while_another_one_has_no_leader():
    with Cluster(disks=1, shards=1) as c:
        c.kill("cdc-0")
        # A hold would delay every attempt by 5 seconds. A busy machine delays only some.
        wait_for(lambda: longest_write_during_backup(c) < 3, 30, "writes that do not wait")


if __name__ == "__main__":
    main()
