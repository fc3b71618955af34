#!/usr/bin/env python3
"""A metadata server's disk is full: it says so and leads nothing, the others go on; alone it reads and deletes; nothing
acknowledged is lost, and all comes back by itself."""
import errno, os, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import check_all, under_load
from harness import Cluster, limit, main, promise, run, slow, wait_for
from small_disk import SmallDisk


def leader(c):
    def known():
        for g in c.status()["groups"]:
            if g["kind"] == "shard" and g["id"] == 0 and g["leader"]:
                return g["leader"]
        return None
    return wait_for(known, 20, "a leader of shard 0")


def low(c, name):
    return next(s["low"] for s in c.status()["servers"] if s["name"] == name)


def caught_up(c):
    g = next(g for g in c.status()["groups"] if g["kind"] == "shard" and g["id"] == 0)
    return all(lag is not None and lag < 100 for lag in g["lag"].values())


def tree(c, name, files):
    """A folder of inline files: all of it goes through the metadata logs."""
    path = os.path.join(c.scratch, name)
    os.makedirs(path)
    for i in range(files):
        with open(f"{path}/{i}", "wb") as f:
            f.write(name.encode() + i.to_bytes(4, "big") * 1000)
    return path


def check_tree(c, name, files):
    got = os.path.join(c.scratch, name + ".got")
    c.skua("cp", "-r", f"skua:/{name}", got, timeout=300)
    for i in range(files):
        with open(f"{got}/{i}", "rb") as f:
            assert f.read() == name.encode() + i.to_bytes(4, "big") * 1000, i


@promise
@slow
def a_full_disk_under_one_of_three_stops_nobody_and_it_comes_back_by_itself():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        name = leader(c)
        with SmallDisk(c, name) as disk:
            wait_for(lambda: c.status()["healthy"], 30, "a healthy cluster")
            others = [n for n in ("shard-0", "shard-1", "shard-2") if n != name]

            def leads():                        # it has just been restarted: it may not be able to yet
                return leader(c) == name or c.skua("admin", "transfer-leader", "--group", "shard:0", "--to", name, check=False) is None
            wait_for(leads, 30, "the lead")
            with under_load(c, over=False) as workers:
                c.skua("put", "/before", input=b"1")
                disk.fill()
                started = time.monotonic()
                wait_for(lambda: leader(c) != name, 10, "another leader")
                c.skua("put", "/after", input=b"2")
                print(f"full to written elsewhere: {time.monotonic() - started:.1f} s")
                wait_for(lambda: low(c, name), 10, "its saying so")
                assert not c.status()["healthy"]
                assert "almost full" in c.status_text()
                assert "disk almost full" in c.log(name)
            pid = c.pid(name)
            files = 9000                        # some 50 MiB of log, more than its disk has
            c.skua("cp", "-r", tree(c, "tree", files), "skua:/tree", timeout=300)
            assert leader(c) != name
            disk.fill()
            assert c.pid(name) == pid and os.path.exists(f"/proc/{pid}"), "the process has ended"
            disk.empty()
            wait_for(lambda: c.status()["healthy"], 60, "a healthy cluster")
            wait_for(lambda: caught_up(c), 60, "all in step")
            assert os.path.exists(f"/proc/{pid}"), "the process has ended"
            c.kill(others[0])                   # now it is needed for every majority
            c.skua("put", "/again", input=b"3")
            assert c.skua("cat", "/before").stdout == b"1" and c.skua("cat", "/after").stdout == b"2"
            check_tree(c, "tree", files)
            check_all(c, workers)
            c.start(others[0])


@promise
@slow
def alone_on_a_full_disk_reads_and_deletes_go_on_and_writes_say_enospc():
    with Cluster(disks=6, shards=1) as c:
        with SmallDisk(c, "shard-0") as disk:
            c.skua("mkdir", "/d")
            files = 3000
            c.skua("cp", "-r", tree(c, "tree", files), "skua:/tree", timeout=300)
            disk.fill()
            wait_for(lambda: low(c, "shard-0"), 10, "its saying so")
            for _ in range(3):
                started = time.monotonic()
                done = c.skua("put", "/d/f", input=b"x", check=False)
                assert done.returncode != 0 and b"no space left" in done.stderr, done.stderr
                assert time.monotonic() - started < limit(5)
            check_tree(c, "tree", files)
            c.skua("rm", "/tree/0", "/tree/1")
            assert c.skua("cat", "/tree/0", check=False).returncode != 0
            for _ in range(3):                  # a start on the full disk forgets nothing
                c.kill("shard-0")
                c.start("shard-0")
                wait_for(lambda: low(c, "shard-0"), 10, "its saying so")
                assert c.skua("cat", "/tree/2").stdout == b"tree" + (2).to_bytes(4, "big") * 1000
            assert c.skua("cat", "/tree/0", check=False).returncode != 0
            c.skua("rm", "/tree/2")
            c.kill("shard-0")
            reserve = os.path.join(disk.dir, "reserve")
            if os.path.exists(reserve):         # whether it had to be given up before depends on what RocksDB deleted
                os.unlink(reserve)
            run("sync", "-f", disk.dir)         # what was deleted is room only when the journal has it
            disk.fill()                         # now not even the reserve is left: it waits, and says so
            c.cluster("start", "shard-0", check=False)
            wait_for(lambda: "waiting for room to start" in c.log("shard-0"), 10, "its saying so")
            wait_for(lambda: any(g["leader"] == "" for g in c.status()["groups"]), 15, "the registry's seeing that nobody leads")
            started = time.monotonic()
            assert "group shard 0: no leader" in c.status_text()
            assert time.monotonic() - started < limit(5), "status waits for a group that nobody leads"
            disk.empty()
            # The server reports room, takes its reserve and a new segment, and may then be short again until an old segment goes.
            wait_for(lambda: c.skua("put", "/d/f", input=b"x", check=False).returncode == 0, 30, "room for a file")
            wait_for(lambda: not low(c, "shard-0"), 30, "its saying so")
            assert c.skua("cat", "/d/f").stdout == b"x"
            assert len(c.skua("ls", "/tree").stdout.split()) == files - 3
            assert b"no problems" in c.skua("admin", "fsck").stdout


@promise
def tiny_files_on_a_mount_stay_whole_and_removable_when_the_metadata_disk_fills():
    with Cluster(disks=6, shards=1) as c, SmallDisk(c, "shard-0") as disk:
        m, data, stored = c.mount(), os.urandom(3000), 0
        try:
            while stored < 20_000:
                with open(f"{m}/{stored}", "wb") as f:
                    f.write(data)
                stored += 1
                if stored % 500 == 0:  # the files alone would need minutes for this
                    disk.fill(leave=100 << 20)
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
        assert 500 <= stored < 20_000
        wait_for(lambda: os.statvfs(m).f_bavail == 0, 10, "full disks in df")
        assert run("cat", *map(str, range(stored)), cwd=m).stdout == data * stored
        run("find", m, "-type", "f", "-delete")
        assert os.listdir(m) == []
        c.unmount()


main()
