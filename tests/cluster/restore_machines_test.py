#!/usr/bin/env python3
"""Restores on machines that `skua setup` has prepared, whatever has become of their /etc/skua. As root."""
import json, os, sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import main, promise, slow, wait_for
from machines import Machines

STOP = "kill $(cat /tmp/pid); while pgrep skua-; do sleep 0.05; done"


def set_up(machine, options):
    machine.sh(f"skua setup --foreground --address {machine.address} {options} > /var/log/setup 2>&1 & echo $! > /tmp/pid")


def writable(machine):
    return json.loads(machine.sh("skua status --json", check=False).stdout or "{}").get("writable")


def disks_up(machine):
    return {disk["id"] for disk in json.loads(machine.sh("skua status --json", check=False).stdout)["disks"] if disk["up"]}


def write_and_back_up(machine):
    wait_for(lambda: writable(machine), 60, "a cluster")
    machine.sh("head -c 500000 /dev/urandom > /tmp/file && skua cp /tmp/file skua:/file && skua admin backup /tmp/backup")


def restore_and_read(machine):
    machine.sh("skua admin restore /tmp/backup", timeout=180)
    wait_for(lambda: machine.sh("skua cat /file | cmp - /tmp/file", check=False).returncode == 0, 45, "the file")


@promise
@slow
def a_container_is_restored_from_the_backup_the_key_and_its_disks_also_beside_a_new_disk():
    with Machines(1) as machines:
        machine = machines[0]
        os.rmdir(f"{machine.root}/run/systemd/system")
        set_up(machine, "--metadata 10.0.0.1 --shards 3 /data/disk1")
        write_and_back_up(machine)

        machine.sh(f"{STOP}; rm -r /var/lib/skua/*")
        set_up(machine, "/data/disk0")
        restore_and_read(machine)
        wait_for(lambda: len(disks_up(machine)) == 2, 45, "the old disk and the new one")

        machine.sh(f"{STOP}; rm -r /var/lib/skua/* /etc/skua/{{skua.conf,server.env,client.key}}")
        set_up(machine, "--metadata 10.0.0.1 /data/disk2 /data/disk1")
        wait_for(lambda: "skua admin restore" in machine.read("/var/log/setup"), 30, "the advice to restore")
        restore_and_read(machine)
        wait_for(lambda: len(disks_up(machine)) == 2, 45, "the old disk and the new one")


@promise
@slow
def a_cluster_whose_first_machine_was_replaced_is_restored():
    with Machines(3) as machines:
        first, *others = machines
        first.sh("skua setup --address 10.0.0.1 --metadata 10.0.0.1,10.0.0.2,10.0.0.3 --shards 2 /data/disk0")
        for other in others:
            first.sh(f"scp -p /etc/skua/{{skua.conf,cluster.key,client.key}} root@{other.address}:/etc/skua/")
            other.sh(f"skua setup --address {other.address} /data/disk0")
        write_and_back_up(others[0])
        for machine in machines:
            machine.sh("systemctl stop skua.target; rm -r /var/lib/skua/*/*")
        first.sh("rm /etc/skua/server.env; skua setup --address 10.0.0.1 /data/disk0")
        for other in others:
            other.sh("systemctl start skua.target")
        restore_and_read(others[0])


if __name__ == "__main__":
    main()
