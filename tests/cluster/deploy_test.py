"""A cluster on several machines, by the commands that docs/operating/deploy.md has, as they stand there. As root; without, only what needs no
machines of its own."""
import hmac, json, os, re, shutil, subprocess, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, ROOT, main, promise, run, slow, wait_for
from machines import Machines


def commands(words, page="docs/operating/deploy.md"):
    """Those that stand below the sentence with these words."""
    with open(f"{ROOT}/{page}") as f:
        below = re.sub(r"\n(?=[^\n ])", " ", f.read()).split(words)
    assert len(below) == 2, f"{page} has {words!r} {len(below) - 1} times"
    lines = re.search(r"(?:\n    .*)+", below[1])[0].splitlines()
    return [line.strip() for line in lines if line.strip()]


def status(machine):
    return json.loads(machine.sh("sudo skua status --json", check=False).stdout or "{}")


def healthy(machine):
    return wait_for(lambda: (now := status(machine)).get("healthy") and now, 30, f"a healthy cluster, seen by {machine.name},")


def addresses(cluster):
    return {s["name"]: s["address"] for s in cluster["servers"] if s["role"] != "mount"}


def all_copies(cluster):
    return {len(group["members"]) for group in cluster["groups"]}


@promise
@slow
def the_manuals_commands_make_a_cluster_of_three_machines():
    with Machines(3) as all:
        first = all[0]
        make, = commands("make the cluster.")
        copy, = commands("copy three files to it.")
        join, = commands("on the other machine:")
        said = first.sh(make).stdout.decode()
        assert copy in said and join in said, f"`skua setup` names other commands than the manual:\n{said}"
        for other in all[1:]:
            first.sh(copy.replace("10.0.0.2", other.address))
            other.sh(join.replace("10.0.0.2", other.address))
        wait_for(lambda: (now := status(first)) and len(addresses(now)) >= 12, 30, "the registration of all servers")
        before = healthy(first)
        first.sh(*commands("The cluster begins to work when"))
        assert all_copies(before) == {3}, before["groups"]
        assert len(before["disks"]) == 6
        assert before["secure"]
        assert sorted(addresses(before).values()) == [f"10.0.0.{m}:471{port}" for m in (1, 2, 3) for port in (1, 2, 3, 4)], before
        for command in commands("Copy files without a mount:") + commands("Mount the cluster now"):
            first.sh(command)
        first.sh("head -c 20000000 /dev/urandom > /tmp/large && cp /tmp/large /mnt/skua/large && cmp /tmp/large /mnt/skua/large")

        for command in commands("Make a volume and a key for each group:", "docs/operating/security.md"):
            first.sh(command)
        first.sh("echo ours | skua put --config physics-1.conf /note && grep ours /mnt/skua/physics/note")
        assert first.sh("skua ls --config biology-1.conf /").stdout == b""

        all[2].sh("kill -9 -1", check=False)    # every process but this one
        first.sh("dd if=/mnt/skua/large iflag=nocache count=0 status=none; cmp /tmp/large /mnt/skua/large && cp /tmp/large /mnt/skua/second")
        all[1].sh("skua cp skua:/second /tmp/second && skua cat /first/BSD | cmp - /usr/share/common-licenses/BSD")

        all[2].sh("sudo systemctl start skua.target")
        assert addresses(healthy(all[2])) == addresses(before)

        again = first.sh(make).stdout.decode()
        assert "start:" not in again and again.count("as before:") == 4, again
        add, = commands("Add a disk.")
        added = first.sh(add).stdout.decode()
        assert added.count("start:") == 1, added
        wait_for(lambda: len(healthy(first)["disks"]) == 7, 20, "the new disk")
        first.sh("sudo systemctl stop skua-blocks && rm -r /data/disk2/* && sudo skua setup /data/disk2")     # it broke, and was replaced
        wait_for(lambda: sum(disk["up"] for disk in status(first)["disks"]) == 7, 20, "the disk in its place")
        first.sh("cmp /tmp/large /mnt/skua/second && sudo umount /mnt/skua")

        for machine in all:
            machine.sh("sudo systemctl stop skua-registry && rm -r /var/lib/skua/registry")
        said = all[1].sh("sudo skua admin rebuild-registry").stdout.decode()
        assert "/var/lib/skua/" in said and "on each other machine" in said, said
        for machine in (all[0], all[2]):
            machine.sh("sudo systemctl start skua-registry")
        rebuilt = wait_for(lambda: (now := status(first)).get("groups") and all_copies(now) == {3} and now, 30, "three copies of each group")
        assert addresses(rebuilt) == addresses(before)
        first.sh("skua cat /second | cmp - /tmp/large")


@promise
def a_container_runs_its_servers_in_the_foreground():
    with Machines(1) as all:
        machine = all[0]
        os.rmdir(f"{machine.root}/run/systemd/system")
        setup = "skua setup --address 10.0.0.1 --metadata 10.0.0.1 --clear --foreground /data/disk0"
        machine.sh(f"{setup} > /tmp/said 2>&1 & echo $! > /tmp/pid")
        alone = wait_for(lambda: (now := status(machine)).get("writable") and now, 30, "a cluster of one machine")
        assert alone["degraded"] and "only one copy" in alone["troubles"][0]["text"], alone
        assert not alone["secure"]
        machine.sh("echo kept | skua put /file; pkill -9 skua-shard")
        wait_for(lambda: machine.sh("skua cat /file", check=False).stdout == b"kept\n", 20, "the shard server, started again,")
        machine.sh("kill $(cat /tmp/pid); while pgrep skua-; do sleep 0.05; done", timeout=20)
        said = machine.read("/tmp/said")
        assert "one copy only" in said and "skua-shard has ended (signal 9)" in said, said


@promise
def servers_started_by_hand_keep_three_copies_as_soon_as_three_run():
    folder = tempfile.mkdtemp(prefix="skua-by-hand-")
    env = {"PATH": os.environ["PATH"], "HOME": folder}
    running = []

    def start(kind, number, *options):
        at = f"{folder}/{kind}-{number}.addr"
        running.append(subprocess.Popen([f"{BUILD}/skua-{kind}", "--config", f"{folder}/skua.conf", "--name", f"{kind}-{number}",
                                         "--dir", f"{folder}/{kind}-{number}", "--listen", "127.0.0.1:0", "--address-file", at,
                                         "--log", f"{folder}/{kind}-{number}.log", *options]))
        wait_for(lambda: os.path.exists(at), 10, at)
        return open(at).read().strip()

    def seen():
        return json.loads(run(f"{BUILD}/skua", "--config", f"{folder}/skua.conf", "status", "--json", check=False, env=env).stdout or "{}")

    try:
        secret, cluster = b"Z" * 32, "00000000000000aa"
        salted = hmac.digest(b"skua keys 1", secret, "sha256")     # docs/internals/architecture.md, "Keys and connections"
        client = hmac.digest(salted, f"client {cluster} 1 local".encode() + b"\x01", "sha256")
        for name, text in (("cluster.key", f"key = {secret.hex()}\n"), ("local.key", f"name = local\nversion = 1\nkey = {client.hex()}\n")):
            with open(f"{folder}/{name}", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as f:
                f.write(f"cluster = {cluster}\n{text}")
        config = f"cluster = {cluster}\ncluster_key = cluster.key\nkey = local.key\nregistry = "
        with open(f"{folder}/skua.conf", "w") as f:
            f.write(config + "127.0.0.1:1\n")
        address = start("registry", 0, "--format", "--shards", "2")
        with open(f"{folder}/skua.conf", "w") as f:
            f.write(config + address + "\n")
        for kind in ("cdc", "shard"):
            start(kind, 0)
        alone = wait_for(lambda: (now := seen()) and len(now.get("groups", [])) == 4 and now, 30, "a cluster of one machine")
        assert not alone["healthy"] and {g["wanted"] for g in alone["groups"]} == {3}, alone
        for number in (1, 2):
            for kind in ("registry", "cdc", "shard"):
                start(kind, number)
        wait_for(lambda: all_copies(seen()) == {3}, 30, "three copies")
    finally:
        for process in running:
            process.kill()
            process.wait()
        shutil.rmtree(folder)


main()
