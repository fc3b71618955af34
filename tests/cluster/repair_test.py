#!/usr/bin/env python3
"""Redundancy comes back by itself: after a disk died, for blocks that were left out or are bad, and when a disk is drained."""
import glob, os, re, shutil, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, run, wait_for

OPTIONS = ("--set", "dead_after=5s", "--set", "capacity=1G")


def cluster(disks=8):
    return Cluster(disks=disks, shards=2, options=OPTIONS)


def write(c, count=8):
    """Files of all kinds: three copies, 4+2 in one span, and in several."""
    files = {f"/f{i}": os.urandom((100_000, 300_000, 3_000_000, 20_000_000)[i % 4]) for i in range(count)}
    for path, data in files.items():
        c.skua("put", path, input=data)
    return files


def assert_readable(c, files):
    for path, data in files.items():
        assert c.skua("cat", path).stdout == data, path


def disk_of(c, name):
    return next(d for d in c.status()["disks"] if d["server"] == name)["id"]


def whole(c):
    """Nothing is missing, says the cluster, and every span is looked at."""
    s = c.status()
    return s["healthy"] and s.get("space") and s["space"]["endangered_spans"] == 0 and s["repair"] and s["repair"]["complete"] and s["repair"]["spans"] == 0 and s


def damage(c, data):
    """Spoils some bytes of the first block of this file. Returns the segment and the position of the block."""
    spoilt = []
    for path in glob.glob(f"{c.dir}/blocks-*/disk0/segments/*"):
        with open(path, "r+b") as f:
            at = f.read().find(data[:64])
            if at >= 0:
                f.seek(at + 9)
                f.write(b"damage")
                spoilt.append((path, at))
    assert len(spoilt) == 1, spoilt
    return spoilt[0]


@promise
def a_lost_disk_is_repaired_and_forgotten_and_two_more_may_go():
    with cluster() as c:
        files = write(c)
        c.kill("blocks-1")
        shutil.rmtree(f"{c.dir}/blocks-1")
        died = time.monotonic()
        done = wait_for(lambda: (lambda s: s and len(s["disks"]) == 7 and s)(whole(c)), 60, "full redundancy without that disk")
        print(f"whole again {time.monotonic() - died:.1f} s after the disk was lost")
        assert "blocks-1" not in {s["name"] for s in done["servers"]}, done
        wait_for(lambda: c.status_text().startswith("healthy"), 30, "a healthy cluster")
        assert b" 7 of 7 disks up" in c.skua("df").stdout
        assert "why=\"disk" in c.log("shard-0"), "a line of the log for each decision"
        assert c.skua("admin", "fsck").returncode == 0
        for name in ("blocks-2", "blocks-5"):
            c.kill(name)
        assert_readable(c, files)


@promise
def status_asks_for_confirm_dead_when_too_many_disks_fail():
    with Cluster(disks=8, shards=1, options=("--set", "dead_after=5s")) as c:
        c.skua("put", "/file", input=bytes(range(256)) * 8192)
        for n in range(6):
            c.kill(f"blocks-{n}")
        wait_for(lambda: "`skua admin confirm-dead --disk " in c.status_text(), 40, "the request")
        assert "some files may be unreadable" in c.status_text()
        assert "1 file or past version cannot be read" in c.status_text() and c.status()["space"]["unreadable_files"] == 1
        assert c.skua("find", "--endangered").stdout == b"/file\n"
        c.up()
        wait_for(lambda: c.status()["healthy"], 40, "a healthy cluster")


@promise
def blocks_that_were_left_out_are_written_when_there_is_a_disk_for_them():
    with cluster(6) as c:
        c.kill("blocks-5")
        files = write(c, 4)
        wait_for(lambda: c.status().get("space", {}).get("endangered_spans"), 30, "spans that miss blocks")
        c.start("blocks-5")
        wait_for(lambda: whole(c), 60, "full redundancy")
        for name in ("blocks-0", "blocks-1"):
            c.kill(name)
        assert_readable(c, files)


@promise
def a_damaged_block_is_written_again():
    with cluster() as c:
        data = os.urandom(3_000_000)
        c.skua("put", "/f", input=data)
        damage(c, data)
        assert c.skua("cat", "/f").stdout == data      # the reader reports the block
        wait_for(lambda: 'why="it is bad on disk' in c.log("shard-0"), 20, "a repair")
        wait_for(lambda: whole(c), 60, "full redundancy")
        assert_readable(c, {"/f": data})


@promise
def a_wrong_mark_is_cleared_although_no_other_disk_can_take_the_block():
    with cluster(6) as c:
        data = os.urandom(3_000_000)
        c.skua("put", "/f", input=data)
        segment, at = damage(c, data)
        name = os.path.relpath(segment, c.dir).split("/")[0]
        others = [f"blocks-{i}" for i in range(6) if f"blocks-{i}" != name][:2]
        c.skua("admin", "set-read-only", "--disk", name)    # repair waits until the block is right again
        assert b"1 damaged" in c.skua("admin", "scrub", "--now", name, check=False).stdout
        with open(segment, "r+b") as f:
            f.seek(at)
            f.write(data[:64])
        assert b"and whole" in c.skua("admin", "scrub", "--now", name).stdout
        assert b"/f" in c.skua("find", "--endangered").stdout
        for other in others:        # three other blocks are too few to compute it
            c.kill(other)
        assert_readable(c, {"/f": data})
        assert all(d["folder"] == f"{c.dir}/{d['server']}/disk0" for d in c.status()["disks"]), "also of silent disks"
        c.skua("admin", "set-up", "--disk", name)
        wait_for(lambda: (c.status()["repair"] or {}).get("bytes_per_s"), 30, "a copy of the block on its own disk")
        for other in others:
            c.start(other)
        wait_for(lambda: whole(c), 60, "no mark")


@promise
def a_disk_is_replaced_by_an_empty_one_as_the_manual_says():
    with cluster(6) as c:
        files = write(c, 4)
        disk, old = f"{c.dir}/blocks-3/disk0", disk_of(c, "blocks-3")
        c.kill("blocks-3")
        os.rename(disk, disk + ".old")
        os.mkdir(disk)
        run(c.binary("skua-blocks"), "format", "--config", f"{c.dir}/skua.conf", "--capacity", "1G", disk)
        c.start("blocks-3")
        replaced = lambda s: s and {d["id"] for d in s["disks"]} == set(range(1, 8)) - {old}
        wait_for(lambda: replaced(whole(c)), 60, "full redundancy on the new disk")
        c.skua("admin", "scrub", "--now", "blocks-3")
        for name in ("blocks-0", "blocks-1"):
            c.kill(name)
        assert_readable(c, files)


@promise
def a_drain_that_would_stop_all_writing_is_refused():
    with cluster(6) as c:
        assert b"warning: the scheme 4+2 needs 6" in c.skua("admin", "drain", "blocks-0").stdout
        assert b"add a disk first" in c.skua("admin", "drain", "blocks-1", check=False).stderr
        c.skua("put", "/f", input=bytes(range(256)) * 4000)


@promise
def a_disk_is_drained_and_removed():
    with cluster() as c:
        files = write(c)
        disk = disk_of(c, "blocks-3")
        refused = c.skua("admin", "remove", disk, check=False)
        assert refused.returncode == 1 and b"drain" in refused.stderr, refused
        c.skua("admin", "drain", disk)
        wait_for(lambda: f"disk {disk} of blocks-3 is drained" in c.status_text(), 40, "an empty disk")
        wait_for(lambda: whole(c), 20, "a healthy cluster with the drained disk")
        c.skua("admin", "remove", disk)
        c.kill("blocks-3")
        wait_for(lambda: whole(c), 60, "a healthy cluster without it")
        wait_for(lambda: b"blocks-3" not in c.skua("admin", "servers").stdout, 20, "a list without the retired server")
        for name in ("blocks-0", "blocks-1"):
            c.kill(name)
        assert_readable(c, files)


@promise
def blocks_that_an_old_copy_of_a_disk_lacks_are_written_again():
    with cluster(6) as c:       # so that every disk has a block of each new file
        files = write(c, 4)
        wait_for(lambda: whole(c), 60, "all blocks of the old files")
        c.kill("blocks-2")
        disk = f"{c.dir}/blocks-2/disk0"
        shutil.copytree(disk, disk + ".copy")
        c.start("blocks-2")
        wait_for(lambda: whole(c), 60, "all disks")
        newer = {f"/new{i}": os.urandom(3_000_000) for i in range(4)}
        for path, data in newer.items():
            c.skua("put", path, input=data)
        wait_for(lambda: whole(c), 60, "all blocks of the new files")
        c.kill("blocks-2")
        shutil.rmtree(disk)
        os.rename(disk + ".copy", disk)
        c.start("blocks-2")
        wait_for(lambda: "missing blocks" in c.log("blocks-2"), 30, "the disk to compare itself with the shards")
        repaired = lambda: set(re.findall(r'repair content=(\d+) .*why="it is bad on disk', c.log("shard-0")))
        wait_for(lambda: len(repaired()) >= len(newer), 60, "the repair of each new file")
        wait_for(lambda: whole(c), 60, "full redundancy")
        for name in ("blocks-0", "blocks-1"):
            c.kill(name)
        assert_readable(c, files | newer)


@promise
def an_administrator_has_a_disk_read_at_once():
    with cluster() as c:
        files = write(c, 4)
        everywhere = [f"blocks-{i}" for i in range(8)]
        for name in everywhere:
            said = c.skua("admin", "scrub", "--now", name).stdout
            assert b"all blocks are there, and whole" in said, said
        damage(c, files["/f2"])
        results = [c.skua("admin", "scrub", "--now", name, check=False) for name in everywhere]
        assert sorted(r.returncode for r in results) == [0] * 7 + [1], results
        assert any(b"1 damaged, 0 missing" in r.stdout for r in results), results
        wait_for(lambda: 'why="it is bad on disk' in c.log("shard-0"), 20, "a repair")
        wait_for(lambda: whole(c), 60, "full redundancy")
        assert c.skua("admin", "scrub", "3", check=False).returncode == 2


main()
