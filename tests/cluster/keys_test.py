#!/usr/bin/env python3
"""Named keys with real servers: revocation, expiry, rotation, suspension, audit lines and metrics."""
import errno
import os
import re
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import Cluster, main, promise, wait_for, within
from keyed import audit_lines, client_of, errno_of, keys_of, read, refusal, rotate, with_key, write
from lost_metadata import lose_all_metadata, metadata_servers
from watching import text_with, watched

LARGE = os.urandom(3_000_000)


def mount_logs(c):
    logs = f"{c.scratch}/.local/state/skua/logs"
    return b"".join(read(f"{logs}/{name}") for name in os.listdir(logs)).decode()


@promise
def a_revoked_key_ends_at_once_also_in_a_running_mount_and_its_name_can_be_used_again():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab")
        laptop, desk = with_key(c, "laptop", "--volume", "/lab"), with_key(c, "desk", "--volume", "/lab")
        desk.skua("put", "/f", input=LARGE)
        stolen = client_of(c, shutil.copy(laptop.env["SKUA_CONFIG"], f"{c.scratch}/stolen.conf"))
        point = stolen.another_mount()
        with open(f"{point}/f", "rb", buffering=0) as opened:
            with within(2, "the revocation"):
                c.skua("admin", "key", "revoke", "laptop")
            assert errno_of(opened.read) == errno.EACCES
        assert errno_of(write, f"{point}/g") == errno.EACCES
        assert re.search("'laptop' .*is revoked", refusal(stolen, "ls", "/"))
        assert desk.skua("ls", "/").stdout.split() == [b"f"]
        assert keys_of(c)["laptop"]["state"] == "revoked"
        assert with_key(c, "laptop", "--volume", "/lab").skua("cat", "/f").stdout == LARGE
        refusal(stolen, "ls", "/")


@promise
def a_server_that_was_away_is_named_and_learns_of_the_revocation():
    with Cluster(disks=1, shards=1) as c:
        laptop = with_key(c, "laptop")
        laptop.skua("put", "/f", input=b"small")
        c.kill("shard-0")
        assert "have not confirmed it: shard-0" in refusal(c, "admin", "key", "revoke", "laptop")
        c.start("shard-0")
        c.skua("admin", "key", "revoke", "laptop")
        assert "revoked" in refusal(laptop, "cat", "/f")


@promise
def a_key_expires():
    with Cluster(disks=1, shards=1) as c:
        guest, staff = with_key(c, "guest", "--expires", "1s"), with_key(c, "staff", "--expires", "90d")
        wait_for(lambda: keys_of(c)["guest"]["state"] == "expired", 30, "the expiry")
        wait_for(lambda: b"expired" in guest.skua("ls", "/", check=False).stderr, 10, "the refusal")
        staff.skua("ls", "/")


@promise
def a_mount_goes_on_with_what_it_holds_when_its_expired_key_is_extended():
    with Cluster(disks=6, shards=1) as c:
        guest = with_key(c, "guest")
        with open(f"{guest.another_mount()}/f", "wb", buffering=0) as opened:
            opened.write(LARGE)
            assert b"sooner than before" in c.skua("admin", "key", "extend", "guest", "--expires", "1s").stderr
            wait_for(lambda: b"expired" in guest.skua("ls", "/", check=False).stderr, 30, "the expiry")
            assert "The key 'guest' has expired" in c.status_text()
            opened.write(LARGE)
            assert errno_of(os.fsync, opened.fileno()) == errno.EACCES
            assert b"expires at" in c.skua("admin", "key", "extend", "guest", "--expires", "30d").stdout
            wait_for(lambda: not errno_of(os.fsync, opened.fileno()), 30, "a commit")
        assert guest.skua("cat", "/f").stdout == 2 * LARGE
        c.skua("admin", "key", "revoke", "guest")
        assert "is revoked" in refusal(c, "admin", "key", "extend", "guest", "--expires", "never")


@promise
def status_metrics_and_the_mount_warn_of_a_key_until_it_is_renewed():
    with Cluster(disks=1, shards=1) as c:
        guest, staff = with_key(c, "guest", "--expires", "3d"), with_key(c, "staff", "--expires", "90d", "--rights", "all")
        warning = "The key 'guest' expires in 2 days"
        assert warning in c.skua("status").stdout.decode(), "the exit code stays 0"
        assert [key["name"] for key in c.status()["expiring_keys"]] == ["guest"]
        assert warning in guest.status_text() and "expires" not in staff.status_text()
        text_with(watched(c, "registry-0"), "/metrics/cluster", 'skua_cluster_key_expiry_seconds{key="guest"} 25')
        point = guest.another_mount()
        wait_for(lambda: warning in mount_logs(c), 10, "a line in the mount's log")
        with open(f"{point}/f", "wb", buffering=0) as opened:
            opened.write(b"kept")
            rotate(c, guest, "guest", "--expires", "30d")
        assert guest.skua("cat", "/f").stdout == b"kept" and c.status()["expiring_keys"] == []
        c.skua("admin", "key", "rotate", "staff")
        assert "'staff' was rotated, and the version here expires in 23 hours" in staff.status_text()


@promise
def a_mount_goes_on_with_the_new_version_of_its_key():
    with Cluster(disks=6) as c:
        c.skua("volume", "create", "/lab")
        lab = with_key(c, "lab-1", "--volume", "/lab")
        first = client_of(c, shutil.copy(lab.env["SKUA_CONFIG"], f"{c.scratch}/first.conf"))
        point = lab.another_mount()
        rotate(c, lab, "lab-1")
        assert "--force" in refusal(c, "admin", "key", "rotate", "lab-1")
        first.skua("put", "/f", input=b"the old version lasts a day")
        write(first.env["SKUA_CONFIG"] + ".cut", read(first.env["SKUA_CONFIG"]).partition(b"\nlimits")[0][:-9])
        os.chmod(first.env["SKUA_CONFIG"] + ".cut", 0o600)
        assert "64 hex digits" in refusal(client_of(c, first.env["SKUA_CONFIG"] + ".cut"), "ls", "/")
        with open(f"{point}/long", "wb", buffering=0) as f:
            f.write(LARGE)
            rotate(c, lab, "lab-1", "--keep", "0")
            f.write(LARGE)
        assert lab.skua("cat", "/long").stdout == 2 * LARGE
        assert "'lab-1'" in refusal(first, "ls", "/")


@promise
def a_mount_does_not_go_on_with_a_key_that_has_other_limits():
    with Cluster(disks=1, shards=1) as c:
        c.skua("volume", "create", "/lab")
        desk = with_key(c, "desk", "--rights", "all")
        point = desk.another_mount()
        c.skua("admin", "key", "revoke", "desk")
        os.remove(desk.env["SKUA_CONFIG"])
        with_key(c, "desk", "--volume", "/lab").skua("put", "/f", input=b"x")
        assert errno_of(write, f"{point}/g") == errno.EACCES


@promise
def a_cluster_stays_secure_when_an_older_backup_is_restored():
    with Cluster(disks=6, shards=1) as c:
        c.wait_for_level()
        c.skua("put", "/f", input=LARGE)
        c.skua("admin", "backup", f"{c.scratch}/backup")
        unnamed = read(f"{c.dir}/local.key")
        c.skua("admin", "secure")
        lose_all_metadata(c)
        c.cluster("start", *metadata_servers(c), *(f"blocks-{n}" for n in range(6)))
        c.skua("admin", "restore", f"{c.scratch}/backup", timeout=180)
        wait_for(lambda: c.skua("cat", "/f", check=False).stdout == LARGE, 45, "the file")
        write(f"{c.dir}/local.key", unnamed)
        assert "named key" in refusal(c, "ls", "/")


@promise
def a_restored_registry_suspends_keys_because_it_may_have_lost_a_revocation():
    with Cluster(disks=6, shards=2) as c:
        c.skua("volume", "create", "/lab")
        laptop, desk = with_key(c, "laptop", "--volume", "/lab"), with_key(c, "desk", "--volume", "/lab")
        desk.skua("put", "/f", input=LARGE)
        c.skua("admin", "backup", f"{c.scratch}/backup")
        c.skua("admin", "key", "revoke", "laptop")
        lose_all_metadata(c)
        c.cluster("start", *metadata_servers(c), *(f"blocks-{n}" for n in range(6)))
        assert b"skua admin key resume" in c.skua("admin", "restore", f"{c.scratch}/backup", timeout=180).stdout
        assert all("suspended" in refusal(client, "ls", "/") for client in (laptop, desk))
        c.skua("admin", "key", "resume", "desk")
        wait_for(lambda: desk.skua("cat", "/f", check=False).stdout == LARGE, 45, "the file")
        assert "suspended" in refusal(laptop, "ls", "/")


@promise
def a_rebuilt_registry_keeps_keys_and_revocations():
    with Cluster(disks=1, shards=1) as c:
        laptop, desk = with_key(c, "laptop"), with_key(c, "desk")
        c.skua("admin", "secure")
        c.skua("admin", "key", "revoke", "laptop")
        with_key(c, "the-last")
        maps = [f"{c.dir}/{name}/map" for name in ("shard-0", "cdc-0")]
        wait_for(lambda: all(os.path.exists(path) and b"the-last" in read(path) for path in maps), 10, "the stored keys")
        c.kill("registry-0")
        shutil.rmtree(f"{c.dir}/registry-0")
        assert b"skua admin key resume" in c.skua("admin", "rebuild-registry", timeout=60).stdout
        c.cluster("up")
        assert [keys_of(c)[name]["state"] for name in ("client", "desk", "laptop")] == ["active", "suspended", "revoked"]
        c.skua("admin", "key", "resume", "--all")
        desk.skua("ls", "/")
        assert "revoked" in refusal(laptop, "ls", "/")
        assert c.status()["secure"]


@promise
def administrative_acts_and_refusals_have_audit_lines():
    with Cluster(disks=1, shards=1) as c:
        c.skua("volume", "create", "/lab")
        boss, staff = with_key(c, "boss", "--volume", "/lab", "--rights", "all"), with_key(c, "staff", "--volume", "/lab")
        name = "/line\naudit key=forged"
        for text in (b"1", b"2"):
            boss.skua("put", name, input=text)
        refusal(staff, "purge", name)
        boss.skua("purge", name)
        boss.skua("policy", "set", "/", "retention=1d")
        c.skua("admin", "key", "revoke", "staff")
        c.skua("admin", "upgrade", "--hold")
        refusal(staff, "ls", "/")
        expected = (r'result="done" act=MakeVolume.*lab', r'result="done" act=AddKey.*boss', r'key=staff .*right.*act=PurgeNow',
                    r'key=boss address=127\.0\.0\.1:\d+ result="done" act=PurgeNow', r'key=boss .*act=SetPolicy',
                    r"act=RevokeKey.*staff", r"act=Upgrade", r"revoked.*act=Connect")
        for pattern in expected:
            wait_for(lambda wanted=pattern: any(re.search(wanted, line) for line in audit_lines(c)), 10, pattern)
        assert not re.search(r"^audit", c.log("shard-0"), re.MULTILINE)


@promise
def servers_count_requests_and_bytes_by_key():
    with Cluster(disks=1, shards=1) as c:
        c.wait_for_level()
        shard, blocks = watched(c, "shard-0"), watched(c, "blocks-0")
        wait_for(lambda: c.status()["writable"], 30, "the servers")
        busy = with_key(c, "busy")
        write(f"{c.scratch}/large", LARGE)
        busy.skua("cp", f"{c.scratch}/large", "skua:/large")
        busy.skua("cp", "skua:/large", f"{c.scratch}/back")
        assert read(f"{c.scratch}/back") == LARGE
        text_with(shard, "/metrics", 'skua_key_requests_total{key="busy"}')

        def counted(way):   # The server renews its metrics from time to time.
            text = text_with(blocks, "/metrics", 'skua_key_requests_total{key="busy"}')
            return float(re.search(rf'skua_key_{way}_bytes_total{{key="busy"}} (\S+)', text)[1])
        wait_for(lambda: min(counted("received"), counted("sent")) >= len(LARGE), 30, "the bytes of the key in the metrics")


main()
