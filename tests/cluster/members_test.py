#!/usr/bin/env python3
"""Metadata groups of three: any minority of servers may die, lose its data, be replaced or come back, and nothing is lost."""
import os, random, re, signal, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from checked import CLIENTS, under_load
from groups import HOSTS, healthy, leader, settled
from harness import LONG, Cluster, hangs, main, promise, slow, wait_for

FAULTS = 500 if LONG else 8


def prepare_fourth(c):
    with open(f"{c.dir}/run/shard-0.cmd") as f:
        command = f.read().replace("shard-0", "shard-3")
    with open(f"{c.dir}/run/shard-3.cmd", "w") as f:
        f.write(command)


@promise
def without_a_majority_nothing_is_acknowledged_and_with_it_all_goes_on():
    with Cluster(disks=6, shards=1, replicas=3) as c:
        c.skua("put", "/f", input=b"1")
        gone = [n for n in HOSTS if n.startswith("shard")][:2]
        for name in gone:
            c.kill(name)
        assert hangs(3, c.binary(), "put", "/g", input=b"2", env=c.env), "acknowledged by one of three"
        for name in gone:
            c.start(name)
        healthy(c)
        c.skua("put", "/g", input=b"3")
        assert c.skua("cat", "/g").stdout == b"3" and c.skua("cat", "/f").stdout == b"1"


@promise
def all_are_killed_at_once_and_come_back_whole():
    with Cluster(disks=6, shards=4, replicas=3) as c:
        for i in range(20):
            c.skua("put", f"/f{i}", input=str(i).encode() * 1000)
        for name in HOSTS:
            c.kill(name)
        for name in HOSTS:
            c.start(name)
        healthy(c)
        for i in range(20):
            assert c.skua("cat", f"/f{i}").stdout == str(i).encode() * 1000


@promise
@slow
def servers_that_lost_everything_take_their_places_again_while_clients_work():
    with Cluster(disks=6, shards=4, replicas=3) as c:
        settled(c)
        with under_load(c):
            for name in ("shard-1", "cdc-0", "registry-2", "shard-2", "registry-0"):
                c.kill(name)
                assert name.encode() in c.skua("admin", "replace-server", name).stdout
                settled(c)
        # Those who were replaced carry the data: the others of each kind may go.
        for name in ("shard-0", "cdc-1", "registry-1"):
            c.kill(name)
        assert len(c.skua("ls", "/").stdout.split()) == CLIENTS


@promise
@slow
def another_server_takes_the_place_of_one_that_runs():
    with Cluster(disks=6, shards=4, replicas=3) as c:
        settled(c)
        prepare_fourth(c)
        assert c.skua("admin", "replace-server", "shard-0", "--with", "nobody", check=False).returncode == 1
        assert b"runs" in c.skua("admin", "replace-server", "shard-0", check=False).stderr
        assert b"start a new server" in c.skua("admin", "remove-server", "shard-0", check=False).stderr
        with under_load(c):
            c.start("shard-3")
            wait_for(lambda: any(s["name"] == "shard-3" and s["up"] for s in c.status()["servers"]), 20, "the new server")
            assert b"shard-3 has taken over" in c.skua("admin", "remove-server", "shard-0").stdout
            settled(c)
            for g in c.status()["groups"]:
                assert "shard-0" not in g["members"], g
            wait_for(lambda: "registered id=" in c.log("shard-0").partition("beginning anew")[2], 60, "the old one as an empty server")
            c.kill("shard-0")
            wait_for(lambda: all(s["name"] != "shard-0" for s in c.status()["servers"]), 60, "the old one gone from the map")
            c.kill("shard-1")       # two of the three that are left are a majority
            c.skua("mkdir", "/after")
            c.start("shard-1")
            # It comes back with what it had, and is a new server then, that may take another one's place.
            pid = c.start("shard-0") and c.pid("shard-0")
            address = open(f"{c.dir}/run/shard-0.addr").read()
            wait_for(lambda: any(s["name"] == "shard-0" for s in c.status()["servers"]), 20, "the old one as a new one")
            assert c.log("shard-0").count("beginning anew") == 2 and c.pid("shard-0") == pid and open(f"{c.dir}/run/shard-0.addr").read() == address
            c.skua("admin", "replace-server", "shard-1", "--with", "shard-0")
            settled(c)
            assert all(set(g["members"]) == {"shard-0", "shard-2", "shard-3"} for g in c.status()["groups"] if g["kind"] == "shard")


@promise
@slow
def groups_spread_to_a_new_server_and_leave_a_lost_one_by_themselves():
    with Cluster(disks=6, shards=4, replicas=3, options=("--set", "dead_after=5s")) as c:
        def copies():
            members = [m for g in c.status()["groups"] if g["kind"] == "shard" for m in g["members"]]
            return [members.count(f"shard-{i}") for i in range(4)]
        prepare_fourth(c)
        c.start("shard-3")
        with under_load(c):
            wait_for(lambda: copies() == [3, 3, 3, 3], 90, "as many groups on the new server")
            c.kill("shard-1")
            wait_for(lambda: copies() == [4, 0, 4, 4], 90, "three copies without the lost server")
            settled(c)
            assert any('why="shard-1 has been silent' in c.log(f"registry-{i}") for i in range(3))
            if not LONG:
                return
            c.start("shard-1")
            wait_for(lambda: copies() == [3, 3, 3, 3], 90, "groups on the server that has returned")
            c.skua("admin", "remove-server", "shard-0", timeout=90)     # it shares groups with every other server
            c.kill("shard-0")
            assert copies() == [0, 4, 4, 4]
            settled(c)


@promise
def the_registry_moves_to_another_server_and_the_old_one_makes_no_second_registry():
    with Cluster(disks=3, shards=1) as c:
        c.skua("put", "/f", input=b"x")
        with open(f"{c.dir}/run/registry-0.cmd") as f:
            command = f.read().replace("registry-0", "registry-1")
        with open(f"{c.dir}/run/registry-1.cmd", "w") as f:
            f.write(command)
        c.start("registry-1")
        wait_for(lambda: any(s["name"] == "registry-1" for s in c.status()["servers"]), 20, "the new server")
        old, new = (open(f"{c.dir}/run/registry-{i}.addr").read().strip() for i in range(2))
        # Nobody has told the old one of the new one.
        with open(f"{c.dir}/skua.conf") as f:
            conf = re.sub("registry = .*", "registry = " + old, f.read())
        with open(f"{c.dir}/skua.conf", "w") as f:
            f.write(conf)
        assert b"registry-1 has taken over" in c.skua("admin", "replace-server", "registry-0", "--with", "registry-1", timeout=60).stdout
        wait_for(lambda: "beginning anew" in c.log("registry-0"), 20, "the old one to begin anew")
        c.env["SKUA_REGISTRY"] = new
        wait_for(lambda: any(s["name"] == "registry-0" for s in c.status()["servers"]), 20, "the old one as a new one")
        assert c.skua("cat", "/f").stdout == b"x"
        c.env["SKUA_REGISTRY"] = old
        assert hangs(3, c.binary(), "status", env=c.env), "the old server answers as a registry"


@promise
def a_log_with_a_flipped_byte_is_set_aside_and_healed_from_the_others():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        with under_load(c):
            name = leader(c, "shard")
            c.skua("mkdir", *[f"/marked-{i}" for i in range(30)])
            c.kill(name)
            c.damage_log(name, b"marked-3")
            c.start(name)
            assert "set aside" in c.log(name)
            settled(c)
        assert c.skua("ls", "/").stdout.count(b"marked-") == 30


@promise
def a_log_whose_last_segment_is_gone_is_set_aside_too():
    with Cluster(disks=6, shards=2, replicas=3) as c:
        settled(c)
        c.skua("put", "/f", input=b"1" * 1000)
        name = leader(c, "shard")

        def flushed():  # a table counts once the manifest, which is written afterwards, names it
            files = {e.name: e.stat() for e in os.scandir(f"{c.dir}/{name}/rows") if e.name.endswith(".sst") or e.name.startswith("MANIFEST")}
            manifest = max(st.st_mtime_ns for n, st in files.items() if n.startswith("MANIFEST"))
            return any(n.endswith(".sst") and st.st_size and st.st_mtime_ns <= manifest for n, st in files.items())
        wait_for(flushed, 20, "rows that say who has copies")
        c.kill(name)
        log = f"{c.dir}/{name}/log"
        os.remove(f"{log}/{max(n for n in os.listdir(log) if open(f'{log}/{n}', 'rb').read(8) != bytes(8))}")
        c.start(name)
        wait_for(lambda: "set aside" in c.log(name), 20, "the store set aside")
        settled(c)
        for other in HOSTS:
            if other.startswith("shard") and other != name:
                c.kill(other)
                break
        assert c.skua("cat", "/f", timeout=30).stdout == b"1" * 1000


@promise
def leaders_spread_by_themselves_and_by_word():
    with Cluster(disks=6, shards=6, replicas=3) as c:
        settled(c)

        def spread():
            leads = [g["leader"] for g in c.status()["groups"] if g["kind"] == "shard"]
            return all(leads.count(f"shard-{i}") == 2 for i in range(3))
        wait_for(spread, 60, "two groups led by each")
        name = leader(c, "shard")
        other = next(m for g in c.status()["groups"] if g["kind"] == "shard" and g["id"] == 0 for m in g["members"] if m != name)
        # The registry may even out the leaders again before `status` has shown the change, so the log is the witness.
        wins = lambda: c.log(other).count("leads group=0 ")
        before = wins()
        c.skua("admin", "transfer-leader", "--group", "shard:0", "--to", other)
        wait_for(lambda: wins() > before, 10, "the other leader")
        c.kill("shard-0")
        wait_for(lambda: all(g["leader"] not in ("", "shard-0") for g in c.status()["groups"]), 20, "leaders elsewhere")
        c.start("shard-0")
        wait_for(spread, 60, "two groups led by each again")


@promise
@slow
def kill_9_and_stop_of_any_member_under_load_lose_nothing_acknowledged():
    seed = int(os.environ.get("SEED", "1"))
    print(f"seed={seed}")
    rng = random.Random(seed)
    with Cluster(disks=8, replicas=3) as c:
        with under_load(c, pause=0):
            for _ in range(FAULTS):
                name = rng.choice(HOSTS)
                if rng.random() < 0.3:
                    pid = c.pid(name)
                    os.kill(pid, signal.SIGSTOP)
                    time.sleep(rng.random() * 2)        # the fault's own length, drawn from the seed
                    os.kill(pid, signal.SIGCONT)
                else:
                    c.kill(name)
                    time.sleep(rng.random() * 2)
                    c.start(name)
                time.sleep(rng.random())


main()
