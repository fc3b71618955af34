#!/usr/bin/env python3
"""Clusters stored by earlier releases, whose processes were killed, open completely (tests/stored, one folder a format)."""
import os, re, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import main, promise, wait_for
from keyed import client_of, keys_of, refusal
from s3_gateway import Gateway, body_of, client, keys_in, variables_in
from stored.manifest import manifest
from stored.opened import STORED, open_stored

RETAINED_UNTIL = time.mktime((2027, 12, 1, 0, 0, 0, 0, 0, 0))  # past versions and deleted files are kept until then


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read().splitlines()


def has_its_keys(c):
    assert {name: key["state"] for name, key in keys_of(c).items()} == {"kept": "active", "revoked": "revoked"}
    kept, revoked = client_of(c, f"{c.dir}/kept.conf"), client_of(c, f"{c.dir}/revoked.conf")
    assert kept.skua("cat", "/d/f").stdout == b"confined" * 20_000
    assert "is revoked" in refusal(revoked, "ls", "/")


def has_its_uploads(c):
    with Gateway(c) as gateway:
        s3 = client(gateway.url, variables_in(c.skua("admin", "key", "show", "stored-s3", "--s3").stdout))
        assert keys_in(s3, "objects") == ["a/b/whole", "marker/"]
        assert s3.head_object(Bucket="objects", Key="a/b/whole")["ETag"].endswith('-1"')
        [upload] = s3.list_multipart_uploads(Bucket="objects")["Uploads"]
        named = {"Bucket": "objects", "Key": "c/open", "UploadId": upload["UploadId"]}
        parts = [{"PartNumber": 7, "ETag": s3.list_parts(**named)["Parts"][1]["ETag"]}]
        s3.complete_multipart_upload(**named, MultipartUpload={"Parts": parts})
        assert body_of(s3, "c/open", "objects") == b"part 7" * 20_000


def has_its_snapshots(c):
    first = b"first\n" * 250_000
    second = (b"second\n" * 50_000)[:300_000] + first[300_000:]
    c.skua("snapshot", "delete", "/photographed", "second")
    for path, data in (("first/f", first), ("first/gone", b"small\n"), ("first/large", b"gone\n" * 60_000), ("third/f", b"patch\n" + second[6:])):
        assert c.skua("cat", f"/photographed/.snapshots/{path}").stdout == data, path
    assert b"1 TiB" in c.skua("snapshot", "schedule", "/photographed").stdout


def has_its_checked_parity(c):
    assert b"commit=5s" in c.skua("policy", "get", "/timed").stdout
    assert b"commit=close" in c.skua("policy", "get", "/").stdout, "only new clusters commit appends by themselves"
    for name in ("blocks-1", "blocks-2"):
        c.kill(name)
    assert c.skua("cat", "/timed/checked").stdout == b"checked" * 100_000


def opens_completely(name, more=lambda c: None):
    with open_stored(name) as c:
        there, stored = manifest(c.mount()), read(f"{STORED}/{name}/manifest.txt")
        assert there == stored, "\n".join(sorted(set(there) ^ set(stored)))
        c.unmount()
        wait_for(lambda: c.skua("admin", "upgrade", "--finish", check=False).returncode == 0, 60, "the new level")
        c.cluster("down")
        with open(f"{c.dir}/shard-0/FORMAT", encoding="utf-8") as f:
            assert "format = 12" in f.read()
        c.up()
        assert manifest(c.mount()) == stored, "of the newest format"
        if time.time() < RETAINED_UNTIL:
            c.env["TZ"] = "UTC"
            versions = c.skua("versions", "/versions").stdout.decode().splitlines()
            assert versions == read(f"{STORED}/{name}/versions.txt"), versions
            c.skua("undelete", "-r", "/deleted")
            assert c.skua("cat", "/deleted/file").stdout == b"can come back" * 3000
        policy = c.skua("policy", "get", "/tree/d5").stdout.decode()
        assert re.search(r"inline|scheme", policy), policy
        checked = c.skua("admin", "fsck").stdout.decode()
        assert "no problems" in checked, checked
        c.skua("put", "/new", input=b"written by this release")
        assert c.skua("cat", "/new").stdout == b"written by this release"
        more(c)


@promise
def a_cluster_of_format_2_opens_completely():
    opens_completely("format-2")


@promise
def a_cluster_of_format_3_opens_completely():
    opens_completely("format-3")


@promise
def a_cluster_of_format_4_opens_completely():
    opens_completely("format-4")


@promise
def a_cluster_of_format_5_opens_completely():
    opens_completely("format-5")


@promise
def a_cluster_of_format_6_opens_completely():
    opens_completely("format-6")


@promise
def a_cluster_of_format_7_opens_completely():
    opens_completely("format-7")


@promise
def a_cluster_of_format_8_opens_completely():
    opens_completely("format-8")


@promise
def a_cluster_of_format_9_opens_completely():
    opens_completely("format-9", has_its_keys)


@promise
def a_cluster_of_format_10_opens_completely():
    opens_completely("format-10", has_its_uploads)


@promise
def a_cluster_of_format_11_opens_completely():
    opens_completely("format-11", has_its_snapshots)


@promise
def a_cluster_of_format_12_opens_completely():
    opens_completely("format-12", has_its_checked_parity)


if __name__ == "__main__":
    main()
