#!/usr/bin/env python3
"""A mount that is taken away, or whose driver is told to go, while servers are away."""
import os, signal, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from broken import BYTES, MIB, Broken
from harness import Cluster, limit, main, promise, slow, wait_for


@promise
@slow
def whoever_unmounts_is_told_what_was_not_committed_and_all_else_is():
    with Broken("-o", "async_close") as b:
        second = os.path.join(b.c.scratch, "second")
        os.mkdir(second)
        b.c.skua("mount", second)
        # One mount is taken away, with nothing open any more; the driver of the other is told to go, whoever uses it.
        for i in range(7):
            open(f"{b.m}/closed{i}", "wb").write(BYTES[:MIB])
        opened = []
        for i in range(30):
            opened.append(open(f"{second}/{'large' if i % 3 == 0 else 'small'}{i}", "wb", buffering=0))
            opened[-1].write(BYTES[:MIB if i % 3 == 0 else 100])
        os.kill(b.c.pid("mount-1"), signal.SIGTERM)
        told = b.c.skua("umount", b.m, check=False)
        assert told.returncode == 1 and b"7 files were not committed" in told.stderr and b"/closed" in told.stderr, told
        assert told.stderr.count(b"/closed") == 5 and b"and 2 more" in told.stderr, told.stderr
        told = b.c.cluster("down", check=False)
        assert told.returncode == 1 and b"10 files were not committed" in told.stderr and b"/large" in told.stderr, told
        assert b"/small" not in told.stderr, told.stderr
        b.c.up()
        for i in range(30):
            if i % 3:
                assert b.c.skua("cat", f"/small{i}").stdout == BYTES[:100], "what needs no disk was held up by what does"



@promise
def a_mount_with_nothing_to_commit_goes_at_once_though_a_shard_is_away():
    with Cluster(disks=3, shards=1) as c:
        m = c.mount()
        open(f"{m}/f", "wb").write(b"x" * 100)
        held = open(f"{m}/f", "rb")
        os.unlink(f"{m}/f")  # the shard keeps it until it is closed
        c.kill("shard-0")
        waiting = lambda: c.status()["mounts"][0]["waiting"]
        ls = subprocess.Popen(["ls", m], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(waiting, 20, "somebody waiting")
        ls.send_signal(signal.SIGINT)
        ls.wait(timeout=limit(10))
        wait_for(lambda: not waiting(), 10, "status saying that nobody waits any more")
        held.close()
        c.skua("umount", m, timeout=10)
        c.mounted = None


@promise
def a_mount_is_made_anew_when_the_driver_before_has_committed_and_a_killed_one_is_told():
    with Cluster(disks=3, shards=1) as c:
        m = c.mount("-o", "async_close")
        before, writer = c.pid("mount"), open(f"{m}/first", "wb", buffering=0)
        c.kill("shard-0")
        writer.write(b"1")
        writer.close()
        told = c.skua("umount", "--force", m, check=False)
        assert told.returncode == 1 and b"its driver still stores changes" in told.stderr, told
        again = subprocess.Popen([c.binary(), "mount", m], env=c.env, stderr=subprocess.PIPE)
        time_out = time.monotonic() + 2
        wait_for(lambda: again.poll() is not None or time.monotonic() > time_out, 5)
        assert again.poll() is None and c.pid("mount") == before, "it must wait for the driver that still commits"
        c.start("shard-0")
        said = again.communicate(timeout=limit(60))[1]
        assert again.returncode == 0 and said == b"" and c.pid("mount") != before, said
        assert open(f"{m}/first", "rb").read() == b"1"
        # Who was killed cannot say what is lost: neither can we, but we do not call it nothing.
        os.kill(c.pid("mount"), signal.SIGKILL)
        told = c.skua("mount", m)
        assert b"its driver was killed" in told.stderr, told.stderr
        os.kill(c.pid("mount"), signal.SIGKILL)
        told = c.skua("umount", m, check=False)
        assert told.returncode == 1 and b"its driver was killed" in told.stderr, told
        c.mounted = None


@promise
def a_file_whose_maker_was_killed_before_it_was_made_is_no_loss():
    with Cluster(disks=3, shards=1) as c:
        m = c.mount("-o", "negative_timeout=100,attr_timeout=100,entry_timeout=100")
        assert not os.path.exists(f"{m}/f")  # so that the kernel need not ask again
        c.kill("shard-0")
        touch = subprocess.Popen(["touch", f"{m}/f"], stderr=subprocess.DEVNULL)
        waiting = lambda: c.status()["mounts"][0]["waiting"]
        wait_for(waiting, 20, "somebody waiting")
        touch.kill()
        touch.wait(timeout=limit(10))
        c.start("shard-0")
        wait_for(lambda: "nobody waits for metadata servers any more" in c.log("mount"), 20, "its ids")
        told = c.skua("umount", m, check=False)
        assert told.returncode == 0 and "never committed" not in c.log("mount"), (told, c.log("mount"))
        assert c.skua("ls", "/").stdout == b""
        c.mounted = None


main()
