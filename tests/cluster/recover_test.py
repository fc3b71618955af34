#!/usr/bin/env python3
"""Groups that lost their majority for good go on with one copy, by a human's word."""
import glob, json, os, shutil, signal, sys
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, slow, wait_for

HOSTS = [f"{kind}-{i}" for kind in ("registry", "cdc", "shard") for i in range(3)]


def settled(c):
    def look():
        status = c.status()
        return status["healthy"] and all(len(g["members"]) == 3 and g["learners"] == 0 for g in status["groups"])
    return wait_for(look, 60, "all members in step")


def rows_flushed(c, name):
    """Rows are flushed once when a group is new. Entries from here on are in the server's log only, for a while."""
    wait_for(lambda: glob.glob(f"{c.dir}/{name}/rows/*.sst"), 20, "the first rows of " + name)


@promise
def groups_of_every_kind_go_on_with_one_copy_and_grow_again():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        c.skua("mkdir", "/d")
        for i in range(20):
            c.skua("put", f"/d/{i}", input=b"%d" % i)
        refused = c.skua("admin", "recover-group", "shard:0", "--keep", "shard-0", check=False)
        assert refused.returncode == 1 and (b"leads" in refused.stderr or b"are there" in refused.stderr), refused.stderr
        lost = [n for n in HOSTS if not n.endswith("-1")]
        for name in lost:
            c.kill(name)
            shutil.rmtree(os.path.join(c.dir, name))
        said = c.skua("admin", "recover-group", "registry", "--keep", "registry-1", timeout=60).stdout
        assert b"skua admin replace-server registry-0" in said, said
        for group in ("cdc", "shard:0", "shard:1"):
            c.skua("admin", "recover-group", group, "--keep", ("cdc" if group == "cdc" else "shard") + "-1", timeout=60)
        for i in range(20):
            assert c.skua("cat", f"/d/{i}").stdout == b"%d" % i
        c.skua("mkdir", "/e")
        for name in lost:
            c.skua("admin", "replace-server", name, timeout=60)
        settled(c)
        for name in HOSTS:
            if name.endswith("-1"):
                c.kill(name) # the new ones have it all
        c.skua("put", "/e/f", input=b"x", timeout=60)
        assert c.skua("cat", "/d/7").stdout == b"7" and c.skua("cat", "/e/f").stdout == b"x"
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def one_command_recovers_all_groups_and_one_that_cannot_be_recovered_does_not_keep_the_others_from_it():
    with Cluster(disks=3, shards=6, replicas=3) as c:
        settled(c)
        c.skua("mkdir", "/d")
        for i in range(10):
            c.skua("put", f"/d/{i}", input=b"%d" % i)
        recover = ("admin", "recover-group", "--all", "--keep", "registry-1,cdc-1,shard-1")
        fine = c.skua(*recover, "--yes")
        assert b"nothing to do" in fine.stdout, fine.stdout
        lost = [n for n in HOSTS if not n.endswith("-1")]
        for name in lost + ["cdc-1"]:
            c.kill(name)
        asked = c.skua(*recover, input=b"", check=False, timeout=60)
        assert asked.returncode == 1 and b"--yes" in asked.stderr and b"registry-1" in asked.stdout, asked
        half = c.skua(*recover, "--yes", check=False, timeout=180)
        assert half.returncode == 1 and b"cdc was not recovered" in half.stderr, half
        assert b"shard:0 to shard:5 (6 groups)" in half.stdout, half.stdout
        for i in range(10):
            assert c.skua("cat", f"/d/{i}").stdout == b"%d" % i
        c.start("cdc-1")
        said = c.skua(*recover, "--yes", timeout=180).stdout.decode()
        assert "cdc continues" in said and "skua admin replace-server cdc-0\n" in said, said
        c.skua("mkdir", "/e", timeout=60)
        for name in lost:
            c.skua("admin", "replace-server", name, timeout=60)
        settled(c)
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


@promise
def a_copy_that_was_left_behind_is_never_let_in_again():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        settled(c)
        c.skua("put", "/f", input=b"1")
        for name in ("shard-0", "shard-2"):
            c.kill(name)
        for _ in range(2): # again, as after an answer that was lost
            said = c.skua("admin", "recover-group", "shard:0", "--keep", "shard-1", timeout=60).stdout
            assert b"replace-server shard-0\n" in said and b"replace-server shard-2\n" in said, said
        c.skua("put", "/g", input=b"2")
        for _ in range(2):
            refused = c.cluster("start", "shard-0", check=False)
            assert refused.returncode == 1 and refused.stdout == b"" and b"`skua admin replace-server shard-0`" in refused.stderr, refused
        assert "must never be served again" in c.log("shard-0")
        assert "`skua admin replace-server shard-0`" in c.status_text() and "cluster start shard-0" not in c.status_text(), c.status_text()
        assert c.skua("cat", "/g").stdout == b"2"
        c.skua("admin", "replace-server", "shard-0", timeout=60)
        c.skua("admin", "replace-server", "shard-2", timeout=60)
        settled(c)
        c.kill("shard-1")
        assert c.skua("cat", "/f", timeout=30).stdout == b"1" and c.skua("cat", "/g", timeout=30).stdout == b"2"


@promise
def a_recovery_of_the_registry_that_was_interrupted_is_said_again_and_ends_as_if_it_had_not_been():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        settled(c)
        gone = ("registry-0", "registry-2")
        for name in gone:
            c.kill(name)
        # It goes on alone, and the command ends before the others are shut out: only that step reads this setting.
        env, c.env = c.env, {**c.env, "SKUA_RESERVATION": "invalid"}
        half = c.skua("admin", "recover-group", "registry", "--keep", "registry-1", check=False, timeout=60)
        c.env = env
        assert half.returncode == 1, half
        c.skua("put", "/f", input=b"1", timeout=60)
        # By now the registry itself knows of no other members.
        wait_for(lambda: [g["members"] for g in c.status()["groups"] if g["kind"] == "registry"] == [["registry-1"]], 20, "the new members")
        for _ in range(2):
            said = c.skua("admin", "recover-group", "registry", "--keep", "registry-1", timeout=60).stdout
            for name in gone:
                assert f"skua admin replace-server {name}".encode() in said, said
        for name in gone:
            c.cluster("start", name, check=False)
            wait_for(lambda: "must never be served again" in c.log(name), 20, "the old copy to end")
        for name in gone:
            c.skua("admin", "replace-server", name, timeout=60)
        settled(c)


@promise
@slow
def the_only_copy_with_a_damaged_log_goes_on_with_what_is_left_if_a_human_says_so():
    with Cluster(disks=3, shards=2) as c:
        rows_flushed(c, "shard-0")
        for i in range(40):
            c.skua("put", f"/f{i}", input=b"%d" % i)
        inode = lambda name: json.loads(c.skua("stat", "--json", name).stdout)["inode"]
        known = {inode(f"/f{i}") for i in range(40)}
        c.kill("shard-0")
        c.damage_log("shard-0", b"f30")
        c.start("shard-0")
        told = wait_for(lambda: "its log is damaged" in c.status_text() and c.status_text(), 20, "the trouble")
        assert "no leader" in told, told
        recover = ("admin", "recover-group", "shard:0", "--keep", "shard-0")
        refused = c.skua(*recover, check=False)
        assert refused.returncode == 1 and b"--damaged" in refused.stderr, refused.stderr
        said = c.skua(*recover, "--damaged", timeout=60).stdout
        assert b"may be missing" in said and b"fsck" in said, said
        names = c.skua("ls", "/", timeout=60).stdout.split()
        assert b"f29" in names and b"f30" not in names, names
        for i in range(30):
            assert c.skua("cat", f"/f{i}").stdout == b"%d" % i
        c.skua("put", "/new", input=b"new")
        assert inode("/new") not in known, "others may still know a lost file by that number"
        # Its log goes on for more than a segment.
        segments = lambda: {n for n in os.listdir(f"{c.dir}/shard-0/log") if n.startswith("segment-")}
        first, many = segments(), os.path.join(c.scratch, "many")
        os.mkdir(many)
        for i in range(17_000):
            with open(f"{many}/{i}", "wb") as f:
                f.write(b"%d " % i * 600)
        c.skua("cp", "-r", many, "skua:/many", timeout=300)
        assert max(segments()) > max(first), segments()
        c.kill("shard-0")
        c.start("shard-0")
        assert c.skua("cat", "/new", timeout=60).stdout == b"new"
        assert b"not damaged" in c.skua(*recover, "--damaged", check=False).stderr


@promise
def a_damaged_copy_that_was_set_aside_is_put_back_by_hand_where_the_others_are_lost():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        settled(c)
        rows_flushed(c, "shard-1")
        for i in range(40):
            c.skua("put", f"/f{i}", input=b"%d" % i)
        for name in ("shard-0", "shard-1", "shard-2"):
            c.kill(name)
        for name in ("shard-0", "shard-2"):
            shutil.rmtree(os.path.join(c.dir, name))
        folder = f"{c.dir}/shard-1"
        with open(f"{folder}/log/segment-000000000001", "r+b") as f:
            f.seek(f.read(1 << 24).find(b"f30"))
            f.write(b"F")
        c.start("shard-1")
        assert "set aside" in c.log("shard-1")
        c.kill("shard-1")
        for name in ("FORMAT", "log", "rows"):      # as docs/internals/failures.md says
            old = f"{folder}/{name}"
            shutil.rmtree(old) if os.path.isdir(old) else os.remove(old)
            os.rename(f"{folder}/suspect/{name}", old)
        open(f"{folder}/MEND", "w").close()
        c.start("shard-1")
        c.skua("admin", "recover-group", "shard:0", "--keep", "shard-1", timeout=60)
        names = c.skua("ls", "/", timeout=60).stdout.split()
        assert b"f29" in names and b"f30" not in names, names
        assert c.skua("cat", "/f7").stdout == b"7"


@promise
def members_that_only_slept_while_the_group_went_on_without_them_end_and_take_nothing_back():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        settled(c)
        c.skua("put", "/f", input=b"1")
        slept = [n for n in HOSTS if n.startswith("shard") and n != "shard-1"]
        for name in slept:
            os.kill(c.pid(name), signal.SIGSTOP)
        c.skua("admin", "recover-group", "shard:0", "--keep", "shard-1", timeout=60)
        c.skua("put", "/g", input=b"2", timeout=60)
        for name in slept:
            os.kill(c.pid(name), signal.SIGCONT)
        for name in slept:
            wait_for(lambda: "must never be served again" in c.log(name) or "another process uses the name" in c.log(name), 20,
                     name + " to end")
        assert c.skua("cat", "/g", timeout=60).stdout == b"2" and c.skua("cat", "/f", timeout=60).stdout == b"1"
        assert c.skua("admin", "fsck").stdout == b"no problems found\n"


if __name__ == "__main__":
    main()
