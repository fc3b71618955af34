#!/usr/bin/env python3
"""`skua mirror` between two clusters."""
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, wait_for
from keyed import refusal, with_key, write
from snapshotting import Programs, check_programs, described, mirror_once, mirror_words, running_mirror, snapshots

RIGHTS = ("--volume", "/lab", "--rights", "policy,purge")      # Named keys use TLS.


def site(c):
    """Returns the cluster as the mirror's key sees it."""
    c.skua("volume", "create", "/lab")
    return with_key(c, "mirror", *RIGHTS)


def top_of(keyed):
    return keyed.env["SKUA_CONFIG"] + ":/"


@promise
def a_promoted_copy_equals_the_last_complete_snapshot_after_its_source_is_lost_under_load():
    with Cluster(disks=3, shards=2) as far:
        target = site(far)
        with Cluster(disks=3, shards=3) as near:
            source = site(near)
            lab, copy = near.mount("-o", "soft,timeout=2") + "/lab", far.mount() + "/lab"
            with Programs(lab) as programs:
                wait_for(programs.progress, 60, "the first writes")
                for _ in range(2):          # Each is killed in the round after its second.
                    with running_mirror(source, "/", top_of(target), "--every", "1s") as mirror:
                        assert mirror.stdout.readline() and mirror.stdout.readline()
                        wait_for(lambda: len(snapshots(near, "/lab")) > 1, 30, "a further round")
                name = mirror_once(source, "/", top_of(target))["snapshot"]
                complete = described(f"{lab}/.snapshots/{name}")
                write(f"{lab}/large", os.urandom(32 << 20))
                wait_for(lambda before=programs.progress(): programs.progress() > before, 60, "more writes")
                with running_mirror(source, "/", top_of(target), "--bandwidth", "300K"):
                    wait_for(lambda: not far.skua("snapshot", "diff", "/lab", name, "--count").stdout.startswith(b"0 names and 0"),
                             60, "an unfinished round")
                    for server in ("shard-0", "cdc-0", "registry-0"):
                        near.kill(server)
        assert b"later changes were undone" in far.skua("mirror", "promote", "/lab").stdout
        assert described(far.another_mount() + "/lab") == complete
        check_programs(copy)
        assert far.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def a_second_mirror_and_a_damaged_state_are_told_apart_whatever_the_folder_is_called():
    with Cluster(disks=3, shards=1) as c:
        c.wait_for_level()
        for volume in ("/a", "/b"):
            c.skua("volume", "create", volume)
        for state in (f"{c.scratch}/{'x' * 200}", f"{c.scratch}/blocks"):
            words = ("mirror", "/a", "--to", "skua:/b", "--overwrite", "--json", "--state", state)
            with subprocess.Popen([c.binary(), *words, "--every", "1h"], env=c.env, stdout=subprocess.PIPE) as first:
                try:
                    assert first.stdout.readline()
                    assert "another mirror" in refusal(c, *words)
                finally:
                    first.kill()
            (pair,) = os.listdir(state)
            os.truncate(f"{state}/{pair}/CURRENT", 3)
            assert "name another folder with --state" in refusal(c, *words)


@promise
def after_a_promotion_the_mirror_stops_and_the_way_back_copies_only_what_differs():
    with Cluster(disks=3, shards=2) as near, Cluster(disks=3, shards=2) as far:
        source, target = site(near), site(far)
        source.skua("put", "/same", input=os.urandom(3 << 20))
        squashed = with_key(far, "squashed", *RIGHTS, "--squash", "1234:1234")
        assert "is squashed" in refusal(source, *mirror_words(source, "/", top_of(squashed), "--overwrite"))
        shutil.rmtree(f"{near.scratch}/state", ignore_errors=True)
        assert mirror_once(source, "/", top_of(target))["bytes"] == 3 << 20
        far.skua("mirror", "promote", "/lab")
        source.skua("put", "/late", input=b"never copied")
        target.skua("put", "/new", input=b"written far away")
        assert "was promoted" in refusal(source, *mirror_words(source, "/", top_of(target)))
        assert "--overwrite" in refusal(target, *mirror_words(target, "/", top_of(source)))
        back = mirror_once(target, "/", top_of(source), "--overwrite", "--verify")
        assert back["bytes"] == len(b"written far away") and back["mended"] == 0, back
        assert source.skua("ls", "/").stdout.split() == [b"new", b"same"]
        assert source.skua("cat", f"/.snapshots/{back['overwritten']}/late").stdout == b"never copied"

        target.skua("put", "/slow", input=os.urandom(1 << 20))
        target.skua("mkdir", "/begun")
        with running_mirror(target, "/", top_of(source), "--bandwidth", "1K"):
            wait_for(lambda: b"begun" in source.skua("ls", "/").stdout, 30, "the round")
        target.skua("put", "/last", input=b"after the interruption")
        mirror_once(target, "/", top_of(source))
        assert source.skua("cat", "/last").stdout == b"after the interruption"


main()
