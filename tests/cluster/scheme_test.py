#!/usr/bin/env python3
"""Space, warnings and refusals follow the scheme in force: on a cluster that has grown from three disks to six, in directories with a
scheme of their own, and on a mount that is older than the change."""
import contextlib, errno, functools, json, os, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main, promise, wait_for

MIB = 1 << 20
RAW = 6 * 1024 * MIB
cleanup = contextlib.ExitStack()


@functools.cache
def grown():
    c = cleanup.enter_context(Cluster(disks=3, shards=2, options=("--set", "capacity=1G")))
    m = c.mount()
    for _ in range(3):
        c.cluster("add-disk", "--capacity", "1G")
    c.wait_for_level()
    wait_for(lambda: df(c)["disks_up"] == 6 and size_of(m) == RAW // 3, 30, "six disks with three copies")
    for name, scheme in (("copies", "1+2"), ("bare", "1+0")):
        os.mkdir(f"{m}/{name}")
        c.skua("policy", "set", f"/{name}", f"scheme={scheme}")
    c.skua("policy", "set", "/", "scheme=128K:1+2,4+2")
    return c, m


def df(c, *path):
    return json.loads(c.skua("df", "--json", *path).stdout)


def size_of(path):
    st = os.statvfs(path)
    return st.f_blocks * st.f_frsize


def reserves(path, mib):
    with open(path, "wb") as f:
        try:
            os.posix_fallocate(f.fileno(), 0, mib * MIB)
            return True
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
            return False


@promise
def df_counts_with_the_scheme_of_the_directory():
    c, m = grown()
    c.skua("put", "/copies/file", input=b"x")
    for path, size in (("/", RAW // 6 * 4), ("/copies", RAW // 3), ("/copies/file", RAW // 3), ("/bare", RAW)):
        assert size_of(m + path) == size, path
        told = df(c, path)
        assert told["capacity_logical"] == size and 0.9 * size < told["free_logical"] < size, (path, told)
    assert df(c)["capacity_logical"] == RAW // 6 * 4 and b"files (scheme 4+2)" in c.skua("df").stdout
    assert c.status()["space"]["free_logical"] > RAW // 2
    missing = c.skua("df", "/nowhere", check=False)
    assert missing.returncode == 1 and b"/nowhere" in missing.stderr, missing.stderr


@promise
def df_shows_the_quota_of_the_directory_and_what_waits_to_be_freed():
    c, _ = grown()
    c.skua("mkdir", "/limited")
    c.skua("policy", "set", "/limited", "quota=10M")
    for _ in range(2):
        c.skua("put", "/limited/file", input=bytes(range(256)) * 4096)
    expected = {"bytes": 10 * MIB, "used_bytes": MIB, "free_bytes": 9 * MIB}
    wait_for(lambda: df(c, "/limited").get("quota") == expected, 30, "the quota in df")
    said = c.skua("df", "/limited").stdout.decode()
    assert "\nquota " in said and "`skua purge -r DIR` hurries those that are not purged yet" in said, said
    assert "quota" not in df(c)


@promise
def fallocate_reserves_what_the_file_will_take_on_the_disks():
    c, m = grown()
    assert not reserves(f"{m}/copies/large", 2800)
    for path, mib in (("/large", 2800), ("/copies/large", 1400), ("/bare/large", 4200)):    # each takes 4200 MiB of the disks
        assert reserves(m + path, mib), path
        wait_for(lambda: (df(c)["reserved"], df(c, "/bare")["reserved"]) == (2800 * MIB, 4200 * MIB), 30, f"the claim of {path}")
        assert not reserves(f"{m}/second", 1400) and not reserves(f"{m}/copies/second", 700), path
        os.unlink(m + path)
        wait_for(lambda: df(c)["reserved"] == 0, 30, "the end of the claim")


@promise
def the_span_of_the_root_follows_its_scheme_and_an_empty_scheme_is_the_first_one_again():
    c, _ = grown()
    resolved = lambda: json.loads(c.skua("policy", "get", "/", "--json").stdout)["resolved"]
    assert resolved()["span"] == 16 * MIB
    try:
        c.skua("policy", "set", "/", "scheme=")
        assert df(c)["scheme"] == {"data": 1, "parity": 2} and resolved()["span"] == 4 * MIB
        c.skua("policy", "set", "/", "scheme=2+1", "span=4M")
        assert resolved()["span"] == 4 * MIB
    finally:
        c.skua("policy", "set", "/", "scheme=128K:1+2,4+2", "span=16M")


@promise
def status_and_drain_know_that_4_plus_2_needs_five_disks():
    c, _ = grown()
    c.skua("admin", "set-read-only", "--disk", 1)
    refused = c.skua("admin", "drain", 2, check=False)
    assert refused.returncode == 1 and b"the scheme 4+2 needs 6 failure domains" in refused.stderr, refused.stderr
    c.skua("admin", "set-read-only", "--disk", 2)
    said = c.status_text()
    assert said.startswith("NOT HEALTHY") and "5 are needed in different failure domains, but only 4 of 6 take blocks" in said, said


with cleanup:
    main(together=True)
