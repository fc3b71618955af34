#!/usr/bin/env python3
"""Six machines, set up by the commands of docs/operating/deploy.md. Every ten seconds a disk is wiped, filled or corrupted, or a machine loses
power and comes back, under writers and editors. Afterwards every acknowledged byte can be read, and no span misses a block.

    SEED=n chaos_machines_long.py       another order; an hour, CHAOS_SECONDS=n for others. Of `make test-long`.

The clients are this process's own, on the machines' switch. As root.
"""
import os, random, re, shutil, sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from chaos import LIMIT, Chaos
from checked import Editor, Worker, under_load
from harness import ROOT, Cluster, can_mount, main, promise, run, wait_for
from machines import Machines

SECONDS = int(os.environ.get("CHAOS_SECONDS") or 3600)
SEED = int(os.environ.get("SEED") or 1)
MACHINES, WITH_METADATA = 6, 3
DISKS = ("disk0", "disk1")


class MachineChaos(Chaos):
    """A disk's name is MACHINE/FOLDER, and each machine is a failure domain."""
    KINDS = ("wipe", "fill", "corrupt", "power")
    NO_REPAIR = ("power",)

    def __init__(self, cluster, rng, machines):
        super().__init__(cluster, rng)
        self.machines = {machine.name: machine for machine in machines.all}
        self.full, self.without_power = [], []

    def at(self, name):
        """Its machine, and its folder there."""
        machine, folder = name.split("/")
        return self.machines[machine], f"/data/{folder}"

    def disk(self, name):
        machine, folder = self.at(name)
        return f"/proc/{machine.pid}/root{folder}"

    def victims(self):
        """At most one of them has metadata, of which there are three copies."""
        names = list(self.machines)
        pair = [self.rng.choice(names[:WITH_METADATA]), self.rng.choice(names[WITH_METADATA:])]
        return [f"{name}/{self.rng.choice(DISKS)}" for name in self.rng.sample(pair, 2)]

    def log(self, kind):
        return "".join(machine.read(f"/var/log/skua-{kind}.service.log") for machine in list(self.machines.values())[:WITH_METADATA])

    def wipe(self, name):
        machine, folder = self.at(name)
        self.lost.add(self.number(name))
        machine.sh(f"sudo systemctl stop skua-blocks && rm -r {folder}/* && sudo skua setup {folder}")
        wait_for(lambda: self.number(name) != 0, LIMIT, "a number for the new disk")

    def fill(self, name):
        machine, folder = self.at(name)
        machine.sh(f"cat /dev/zero > {folder}/filler", check=False)
        self.full.append(name)

    def power(self, name):
        """The network is silent at once, as the machine is."""
        machine, _ = self.at(name)
        run("ip", "link", "set", port_of(machine), "down")
        machine.sh("sudo systemctl kill --signal=KILL skua.target")
        self.without_power.append(machine)

    def heal(self):
        for name in self.full:
            machine, folder = self.at(name)
            machine.sh(f"rm {folder}/filler")
        for machine in self.without_power:
            run("ip", "link", "set", port_of(machine), "up")
            machine.sh("sudo systemctl start skua.target")
        self.full, self.without_power = [], []


def port_of(machine):
    """Of the switch."""
    return machine.name.replace("node", "to")


def set_up(machines):
    """As the manual says; but a disk is dead after five seconds."""
    with open(f"{ROOT}/docs/operating/deploy.md") as f:
        section = f.read().split("## Set up the machines")[1].split("\n## ")[0]
    _, make, copy, join, _ = re.findall(r"^    (sudo .+)$", section, re.M)
    first, *others = machines.all
    first.sh(f"{make} --machines {MACHINES}")
    for other in others:
        first.sh(copy.replace("10.0.0.2", other.address))
        other.sh(join.replace("10.0.0.2", other.address))
    for machine in machines.all[:WITH_METADATA]:
        machine.sh("sed -i 's/^REGISTRY_OPTIONS=.*/& --dead-after 5/' /etc/skua/server.env && sudo systemctl restart skua-registry")


@promise
def nothing_is_lost_while_disks_and_machines_fail_one_after_the_other():
    print(f"seed={SEED} seconds={SECONDS}", flush=True)
    with Machines(MACHINES) as machines:
        set_up(machines)
        run("ip", "addr", "add", "10.0.0.100/24", "dev", "switch")
        with Cluster(directory=f"{machines.scratch}/client", up=False) as c:
            shutil.copytree(f"{machines[0].root}/etc/skua", c.dir)
            chaos = MachineChaos(c, random.Random(SEED), machines)
            chaos.until_whole()
            assert len(c.status()["disks"]) == MACHINES * len(DISKS)
            c.skua("policy", "set", "/", "retention=1s")
            workers = [Worker(c, n) for n in range(4)]
            if can_mount():
                mount = c.mount()
                workers += [Editor(c, n, mount) for n in range(4, 6)]
            for w in workers:
                w.pause = 0.2       # the disks are small, and what is replaced stays for half an hour
            with under_load(c, SEED, workers=workers, limit=LIMIT):
                chaos.play(workers, SECONDS)
            chaos.check()


main()
