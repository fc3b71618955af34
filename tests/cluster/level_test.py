#!/usr/bin/env python3
"""The cluster's level with real processes: it rises by an administrator's word, every folder gets it, and later formats are refused."""
import json, os, re, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, slow, wait_for
from stored.opened import open_stored


def upgrade(c, *words, check=True):
    done = c.skua("admin", "upgrade", "--json", *words, check=check)
    return json.loads(done.stdout)


def formats(c):
    """{the folder: the format that its FORMAT file says}"""
    found = {}
    for folder, _, names in os.walk(c.dir):
        if "FORMAT" in names:
            text = open(os.path.join(folder, "FORMAT")).read()
            found[os.path.relpath(folder, c.dir)] = int(re.search(r"^(?:format|version) = (\d+)$", text, re.M)[1])
    return found


def files(folder):
    return {os.path.join(at, name): open(os.path.join(at, name), "rb").read() for at, _, names in os.walk(folder) for name in names}


@promise
@slow
def the_level_rises_by_word_when_every_server_is_there():
    with open_stored("format-2") as c:
        c.skua("put", "/before", input=b"before" * 100_000)
        now = upgrade(c)
        assert (now["level"], now["newest"], now["held"], now["waits"]) == (2, 12, False, []), now
        assert len(now["servers"]) == 15 and all(s["release"] and s["format"] == 2 for s in now["servers"]), now
        assert now["next"] == "skua admin upgrade --finish" and set(formats(c).values()) == {2}, now
        assert c.status()["level"] == 2 and "level" not in c.status_text(), "it rises by itself"

        assert upgrade(c, "--hold")["held"]
        wait_for(lambda: "an administrator has stopped it" in c.status_text(), 30, "that status says so")
        for name in ("registry-0", "registry-1", "registry-2"):
            c.kill(name)
        for name in ("registry-0", "registry-1", "registry-2"):
            c.start(name)
        assert upgrade(c)["held"], "all of the registry's members have restarted"

        c.kill("blocks-1")
        wait_for(lambda: upgrade(c)["waits"], 30, "that blocks-1 is away")
        refused = c.skua("admin", "upgrade", "--finish", check=False)
        assert refused.returncode == 1 and b"blocks-1    no response for" in refused.stdout and b"skua cluster start blocks-1" in refused.stdout, refused
        c.start("blocks-1")
        wait_for(lambda: not upgrade(c)["waits"], 30, "that blocks-1 is back")

        done = upgrade(c, "--finish")
        assert (done["level"], done["under_way"], done["held"]) == (12, False, False), done
        assert set(formats(c).values()) == {12}, formats(c)
        c.skua("put", "/after", input=b"after" * 100_000)
        c.cluster("down")
        c.up()
        assert c.skua("cat", "/before").stdout == b"before" * 100_000 and c.skua("cat", "/after").stdout == b"after" * 100_000
        wait_for(lambda: c.status()["healthy"], 30, "that it is healthy")
        assert c.status()["level"] == 12 and not upgrade(c)["under_way"]
        assert b"no problems found" in c.skua("admin", "fsck").stdout


@promise
def a_new_cluster_has_the_newest_level_at_once():
    with Cluster(disks=1, shards=2) as c:
        wait_for(lambda: set(formats(c).values()) == {12}, 60, "the newest format in every folder")
        wait_for(lambda: not upgrade(c)["under_way"], 30, "that every group has it")


@promise
def a_folder_of_a_later_release_is_refused_and_stays_as_it_is():
    with Cluster(disks=1, shards=1) as c:
        wait_for(lambda: set(formats(c).values()) == {12}, 60, "the newest format in every folder")
        c.cluster("down")
        for name, folder, key in (("shard-0", "shard-0", "format"), ("blocks-0", "blocks-0/disk0", "version")):
            path = os.path.join(c.dir, folder)
            text = open(f"{path}/FORMAT").read()
            with open(f"{path}/FORMAT", "w") as f:
                f.write(text.replace(f"{key} = 12", f"{key} = 13"))
            before = files(path)
            refused = c.cluster("start", name, check=False)
            assert refused.returncode == 1 and b"has format 13, but release" in refused.stderr and b"formats 2 to" in refused.stderr, refused
            assert files(path) == before
            with open(f"{path}/FORMAT", "w") as f:
                f.write(text)
        c.up()


if __name__ == "__main__":
    main()
