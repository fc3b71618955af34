#!/usr/bin/env python3
"""Snapshots with real servers and mounts."""
import errno
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from groups import leader, settled
from harness import Cluster, main, promise, run, wait_for
from keyed import errno_of, read, refusal, with_key, write
from lost_metadata import lose_all_metadata, metadata_servers
from snapshotting import Programs, check_programs, described, snapshots

OLD, NEW = os.urandom(3 << 20), os.urandom(3 << 20)


def overwrite(path, data):
    with open(path, "r+b") as f:
        f.write(data)
        os.fsync(f.fileno())


def requests(c):
    return {s["name"]: s["requests"]["admitted"] for s in c.status()["servers"] if s["name"].startswith("shard")}


@promise
def every_directory_shows_its_snapshots_which_cannot_be_changed():
    with Cluster(disks=6, shards=3) as c:
        c.skua("volume", "create", "/lab")
        lab, other = c.another_mount() + "/lab", c.another_mount() + "/lab"
        os.makedirs(f"{lab}/d/e")
        write(f"{lab}/d/f", OLD)
        os.symlink("f", f"{lab}/d/link")
        os.setxattr(f"{lab}/d/f", "user.a", b"then")
        then = described(lab)
        assert c.skua("snapshot", "create", "/lab", "monday").stdout == b"/lab/.snapshots/monday\n"
        overwrite(f"{lab}/d/f", NEW[:5000])
        os.setxattr(f"{lab}/d/f", "user.a", b"now")
        os.rename(f"{lab}/d/e", f"{lab}/e")

        assert described(f"{other}/.snapshots/monday") == then and ".snapshots" not in os.listdir(lab)
        assert os.listdir(f"{other}/d/.snapshots") == ["monday"]
        old = f"{lab}/d/.snapshots/monday"
        assert read(f"{old}/link") == OLD == c.skua("cat", "/lab/d/.snapshots/monday/f").stdout
        assert os.getxattr(f"{old}/f", "user.a") == b"then" and os.stat(f"{old}/f").st_ino != os.stat(f"{lab}/d/f").st_ino
        numbers = {os.stat(f"{old}/f").st_ino, os.stat(f"{other}/.snapshots/monday/d/f").st_ino,
                   *(one.inode() for one in os.scandir(f"{other}/d/.snapshots/monday") if one.name == "f"),
                   json.loads(c.skua("stat", "--json", "/lab/d/.snapshots/monday/f").stdout)["inode"]}
        assert len(numbers) == 1, numbers
        for change in ((write, f"{old}/f"), (write, f"{old}/new"), (os.unlink, f"{old}/f"), (os.mkdir, f"{old}/new"),
                       (os.chmod, f"{old}/f", 0), (os.truncate, f"{old}/f", 0), (os.rename, f"{old}/f", f"{lab}/g"),
                       (os.link, f"{old}/f", f"{lab}/g"), (os.rmdir, old), (os.setxattr, f"{old}/f", "user.a", b""),
                       (os.symlink, "x", f"{old}/new"), (os.rmdir, f"{old}/e")):
            assert errno_of(*change) == errno.EROFS, change
        alone = c.another_mount("snapshot=/lab/.snapshots/monday")
        assert described(alone) == then and os.statvfs(alone).f_flag & os.ST_RDONLY

        changes = json.loads(c.skua("snapshot", "diff", "/lab", "monday", "--json").stdout)
        assert [(one["change"], one["path"]) for one in changes] == [("modified", "/lab/d/f"), ("renamed", "/lab/e")], changes
        assert b"has snapshots" in c.skua("purge", "/lab/d/f").stderr
        c.skua("snapshot", "restore", "/lab", "monday")
        wait_for(lambda: described(other) == then, 20, "the restored tree")
        c.skua("snapshot", "delete", "/lab", "monday")
        c.skua("put", "/lab/d/f", input=b"another")
        c.skua("snapshot", "create", "/lab", "monday")
        wait_for(lambda: errno_of(read, f"{old}/f") == 0 and read(f"{old}/f") == b"another", 20, "the name's new snapshot")
        assert os.stat(f"{old}/f").st_ino not in numbers
        assert "is not a volume" in refusal(c, "snapshot", "create", "/lab/d")
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def nobody_enters_a_snapshot_past_a_directory_that_was_closed_at_its_time():
    with Cluster(disks=1, shards=2) as c:
        blind = c.blind_mount()
        c.skua("volume", "create", "/lab")
        whole, confined = c.another_mount(), with_key(c, "lab", "--volume", "/lab")
        run("sh", "-ec", """for d in open moved opened listed denied team; do mkdir -p $d/a/b; echo x > $d/a/b/f; done
            chmod -R a+rX .; chown 1001 *; chgrp 2000 team; chmod 700 moved opened listed; chmod 750 team
            setfacl -m u:1002:x listed; setfacl -m g:2000:- denied""", cwd=f"{whole}/lab")
        c.skua("snapshot", "create", "/lab", "then")
        run("sh", "-ec", "rm */a/b/f; mv moved/a published; setfacl -b listed denied; chmod 755 opened listed", cwd=f"{whole}/lab")
        users = {"root": (0, []), "owner": (1001, []), "guest": (1002, []), "member": (1003, [2000])}

        def readers(top, folder):
            return [name for name, (uid, groups) in users.items()
                    if subprocess.run(["cat", f"{folder}/b/.snapshots/then/f"], cwd=top, user=uid, group=uid, extra_groups=groups,
                                      capture_output=True).returncode == 0]
        expected = {"open/a": list(users), "published": ["root", "owner"], "opened/a": ["root", "owner"],
                    "listed/a": ["root", "owner", "guest"], "denied/a": ["root", "owner", "guest"], "team/a": ["root", "owner", "member"]}
        for top in (f"{whole}/lab", confined.another_mount()):
            os.listdir(f"{top}/published/b/.snapshots")
            assert (found := {folder: readers(top, folder) for folder in expected}) == expected, found
        expected["denied/a"].remove("guest")     # The driver cannot tell that the guest is no member.
        assert (found := {folder: readers(f"{blind}/lab", folder) for folder in expected}) == expected, found


@promise
def databases_and_repositories_are_intact_in_snapshots_taken_under_load_while_leaders_are_killed():
    with Cluster(disks=6, shards=3, replicas=3) as c:
        c.wait_for_level()
        top = c.mount()
        with Programs(top) as programs:
            for n, kind in enumerate(("", "shard", "", "cdc")):
                wait_for(lambda before=programs.progress(): programs.progress() > before, 60, "more writes")
                victim = kind and leader(c, kind)
                if victim:
                    c.kill(victim)
                c.skua("snapshot", "create", "/", n)
                if victim:
                    c.start(victim)
        programs.progress()
        for n in range(4):
            check_programs(f"{top}/.snapshots/{n}")
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def all_replicas_answer_reads_and_a_second_pass_asks_none():
    files = 300
    with Cluster(disks=3, shards=1, replicas=3) as c:
        os.mkdir(f"{c.scratch}/set")
        for n in range(files):
            with open(f"{c.scratch}/set/{n}", "wb") as f:
                f.write(OLD[n:n + 20_000])
        c.skua("cp", "-r", f"{c.scratch}/set", "skua:/set")
        c.skua("snapshot", "create", "/", "v1")
        settled(c)
        point = c.another_mount("snapshot=/set/.snapshots/v1")
        counts = [requests(c)]
        for _ in range(2):
            assert all(read(f"{point}/{n}") == OLD[n:n + 20_000] for n in range(files))
            counts.append(requests(c))
        first = [counts[1][name] - counts[0][name] for name in counts[0]]
        assert sum(first) >= files and max(first) <= 0.45 * sum(first), first
        assert sum(counts[2].values()) - sum(counts[1].values()) < files / 5, counts       # The servers ask each other, too.
        c.kill("shard-1")
        assert described(c.another_mount("snapshot=/set/.snapshots/v1")) == described(point)


@promise
def blocks_that_only_a_snapshot_has_survive_drains_and_dead_disks():
    with Cluster(disks=3, shards=2, options=["--set", "capacity=256M"]) as c:
        top = c.mount()
        for name in ("edited", "removed", "shared"):
            write(f"{top}/{name}", OLD)
        c.skua("snapshot", "create", "/", "a")
        overwrite(f"{top}/edited", NEW)
        overwrite(f"{top}/shared", NEW[:1 << 20])
        c.skua("rm", "--now", "/removed")
        cached = c.another_mount("direct_read_mib=1")
        assert read(f"{cached}/.snapshots/a/edited") == OLD
        for _ in range(3):
            c.cluster("add-disk", "--capacity", "256M")
        c.kill("blocks-0")
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", "blocks-0", check=False).returncode == 0, 30, "a dead disk")
        for disk in ("blocks-1", "blocks-2"):
            c.skua("admin", "drain", disk)
        for disk in ("blocks-1", "blocks-2"):
            wait_for(lambda disk=disk: c.skua("admin", "remove", disk, check=False).returncode == 0, 90, "the removal")
            c.cluster("kill", disk, check=False)
        for name in ("edited", "removed", "shared"):
            assert read(f"{cached}/.snapshots/a/{name}") == OLD == c.skua("cat", f"/.snapshots/a/{name}").stdout


@promise
def full_disks_cost_no_snapshot():
    with Cluster(disks=3, shards=2, options=["--set", "capacity=128M"]) as c:
        c.skua("put", "/kept", input=OLD * 5)
        c.skua("snapshot", "create", "/", "a")
        c.skua("rm", "/kept")
        for n in range(100):
            if (done := c.skua("put", f"/{n}", input=NEW * 5, check=False)).returncode != 0:
                break
        assert b"full" in done.stderr or b"space" in done.stderr, done
        c.skua("snapshot", "create", "/", "while-full")
        assert c.skua("cat", "/.snapshots/a/kept").stdout == OLD * 5
        c.skua("snapshot", "delete", "/", "a")
        assert snapshots(c, "/") == ["while-full"]


@promise
def a_schedule_keeps_its_newest_snapshots():
    with Cluster(disks=1, shards=2) as c:
        assert "PERIOD=COUNT" in refusal(c, "snapshot", "schedule", "/", "often=3")
        c.skua("snapshot", "schedule", "/", "1s=2")
        first = wait_for(lambda: snapshots(c, "/"), 20, "a snapshot")[0]
        wait_for(lambda: first not in snapshots(c, "/"), 20, "the deletion of the oldest one")
        assert len(snapshots(c, "/")) == 2


@promise
def a_backup_keeps_snapshots_for_as_long_as_its_file_and_a_restore_has_their_bytes():
    with Cluster(disks=6, shards=2) as c:
        c.wait_for_level()
        top, folder = c.mount(), f"{c.scratch}/backups"
        os.mkdir(folder)
        write(f"{top}/f", OLD)
        for name in ("old", "old", "kept"):
            c.skua("admin", "backup", "--snapshots", f"{folder}/{name}")
        assert len(snapshots(c, "/")) == 2
        os.unlink(f"{folder}/old")
        c.skua("admin", "backup", "--snapshots", f"{folder}/kept")
        [name] = snapshots(c, "/")
        overwrite(f"{top}/f", NEW)
        assert json.loads(c.skua("snapshot", "list", "/", "--json").stdout)["kept_bytes"] >= len(OLD)
        c.unmount()
        lose_all_metadata(c)
        c.cluster("start", *metadata_servers(c))
        run(c.binary(), "admin", "restore", f"{folder}/kept", env=c.env, timeout=180)
        c.up()
        assert c.skua("cat", "/f").stdout == OLD == c.skua("cat", f"/.snapshots/{name}/f").stdout
        assert c.skua("admin", "fsck", timeout=180).stdout == b"no problems found\n"
        os.unlink(f"{folder}/kept")
        restored = snapshots(c, "/")
        assert c.skua("admin", "backup", "--snapshots", f"{folder}/refused", check=False).returncode == 1     # The restore is not confirmed.
        assert snapshots(c, "/") == restored
        c.skua("snapshot", "create", "/", "after")


@promise
def backups_leave_room_for_other_snapshots_and_keep_those_of_a_folder_that_is_away():
    with Cluster(disks=3, shards=1) as c:
        c.wait_for_level()
        for name in ("first", "second"):
            os.mkdir(folder := f"{c.scratch}/backups")
            c.skua("admin", "backup", "--snapshots", f"{folder}/{name}")
            os.rename(folder, f"{folder}-{name}")
        assert len(snapshots(c, "/")) == 2
        for n in range(238):
            c.skua("snapshot", "create", "/", n)
        assert b"240 snapshots" in c.skua("admin", "backup", "--snapshots", f"{c.scratch}/late", check=False).stderr
        assert os.path.exists(f"{c.scratch}/late") and len(snapshots(c, "/")) == 240


main()
