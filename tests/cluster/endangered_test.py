#!/usr/bin/env python3
"""Files that miss blocks are shown, and those who wait for a registry that moved go on."""
import json, os, pathlib, shutil, socket, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, can_mount, limit, main, promise, wait_for

MIB = os.urandom(1 << 20)


@promise
def files_that_miss_blocks_are_counted_and_listed():
    with Cluster(disks=6, shards=2) as c:
        c.skua("put", "/whole", input=MIB)
        assert c.skua("find", "--endangered").stdout == b""
        c.kill("blocks-5")
        c.skua("put", "/short", input=MIB)      # 4+2 on five disks
        space = c.status()["space"]             # as long as that disk is away, nobody can repair it
        assert (space["endangered_spans"], space["endangered_complete"], space["unreadable_files"]) == (1, True, 0), space
        assert "1 file or past version misses blocks" in c.status_text(), c.status_text()
        assert c.skua("find", "--endangered").stdout == b"/short\n"
        checked = c.skua("admin", "fsck").stdout
        assert b"1 file or past version misses blocks" in checked and b"no problems" in checked, checked
        # All that was on lost disks; of the short one more is lost than parity replaces.
        for disk in (1, 2):
            c.skua("admin", "confirm-dead", "--disk", disk, "--force")
        c.start("blocks-5")
        found = c.skua("find", "--endangered")
        assert found.stdout == b"/short\n/whole\n", found.stdout
        assert b"/short: cannot be read" in found.stderr and b"/whole" not in found.stderr, found.stderr
        found = {f["path"]: f["unreadable_spans"] for f in json.loads(c.skua("find", "--endangered", "--json").stdout)}
        assert found == {"/short": 1, "/whole": 0}, found
        assert c.status()["space"]["unreadable_files"] == 1 and not c.status()["healthy"]
        c.skua("rm", "/short")
        found = c.skua("find", "--endangered")
        assert found.stdout == b"/whole\n" and b"1 past version misses blocks" in found.stderr, found


@promise
def blocks_in_one_failure_domain_are_shown_until_they_have_moved_apart():
    with Cluster(disks=3, shards=1) as c:       # three copies
        c.skua("put", "/f", input=MIB)
        c.kill("blocks-1")
        command = pathlib.Path(c.dir, "run", "blocks-1.cmd")
        command.write_text(command.read_text().replace("--domain\nblocks-1\n", "--domain\nblocks-0\n"))
        c.start("blocks-1")
        wait_for(lambda: c.skua("find", "--endangered").stdout == b"/f\n", 30, "an endangered file")
        c.kill("shard-0")
        c.start("shard-0")
        wait_for(lambda: "no failure domain left" in c.status_text(), 30, "the new leader's count")
        assert "several in one failure domain" in c.status_text(), c.status_text()
        c.cluster("add-disk")
        wait_for(lambda: c.skua("find", "--endangered").stdout == b"", 30, "the repair")
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"
        for name in ("blocks-0", "blocks-1", "blocks-2"):
            c.kill(name)
        assert c.skua("cat", "/f").stdout == MIB


def moved(c, name):
    """The server comes back at another port: somebody has taken its own."""
    port = int(open(os.path.join(c.dir, "run", name + ".addr")).read().split(":")[-1])
    c.kill(name)
    taken = socket.socket()
    taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)

    def bound():
        try:
            taken.bind(("127.0.0.1", port))
        except OSError:     # connections of the killed server are still being taken down
            return False
        return True

    wait_for(bound, 20, f"the port of {name}")
    taken.listen(64)        # and never answers
    return taken


PORT_THIEF = """#!{python}
import os, socket, sys
port = int(sys.argv[sys.argv.index("--listen") + 1].split(":")[1])
if port:
    taken = socket.create_server(("127.0.0.1", port))
    taken.set_inheritable(True)
os.execv("{program}", sys.argv)
"""


@promise
def a_server_starts_at_another_port_if_its_own_is_taken_while_it_starts():
    with Cluster(disks=3, shards=1) as c:
        c.kill("blocks-1")
        programs = pathlib.Path(c.dir).parent / "programs"      # `skua` starts the servers that lie beside it
        programs.mkdir()
        shutil.copy(c.binary(), programs)
        thief = programs / "skua-blocks"
        thief.write_text(PORT_THIEF.format(python=sys.executable, program=pathlib.Path(c.binary()).resolve().with_name("skua-blocks")))
        thief.chmod(0o755)
        done = subprocess.run([programs / "skua", "cluster", "start", "--dir", c.dir, "blocks-1"], env=c.env, capture_output=True, timeout=limit(60))
        assert done.returncode == 0, done.stderr
        wait_for(lambda: all(d["up"] for d in c.status()["disks"]), 20, "the disk")


@promise
def commands_and_mounts_go_on_when_the_registry_comes_back_at_another_port():
    with Cluster(disks=3, shards=1) as c:
        c.skua("put", "/f", input=b"x")
        mount = c.mount() if can_mount() else None
        taken = [moved(c, "registry-0"), moved(c, "shard-0")]
        waiting = subprocess.Popen([c.binary(), "cat", "/f"], env=c.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        wait_for(lambda: b"waiting for the cluster" in waiting.stderr.readline(), 20, "a command that waits")
        for name in ("registry-0", "shard-0"):
            c.start(name)
        started = time.monotonic()
        assert waiting.communicate(timeout=limit(60))[0] == b"x"
        took = time.monotonic() - started
        print(f"the command went on after {took:.1f} s")
        assert took < limit(15)
        if mount:
            assert subprocess.run(["cat", f"{mount}/f"], stdout=subprocess.PIPE, timeout=limit(60)).stdout == b"x"
            took = time.monotonic() - started
            print(f"the mount went on after {took:.1f} s")
            assert took < limit(20)
        wait_for(lambda: all(d["up"] for d in c.status()["disks"]), 20, "block services that found the registry")
        for s in taken:
            s.close()


main()
