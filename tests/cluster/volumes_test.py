#!/usr/bin/env python3
"""Volumes and the keys that are confined to them, with real servers and mounts."""
import errno
import fcntl
import json
import os
import stat
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import Cluster, Skip, main, promise, run, wait_for
from keyed import audit_lines, errno_of, read, refusal, with_key, write

LARGE = os.urandom(3_000_000)


def volumes(c):
    return {volume["path"]: volume for volume in json.loads(c.skua("volume", "list", "--json").stdout)}


def is_clean(c):
    return c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def a_confined_key_sees_its_volume_as_the_root_and_nothing_else():
    with Cluster(disks=6) as c:
        c.skua("put", "/secret", input=LARGE)
        for name in ("lab", "office"):
            c.skua("volume", "create", f"/{name}")
        lab, office = with_key(c, "lab-1", "--volume", "/lab"), with_key(c, "office-1", "--volume", "/office")
        office.skua("put", "/salaries", input=LARGE)
        lab.skua("mkdir", "-p", "/a/b")
        lab.skua("put", "/a/b/data", input=LARGE)
        assert lab.skua("ls", "/").stdout.split() == [b"a"]
        assert c.skua("cat", "/lab/a/b/data").stdout == LARGE
        assert office.skua("cat", "/salaries").stdout == LARGE
        c.skua("ln", "-s", "/secret", "/lab/absolute")
        c.skua("ln", "-s", "../office/salaries", "/lab/relative")
        for path in ("/secret", "/../secret", "/a/../../office/salaries", "/absolute", "/relative"):
            refusal(lab, "cat", path)
        for command in (("admin", "fsck"), ("volume", "list"), ("volume", "create", "/mine"), ("admin", "key", "list")):
            assert "key" in refusal(lab, *command)
        refusals = len(audit_lines(c))
        assert "office" not in lab.status_text()
        lab.skua("top", "--once")
        assert len(audit_lines(c)) == refusals
        assert is_clean(c)


@promise
def nothing_moves_or_is_linked_between_volumes_but_mv_copies():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab")
        point = c.mount()
        os.mkdir(f"{point}/lab/d")
        write(f"{point}/lab/f", LARGE)
        write(f"{point}/g")
        for call, source, target in ((os.rename, "lab/f", "f"), (os.rename, "lab/d", "d"), (os.rename, "g", "lab/g"),
                                     (os.link, "lab/f", "f"), (os.link, "g", "lab/d/g")):
            assert errno_of(call, f"{point}/{source}", f"{point}/{target}") == errno.EXDEV, (call, source)
        run("mv", f"{point}/lab/f", f"{point}/f")
        assert read(f"{point}/f") == LARGE
        assert is_clean(c)


@promise
def a_volume_has_its_usage_and_quota_and_is_removed_only_when_empty():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab", "--quota", "4M")
        assert "volume" in refusal(c, "volume", "create", "/lab/inner")
        lab = with_key(c, "lab-1", "--volume", "/lab", "--rights", "all")
        lab.skua("put", "/f", input=LARGE)
        listed = volumes(c)["/lab"]
        assert (listed["files"], listed["bytes"], listed["quota_bytes"]) == (1, len(LARGE), 4 << 20), listed
        assert "quota" in refusal(lab, "put", "/g", input=LARGE).lower()
        said = refusal(lab, "policy", "set", "/", "quota=1T")
        assert "'lab-1'" in said and "'quota'" in said, said
        assert "not empty" in refusal(c, "volume", "remove", "/lab")
        lab.skua("rm", "/f")
        assert volumes(c)["/lab"]["past_bytes"] == len(LARGE)
        c.skua("volume", "remove", "/lab")
        assert not volumes(c)
        c.skua("volume", "create", "/lab")
        assert "no such" in refusal(lab, "ls", "/"), "a new volume of the same name is another volume"
        assert is_clean(c)


@promise
def a_missing_right_is_named_with_the_key():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/data")
        writer, reader = with_key(c, "writer", "--volume", "/data"), with_key(c, "reader", "--volume", "/data", "--read-only")
        writer.skua("put", "/f", input=b"first")
        writer.skua("put", "/f", input=LARGE)
        for client, key, right, command in ((writer, "writer", "'purge'", ("purge", "/f")),
                                            (writer, "writer", "'policy'", ("policy", "set", "/", "retention=0")),
                                            (reader, "reader", "read-only", ("rm", "/f")),
                                            (reader, "reader", "read-only", ("mkdir", "/d"))):
            said = refusal(client, *command)
            assert f"'{key}'" in said and right in said, said
        point = reader.another_mount()
        assert read(f"{point}/f") == LARGE
        assert errno_of(write, f"{point}/g") == errno.EROFS


@promise
def a_path_on_the_mount_of_a_volume_means_the_file_in_that_volume():
    with Cluster(disks=1, shards=1) as c:
        for name in ("lab", "office"):
            c.skua("volume", "create", f"/{name}")
        lab, office = with_key(c, "lab-1", "--volume", "/lab"), with_key(c, "office-1", "--volume", "/office")
        point = lab.another_mount()
        for client in (c, office, lab):
            client.skua("put", "/f", input=b"old")
            client.skua("put", "/f", input=b"new")
        for client in (c, office):
            client.skua("undelete", "--number", 1, f"{point}/f")
            assert client.skua("cat", "/f").stdout == b"new"
            assert lab.skua("cat", "/f").stdout == (b"old" if client is c else b"new")
        assert "other limits" in refusal(c, "versions", "--config", office.env["SKUA_CONFIG"], f"{point}/f")
        assert "already mounted" in refusal(office, "mount", point)
        c.skua("rm", "/office/f")
        c.skua("volume", "remove", "/office")
        os.mkdir(f"{c.scratch}/gone")
        assert "'office-1' was removed" in refusal(office, "mount", f"{c.scratch}/gone")


@promise
def two_confined_mounts_share_files_locks_and_leases():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab")
        one = with_key(c, "one", "--volume", "/lab").another_mount("durable=fsync")
        other = with_key(c, "other", "--volume", "/lab").another_mount()
        os.makedirs(f"{one}/a/b")
        for n in range(20):
            with open(f"{one}/a/b/{n}", "wb") as f:
                f.write(LARGE[:n * 20_000])
        write(f"{one}/a/b/last")     # Its fsync waits for the files that were closed before.
        assert all(read(f"{other}/a/b/{n}") == LARGE[:n * 20_000] for n in range(20))
        write(f"{other}/edited", LARGE)
        with open(f"{one}/edited", "r+b") as mine, open(f"{other}/edited", "rb") as theirs:
            fcntl.flock(mine, fcntl.LOCK_EX)
            assert errno_of(fcntl.flock, theirs, fcntl.LOCK_SH | fcntl.LOCK_NB) == errno.EAGAIN
            os.pwrite(mine.fileno(), b"patch", 100_000)
            os.pwrite(mine.fileno(), bytes(300_000), 1_000_000)
            os.fsync(mine.fileno())
        edited = LARGE[:100_000] + b"patch" + LARGE[100_005:1_000_000] + bytes(300_000) + LARGE[1_300_000:]
        wait_for(lambda: read(f"{other}/edited") == edited, 10, "the edits")
        os.rename(f"{other}/a/b", f"{other}/b")
        os.link(f"{other}/edited", f"{other}/b/link")
        run("rm", "-r", f"{one}/b", f"{one}/a")
        assert os.listdir(one) == ["edited"]
        assert os.statvfs(one).f_blocks > 0
        assert is_clean(c)


@promise
def a_squashed_key_owns_all_that_it_makes_and_makes_no_set_id_files():
    if os.geteuid() != 0:
        raise Skip("only root can try to give files away")
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab", "--owner", "1234:5678")
        lab = with_key(c, "lab-1", "--volume", "/lab", "--squash", "1234:5678")
        point = lab.another_mount("durable=fsync")
        os.mkdir(f"{point}/d")
        write(f"{point}/d/f")
        os.symlink("f", f"{point}/d/link")
        lab.skua("put", "/put", input=LARGE)
        errno_of(os.chown, f"{point}/d/f", 0, 0)
        assert errno_of(os.chmod, f"{point}/d/f", 0o4755) == errno.EACCES
        assert errno_of(os.mknod, f"{point}/d/device", stat.S_IFCHR | 0o600, os.makedev(1, 3)) == errno.EACCES
        whole = c.mount()
        for name in ("d", "d/f", "d/link", "put"):
            seen = os.lstat(f"{whole}/lab/{name}")
            assert (seen.st_uid, seen.st_gid, seen.st_mode & stat.S_ISUID) == (1234, 5678, 0), name


main()
