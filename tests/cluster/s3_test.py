#!/usr/bin/env python3
"""The S3 gateway with real clients: boto3 and rclone, beside a mount."""
import base64
import concurrent.futures
import datetime
import hashlib
import os
import shutil
import signal
import sys
import threading
import urllib.request

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import settled
from harness import Cluster, Skip, limit, main, promise, run, wait_for
from keyed import read, write
from s3_gateway import Gateway, body_of, client, error_of, keys_in, s3_key, variables_in

LARGE = os.urandom(5_000_001)


def md5_tag(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


@promise
def an_object_is_a_file_on_the_mount_and_the_reverse():
    with Cluster(disks=6, up=False) as c:
        key = variables_in(c.up("--s3").stdout)
        s3, point = client(key["AWS_ENDPOINT_URL"], key), c.mount()
        s3.create_bucket(Bucket="data")
        for name, data in (("empty", b""), ("a/b/small", b"small"), ("a/b/large", LARGE), ("<&\"'> +%2F?ü\n", b"odd")):
            assert s3.put_object(Bucket="data", Key=name, Body=data)["ETag"] == md5_tag(data)
            assert body_of(s3, name) == read(f"{point}/data/{name}") == data
            assert name in keys_in(s3)
        os.makedirs(f"{point}/data/made")
        write(f"{point}/data/written", LARGE)
        os.symlink("a", f"{point}/data/link")
        assert body_of(s3, "written") == LARGE
        assert keys_in(s3, Delimiter="/")[1:] == ["a/", "empty", "made/", "written"]
        assert error_of(s3.get_object, Bucket="data", Key="link/b/small") == "NoSuchKey"
        assert error_of(s3.put_object, Bucket="data", Key="link/new") == error_of(s3.put_object, Bucket="data", Key="a") == "KeyConflict"

        tags = {s3.head_object(Bucket="data", Key="a/b/large")["ETag"]}
        for offset in (0, 1):
            with open(f"{point}/data/a/b/large", "r+b") as f:
                os.pwrite(f.fileno(), b"edit", offset)
            tags.add(s3.head_object(Bucket="data", Key="a/b/large")["ETag"])
        assert len(tags) == 3 and body_of(s3, "a/b/large") == b"eedit" + LARGE[5:]
        s3.put_object(Bucket="data", Key="rewritten", Body=LARGE)
        c.skua("policy", "set", "/data", "scheme=2+1")
        c.skua("policy", "apply", "--full-speed", "/data")
        assert c.skua("versions", "/data/rewritten").stdout != b""
        assert s3.head_object(Bucket="data", Key="rewritten")["ETag"] == md5_tag(LARGE)
        os.link(f"{point}/data/empty", f"{point}/data/twin")
        s3.copy_object(Bucket="data", Key="twin", CopySource="data/twin", MetadataDirective="REPLACE", Metadata={"only": "here"})
        assert [s3.head_object(Bucket="data", Key=name)["Metadata"] for name in ("empty", "twin")] == [{}, {"only": "here"}]
        os.setxattr(f"{point}/data/written", "user.large", bytes(4000))
        assert error_of(s3.put_object_tagging, Bucket="data", Key="written", Tagging={"TagSet": [{"Key": "k", "Value": "v" * 200}]}) == "MetadataTooLarge"
        os.chmod(f"{point}/data/a/b/small", 0o600)
        s3.put_object(Bucket="data", Key="a/b/small", Body=b"new")
        assert c.skua("ls", "-l", "/data/a/b/small").stdout.startswith(b"-rw-------")
        s3.delete_objects(Bucket="data", Delete={"Objects": [{"Key": "a/b/small"}, {"Key": "a/b/large"}]})
        assert "a" not in os.listdir(f"{point}/data")
        c.cluster("down")
        c.up()
        again = variables_in(c.up("--s3").stdout)
        assert again["AWS_SECRET_ACCESS_KEY"] == key["AWS_SECRET_ACCESS_KEY"]
        assert body_of(client(again["AWS_ENDPOINT_URL"], again), "written") == LARGE


@promise
def boto3_gets_the_answers_of_s3_over_https():
    with Cluster(disks=6, shards=2) as c:
        pem = f"{c.scratch}/gateway.pem"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=gateway",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{pem}.key", "-out", pem)
        with Gateway(c, "--certificate", pem, "--certificate-key", f"{pem}.key", "--loops", 2) as gateway:
            s3 = client(gateway.url, s3_key(c, "lab"), verify=pem)
            for check in (buckets, reads, descriptions, copies, deletions, what_is_missing):
                check(s3)


def buckets(s3):
    for name in ("data", "other"):
        s3.create_bucket(Bucket=name, ACL="private")
    assert error_of(s3.create_bucket, Bucket="data") is None
    assert error_of(s3.create_bucket, Bucket="data", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"}) == "BucketAlreadyOwnedByYou"
    assert [len(s3.list_buckets(BucketRegion=region)["Buckets"]) for region in ("us-east-1", "eu-west-1")] == [2, 0]
    assert error_of(s3.create_bucket, Bucket="No_Host") == "InvalidBucketName"
    assert error_of(s3.head_bucket, Bucket="none") == "404"
    assert error_of(s3.get_object, Bucket="none", Key="f") == "NoSuchBucket"
    pages = s3.get_paginator("list_buckets").paginate(PaginationConfig={"PageSize": 1})
    assert [[one["Name"] for one in page["Buckets"]] for page in pages] == [["data"], ["other"]]
    assert s3.get_bucket_location(Bucket="data")["LocationConstraint"] is None
    assert "Status" not in s3.get_bucket_versioning(Bucket="data")


def reads(s3):
    f = {"Bucket": "data", "Key": "f"}
    for algorithm in ("CRC32", "SHA1", "SHA256"):       # Over HTTPS, boto3 sends them in a trailer.
        sent = s3.put_object(**f, Body=LARGE, ChecksumAlgorithm=algorithm)[f"Checksum{algorithm}"]
        assert s3.head_object(**f, ChecksumMode="ENABLED")[f"Checksum{algorithm}"] == sent
        assert body_of(s3, "f") == LARGE
        got = s3.get_object_attributes(**f, ObjectAttributes=["ETag", "Checksum", "ObjectSize"])
        assert [got["ETag"], got["Checksum"][f"Checksum{algorithm}"], got["ObjectSize"]] == [md5_tag(LARGE).strip('"'), sent, len(LARGE)]
        assert s3.list_objects_v2(Bucket="data")["Contents"][0]["ChecksumAlgorithm"] == [algorithm]
    assert [error_of(s3.get_object, **f, PartNumber=n) for n in (0, 2)] == ["InvalidArgument", "InvalidPartNumber"]
    for wrong in ({"ContentMD5": base64.b64encode(bytes(16)).decode()}, {"ChecksumCRC64NVME": "AAAAAAAAAAA="}):
        assert error_of(s3.put_object, **f, Body=LARGE[1:], **wrong) == "BadDigest"
    assert error_of(s3.put_object, **f, IfNoneMatch="*") == "PreconditionFailed"
    assert error_of(s3.put_object, **f, IfMatch="0") == "PreconditionFailed"
    assert error_of(s3.put_object, Bucket="data", Key="none/f", IfMatch="0") == "NoSuchKey"
    assert body_of(s3, "f", Range="bytes=1000000-3999999", IfMatch=md5_tag(LARGE)) == LARGE[1_000_000:4_000_000]
    assert body_of(s3, "f", Range="bytes=-5") == LARGE[-5:]
    assert error_of(s3.get_object, **f, Range=f"bytes={len(LARGE)}-") == "InvalidRange"
    modified = s3.head_object(**f)["LastModified"]
    assert modified == s3.list_objects(Bucket="data")["Contents"][0]["LastModified"]
    assert error_of(s3.get_object, **f, IfNoneMatch=md5_tag(LARGE)) == error_of(s3.get_object, **f, IfModifiedSince=modified) == "304"
    assert error_of(s3.get_object, **f, IfUnmodifiedSince=modified - datetime.timedelta(seconds=1)) == "PreconditionFailed"


def descriptions(s3):
    f = {"Bucket": "data", "Key": "described"}
    s3.put_object(**f, Body=b"x", ContentType="text/plain", ContentEncoding="gzip", Metadata={"Who": "a  b"}, Tagging="b=2&a=%3C")
    got = s3.get_object(**f, ResponseCacheControl="no-cache")
    assert [got[name] for name in ("ContentType", "ContentEncoding", "CacheControl", "Metadata", "TagCount")] == [
        "text/plain", "gzip", "no-cache", {"who": "a  b"}, 2]
    assert s3.get_object_tagging(**f)["TagSet"] == [{"Key": "a", "Value": "<"}, {"Key": "b", "Value": "2"}]
    s3.put_object(Bucket="data", Key="tagged", ChecksumAlgorithm="SHA256", Tagging="&".join(f"{n:0128}={n:0256}" for n in range(10)))
    s3.put_object_tagging(**f, Tagging={"TagSet": [{"Key": "c", "Value": ""}]})
    assert error_of(s3.put_object_tagging, **f, Tagging={"TagSet": [{"Key": "c", "Value": ""}] * 2}) == "InvalidTag"
    assert error_of(s3.put_object, **f, Metadata={"long": "x" * 2048}) == "MetadataTooLarge"
    assert s3.get_object_tagging(**f)["TagSet"] == [{"Key": "c", "Value": ""}]


def copies(s3):
    copy = {"Bucket": "other", "Key": "to/copy"}
    assert s3.copy_object(**copy, CopySource="data/f")["CopyObjectResult"]["ETag"] == md5_tag(LARGE)
    assert body_of(s3, "to/copy", "other") == LARGE
    assert error_of(s3.copy_object, **copy, CopySource="data/described", CopySourceIfMatch="0") == "PreconditionFailed"
    s3.copy_object(**copy, CopySource="data/described")
    assert error_of(s3.copy_object, **copy, CopySource="other/to/copy") == "InvalidRequest"
    assert s3.head_object(**copy)["Metadata"] == {"who": "a  b"}
    s3.copy_object(**copy, CopySource="other/to/copy", MetadataDirective="REPLACE", Metadata={"new": "1"})
    assert s3.head_object(**copy)["Metadata"] == {"new": "1"} and s3.get_object_tagging(**copy)["TagSet"]
    s3.delete_object_tagging(**copy)
    assert s3.get_object_tagging(**copy)["TagSet"] == []


def deletions(s3):
    for name in ("to/", " "):
        s3.put_object(Bucket="other", Key=name)
    assert error_of(s3.delete_bucket, Bucket="other") == "BucketNotEmpty"
    assert error_of(s3.delete_object, Bucket="other", Key="to/copy", IfMatch="0") == "PreconditionFailed"
    assert error_of(s3.delete_object, Bucket="other", Key="missing", IfMatch="*") == "NoSuchKey"
    pages = s3.get_paginator("list_object_versions").paginate(Bucket="other", PaginationConfig={"PageSize": 2})
    versions = [{"Key": one["Key"], "VersionId": one["VersionId"]} for page in pages for one in page["Versions"]]
    assert [one["Key"] for one in versions] == [" ", "to/", "to/copy"]
    done = s3.delete_objects(Bucket="other", Delete={"Objects": [*versions, {"Key": "missing"}, {"Key": "../data/f"}]})
    assert len(done["Deleted"]) == 4 and [one["Code"] for one in done["Errors"]] == ["InvalidArgument"]
    s3.delete_bucket(Bucket="other")


def what_is_missing(s3):
    f = {"Bucket": "data", "Key": "f"}
    for call, arguments in ((s3.put_object_acl, {**f, "ACL": "private"}), (s3.get_object_acl, f),
                            (s3.put_object, {**f, "IfNoneMatch": "0"}), (s3.put_object, {**f, "ACL": "public-read"}),
                            (s3.put_object, {**f, "ServerSideEncryption": "AES256"}), (s3.delete_bucket_policy, {"Bucket": "data"}),
                            (s3.put_bucket_versioning, {"Bucket": "data", "VersioningConfiguration": {"Status": "Enabled"}})):
        assert error_of(call, **arguments) == "NotImplemented", call
    assert body_of(s3, "f") == LARGE


@promise
def rclone_syncs_a_tree_and_removes_it():
    if not shutil.which("rclone"):
        raise Skip("rclone is missing; `make deps` installs it")
    with Cluster(disks=6, shards=2) as c, Gateway(c) as gateway:
        key, tree = s3_key(c, "lab"), f"{c.scratch}/tree"
        env = {"RCLONE_CONFIG": "/dev/null", "HOME": c.scratch, "RCLONE_CONFIG_TO_TYPE": "s3", "RCLONE_CONFIG_TO_PROVIDER": "Other",
               "RCLONE_CONFIG_TO_ENDPOINT": gateway.url, "RCLONE_CONFIG_TO_ACCESS_KEY_ID": key["AWS_ACCESS_KEY_ID"],
               "RCLONE_CONFIG_TO_SECRET_ACCESS_KEY": key["AWS_SECRET_ACCESS_KEY"]}
        for n in range(40):
            os.makedirs(f"{tree}/d{n % 3}/e {n % 2}", exist_ok=True)
            with open(f"{tree}/d{n % 3}/e {n % 2}/f+{n}", "wb") as f:
                f.write(LARGE[:n ** 4])

        def rclone(*words):
            return run(shutil.which("rclone"), "--retries", "1", *words, env=env).stdout
        rclone("sync", tree, "to:data/tree")
        shutil.rmtree(f"{tree}/d1")
        os.utime(f"{tree}/d0/e 0/f+6", (1e9, 1e9))
        rclone("sync", tree, "to:data/tree")
        rclone("check", tree, "to:data/tree")
        assert b" 2001-09-" in rclone("lsl", "to:data/tree/d0/e 0/f+6")
        rclone("move", "to:data/tree", "to:data/moved")
        c.skua("cp", "-r", "skua:/data/moved", f"{c.scratch}/back")
        run("diff", "-r", tree, f"{c.scratch}/back")
        rclone("purge", "to:data")
        assert c.skua("ls", "/").stdout == b""


@promise
def a_key_reaches_through_the_gateway_what_it_reaches_on_a_mount():
    with Cluster(disks=6, shards=2) as c, Gateway(c) as gateway:
        c.skua("admin", "secure")
        for name in ("lab", "office"):
            c.skua("volume", "create", f"/{name}", "--mode", "777")
        key = s3_key(c, "lab", "--volume", "/lab")
        lab, office = client(gateway.url, key), client(gateway.url, s3_key(c, "office", "--volume", "/office"))
        office.create_bucket(Bucket="pay")
        office.put_object(Bucket="pay", Key="list", Body=LARGE)
        lab.create_bucket(Bucket="data")
        lab.put_object(Bucket="data", Key="f", Body=LARGE)
        assert [one["Name"] for one in lab.list_buckets()["Buckets"]] == ["data"]
        for source, code in (("pay/list", "NoSuchBucket"), ("../office/pay/list", "InvalidBucketName"), ("data/../../office/pay/list", "InvalidArgument")):
            assert error_of(lab.copy_object, Bucket="data", Key="loot", CopySource=source) == code

        reader = client(gateway.url, s3_key(c, "reader", "--volume", "/lab", "--read-only"))
        assert body_of(reader, "f") == LARGE
        for call, arguments in ((reader.put_object, {"Body": LARGE}), (reader.put_object, {}), (reader.delete_object, {})):
            assert error_of(call, Bucket="data", Key="f", **arguments) == "AccessDenied"
        user = client(gateway.url, s3_key(c, "user", "--volume", "/lab", "--squash", "1234:1234"))
        assert error_of(user.put_object, Bucket="data", Key="new") == error_of(user.delete_object, Bucket="data", Key="f") == "AccessDenied"
        c.skua("chmod", "600", "/lab/data/f")
        assert error_of(user.get_object, Bucket="data", Key="f") == "AccessDenied"
        user.create_bucket(Bucket="own")
        user.put_object(Bucket="own", Key="a/f")
        assert b" 1234 " in c.skua("ls", "-l", "/lab/own/a/f").stdout

        urls = [client(gateway.url, key, signature_version=version).generate_presigned_url(
            "get_object", {"Bucket": "data", "Key": "f", "ResponseContentType": "a/b c"}) for version in ("s3", "s3v4")]
        for url in urls:
            with urllib.request.urlopen(url, timeout=limit(20)) as answer:
                assert answer.read() == LARGE
            assert gateway.send(f"GET {url.removeprefix(gateway.url)}&tagging HTTP/1.1\r\nHost: {gateway.address}\r\n\r\n".encode())[0] == 403
        c.skua("admin", "key", "rotate", "lab")
        newer = client(gateway.url, variables_in(c.skua("admin", "key", "show", "lab", "--s3").stdout))
        assert keys_in(newer) == keys_in(lab) == ["f"]
        c.skua("admin", "key", "revoke", "lab")
        for revoked in (lab, newer):
            assert error_of(revoked.list_buckets) in ("AccessDenied", "InvalidAccessKeyId")
        assert error_of(client(gateway.url, {**key, "AWS_ACCESS_KEY_ID": "office"}).list_buckets) == "SignatureDoesNotMatch"

        gateway.process.send_signal(signal.SIGSTOP)     # It misses the whole rotation.
        for step in (("cluster-key", "new"), ("cluster-key", "use"), ("key", "rotate", "office"), ("cluster-key", "retire", "--force")):
            c.skua("admin", *step)
        gateway.process.send_signal(signal.SIGCONT)
        newer = client(gateway.url, variables_in(c.skua("admin", "key", "show", "office", "--s3").stdout))
        wait_for(lambda: error_of(newer.list_buckets) is None, 20, "the new generation at the gateway")
        assert body_of(newer, "list", "pay") == LARGE
        assert error_of(office.list_buckets) in ("AccessDenied", "SignatureDoesNotMatch")


@promise
def two_gateways_serve_writers_that_race_while_one_gateway_and_a_leader_die():
    with Cluster(disks=6, shards=2, replicas=3) as c, Gateway(c) as one, Gateway(c, "--loops", 2) as other:
        settled(c)
        key = s3_key(c, "lab")
        clients = [client((one, other)[n % 2].url, key) for n in range(6)]
        clients[0].create_bucket(Bucket="data")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            for size in (10, 300_000):
                outcomes = list(pool.map(lambda n, size=size: error_of(
                    clients[n].put_object, Bucket="data", Key=f"lock/{size}", Body=bytes([n]) * size, IfNoneMatch="*"), range(6)))
                assert sorted(map(str, outcomes)) == ["None"] + ["PreconditionFailed"] * 5
                won = bytes([outcomes.index(None)]) * size
                assert body_of(clients[0], f"lock/{size}") == won
                outcomes = list(pool.map(lambda n, size=size, won=won: error_of(
                    clients[n].put_object, Bucket="data", Key=f"lock/{size}", Body=bytes([n + 6]) * size, IfMatch=md5_tag(won)), range(6)))
                assert sorted(map(str, outcomes)) == ["None"] + ["PreconditionFailed"] * 5
                assert body_of(clients[0], f"lock/{size}") == bytes([outcomes.index(None) + 6]) * size

            # Each deletion may remove the directories into which the others write.
            rounds, stop = [0] * 4, threading.Event()

            def churn(n):
                s3 = client(other.url, key, retries={"mode": "standard", "total_max_attempts": 5})
                while not stop.is_set():
                    data = LARGE[rounds[n]:][:(10, 200_000)[n % 2]]
                    s3.put_object(Bucket="data", Key=f"a/b/{n}", Body=data)
                    assert body_of(s3, f"a/b/{n}") == data
                    s3.delete_object(Bucket="data", Key=f"a/b/{n}")
                    rounds[n] += 1

            def progress():
                wanted = [done + 3 for done in rounds]
                wait_for(lambda: any(w.done() for w in writers) or all(map(int.__ge__, rounds, wanted)), 60, "work of all writers")
            writers = [pool.submit(churn, n) for n in range(4)]
            try:
                progress()
                with one.connect() as s:
                    s.sendall(one.head(key, "PUT", "/data/lock/10", {"Content-Length": str(len(LARGE))}) + LARGE[:-1])
                    one.kill()
                c.kill(next(group["leader"] for group in c.status()["groups"] if group["kind"] == "shard"))
                progress()
            finally:
                stop.set()
            for writer in writers:
                writer.result()
        assert keys_in(clients[1]) == ["lock/10", "lock/300000"] and len(body_of(clients[1], "lock/10")) == 10
        c.skua("admin", "fsck")


main()
