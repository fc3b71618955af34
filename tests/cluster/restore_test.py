#!/usr/bin/env python3
"""A restore needs only the backup, the cluster's key and the disks, and finds blocks wherever they have moved."""
import glob, os, re, signal, subprocess, sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, wait_for
from lost_metadata import lose_all_metadata, metadata_servers
from stored.manifest import manifest
from stored.opened import STORED, unpack_stored


def unreadable(c, files):
    return [path for path, data in files.items() if c.skua("cat", path, check=False).stdout != data]


def misses_nothing(c):
    now = c.status()
    return now.get("space") and now["space"]["endangered_complete"] and now["space"]["endangered_spans"] == 0


def adopting_shards(c, server):
    return set(re.findall(r" adopted .* shard=(\d+)", c.log(server)))


def repaired(c):
    return sum(c.log(name[:-4]).count(" repair content=") for name in os.listdir(f"{c.dir}/logs") if name.startswith("shard"))


@promise
def files_come_back_after_all_their_blocks_have_moved_to_disks_that_the_backup_does_not_know():
    with Cluster(disks=6, shards=2, options=("--set", "capacity=1G", "--set", "dead_after=10m")) as c:
        c.wait_for_level()
        files = {"/copies": os.urandom(100_000), "/coded": os.urandom(500_000), "/d/long": os.urandom(17_000_000),
                 "/d/equal-blocks": b"x" * (32 << 20)}
        c.skua("mkdir", "/d")   # in the other shard
        for path, data in files.items():
            c.skua("put", path, input=data)
        backup = f"{c.scratch}/backup"
        c.skua("admin", "backup", backup)

        old, new = [f"blocks-{n}" for n in range(6)], [f"blocks-{n}" for n in range(6, 12)]
        for _ in new:
            c.cluster("add-disk", "--capacity", "1G")
        for name in old:
            c.skua("admin", "drain", name)
        wait_for(lambda: sum(disk.get("drained", False) for disk in c.status()["disks"]) == 6, 120, "six drained disks")
        lose_all_metadata(c)

        c.cluster("start", *metadata_servers(c))
        c.skua("admin", "restore", backup, timeout=180)
        wait_for(lambda: not any(disk["up"] for disk in c.status()["disks"]), 30, "silent disks")
        refused = c.skua("admin", "restore", "--confirm", check=False).stderr.decode()
        assert refused.startswith("skua: the restore is not confirmed, because 4 files"), refused
        before = repaired(c)
        c.cluster("start", *new)
        wait_for(lambda: all(len(adopting_shards(c, name)) == 2 for name in new), 90, "adoptions from all disks")
        c.skua("admin", "restore", "--confirm")
        assert not unreadable(c, files)
        for name in old:
            c.skua("admin", "confirm-dead", "--disk", name)
        wait_for(lambda: misses_nothing(c), 60, "all blocks")
        # Of 33 blocks. One whose bytes occur in several spans can find its places taken.
        assert repaired(c) - before <= 4, "blocks are adopted where they are, and not copied"
        assert c.skua("admin", "fsck", timeout=180).stdout == b"no problems found\n"
        for name in new[:2]:
            c.kill(name)
        assert not unreadable(c, files)


@promise
def a_backup_of_release_0a6e3af_is_restored_while_the_block_servers_run():
    with unpack_stored("backup-5") as c:
        c.cluster("start", *metadata_servers(c), *(f"blocks-{n}" for n in range(6)))
        c.skua("admin", "restore", f"{STORED}/backup-5/metadata.backup", timeout=180)
        # Without the new map, a block server would try again only after a minute.
        wait_for(lambda: all(disk["up"] and disk["used"] for disk in c.status()["disks"]), 45, "a report from every disk")
        with open(f"{STORED}/backup-5/manifest.txt", encoding="utf-8") as f:
            assert manifest(c.mount()) == f.read().splitlines()
        assert c.skua("admin", "fsck", timeout=180).stdout == b"no problems found\n"
        assert not any("fenced" in c.log(f"blocks-{n}") for n in range(6))


@promise
def status_shows_the_age_of_the_last_backup_and_interrupted_ones_leave_no_file():
    with Cluster(disks=1, shards=1) as c:
        c.wait_for_level()
        assert c.status()["backup"] == {"taken": None, "age_seconds": None}
        folder = f"{c.scratch}/backups"
        os.mkdir(folder)
        c.kill("cdc-0")     # so the command waits
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
            with subprocess.Popen([c.binary(), "admin", "backup", folder], env=c.env) as backup:
                wait_for(lambda: os.listdir(folder), 30, "a partial backup")
                c.status()  # the command has its file, and gets time to remember that
                backup.send_signal(number)
            assert len(os.listdir(folder)) == (number == signal.SIGKILL)
        with open(glob.glob(folder + "/*")[0], "w", encoding="ascii") as partial:
            partial.write("SKUABACKUP 1\n")
        c.start("cdc-0")
        wait_for(lambda: c.status()["healthy"], 30, "a healthy cluster")
        assert c.status()["backup"]["taken"] is None

        c.skua("admin", "backup", folder)
        assert [name.rsplit(".")[-1] for name in os.listdir(folder)] == ["backup"]
        assert 0 <= c.status()["backup"]["age_seconds"] < 120
        assert "last backup" in c.skua("status", "-v", check=False).stdout.decode()


if __name__ == "__main__":
    main()
