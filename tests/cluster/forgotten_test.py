#!/usr/bin/env python3
"""A metadata server whose folder has lost something says so, and costs the cluster no acknowledged change."""
import glob
import os
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import healthy, leader, settled
from harness import Cluster, main, promise, slow, wait_for

NAMES = [f"f{i}" for i in range(3)]


def put_files(c):
    for name in NAMES:
        c.skua("put", "/" + name, input=name.encode())


def listed(c):
    return c.skua("ls", "/").stdout.decode().split()


def roles(c):
    """The leader of the only shard, and its two followers."""
    first = leader(c, "shard")
    return first, *(name for name in ("shard-0", "shard-1", "shard-2") if name != first)


def newest_segment(folder):
    """Its path, once the server has noted that the last of the files is durable."""
    def noted():
        with open(f"{folder}/log.newest", encoding="utf-8") as f:
            numbers = [int(word, 16) for word in f.read().split()]
        path = f"{folder}/log/segment-{numbers[1]:012d}"
        with open(path, "rb") as f:
            content = f.read()
        write = content.rfind(b"SKUALOG1", 0, content.rfind(NAMES[-1].encode() + b"\0"))
        return len(numbers) > 6 and numbers[6] >= int.from_bytes(content[write + 8:write + 16], "little") and path
    return wait_for(noted, 10, "a note of the last write")


@promise
def a_server_whose_last_segment_was_zeroed_does_not_outvote_the_copy_that_has_the_files():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        first, forgetful, behind = roles(c)
        c.kill(behind)
        put_files(c)
        segment = newest_segment(f"{c.dir}/{forgetful}")
        c.kill(first)
        c.kill(forgetful)
        size = os.path.getsize(segment)
        os.truncate(segment, 0)
        os.truncate(segment, size)
        c.cluster("start", forgetful, behind)
        assert "log damaged" in c.log(forgetful) and "set aside" in c.log(forgetful), c.log(forgetful)
        c.start(first)
        assert listed(c) == NAMES
        settled(c)


@promise
def a_server_without_rows_or_a_readable_log_copies_from_the_others():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        _, new, _ = roles(c)
        put_files(c)
        c.kill(new)
        shutil.rmtree(f"{c.dir}/{new}/rows")
        with open(f"{c.dir}/{new}/log/segment-000000000001", "r+b") as f:
            f.write(b"\xff" * 65536)
        c.start(new)
        assert "set aside" in c.log(new), c.log(new)
        settled(c)


@promise
def a_server_whose_rows_are_older_than_its_log_is_named():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        _, older, third = roles(c)
        folder, copy = f"{c.dir}/{older}", f"{c.scratch}/rows"
        c.kill(older)
        shutil.copytree(f"{folder}/rows", copy)
        c.start(older)
        c.kill(third)   # So `older` acknowledges every change.
        put_files(c)
        c.kill(older)
        written = glob.glob(f"{folder}/log/segment-*")
        c.start(older)
        wait_for(lambda: not any(map(os.path.exists, written)), 30, "the cut of the log")
        c.skua("put", "/later", input=b"x")
        c.start(third)
        c.kill(older)
        shutil.rmtree(f"{folder}/rows")
        os.rename(copy, f"{folder}/rows")
        c.start(older)
        assert [t["server"] for t in c.status()["troubles"] if "replace this one" in t["text"]] == [older], c.status_text()


@promise
def a_wrong_digit_in_format_or_absent_folders_cost_the_only_copy_nothing():
    with Cluster(disks=3, shards=1) as c:
        put_files(c)
        wait_for(lambda: glob.glob(f"{c.dir}/shard-0/rows/*.sst") and glob.glob(f"{c.dir}/shard-0/map"), 20, "rows and a map")
        c.kill("shard-0")
        path = f"{c.dir}/shard-0/FORMAT"

        def replace(text):
            with open(path, "w", encoding="utf-8") as f:
                f.write(text)
        with open(path, encoding="utf-8") as f:
            sound = f.read()
        at = sound.index("log = ") + 10
        wrong = sound[:at] + ("1" if sound[at] == "0" else "0") + sound[at + 1:]
        replace(wrong)
        refused = c.cluster("start", "shard-0", check=False)
        assert refused.returncode == 1 and b"FORMAT does not match its checksum" in refused.stderr, refused
        replace(wrong.partition("\n")[2])   # Earlier releases wrote no checksum.
        c.cluster("start", "shard-0", check=False)
        wait_for(lambda: "but the file FORMAT names log" in c.status_text(), 20, "the damage in the status")
        c.kill("shard-0")
        replace(sound)
        for name in ("log", "rows"):
            os.rename(f"{c.dir}/shard-0/{name}", f"{c.scratch}/{name}")
        c.cluster("start", "shard-0", check=False)
        wait_for(lambda: "is missing, the last one" in c.log("shard-0"), 20, "the loss in the server's log")
        c.cluster("kill", "shard-0", check=False)
        for name in ("log", "rows"):
            shutil.rmtree(f"{c.dir}/shard-0/{name}")
            os.rename(f"{c.scratch}/{name}", f"{c.dir}/shard-0/{name}")
        c.start("shard-0")
        assert listed(c) == NAMES
        healthy(c)


@promise
def a_follower_from_an_older_copy_catches_up_and_counts_again():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        first, older, third = roles(c)
        folder, copy = f"{c.dir}/{older}", f"{c.scratch}/copy"
        c.kill(older)
        shutil.copytree(folder, copy)
        c.start(older)
        c.kill(third)
        put_files(c)    # `older` has acknowledged these.
        c.start(third)
        wait_for(lambda: not any(lag != 0 for g in c.status()["groups"] for lag in g["lag"].values()), 30, "equal copies")
        c.kill(older)
        shutil.rmtree(folder)
        os.rename(copy, folder)
        c.start(older)
        c.kill(third)
        c.skua("put", "/later", input=b"x", timeout=20)
        assert listed(c) == [*NAMES, "later"]
        # A new leader would know nothing of what `older` had acknowledged.
        assert "has lost log entries" in c.log(first) or "leads no more" in c.log(first), c.log(first)


@promise
@slow
def the_status_names_a_server_whose_copy_stays_behind():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        first, left, third = roles(c)
        c.kill(first)
        c.kill(third)

        def named():
            return [t["server"] for t in c.status()["troubles"] if "hears no leader" in t["text"]]
        assert wait_for(named, 40, "a trouble of the server that is left") == [left]
        c.start(first)
        c.start(third)
        healthy(c)


if __name__ == "__main__":
    main()
