#!/usr/bin/env python3
"""Multipart uploads, POST forms and CORS of the S3 gateway, with boto3."""
import base64
import hashlib
import http.client
import io
import os
import sys
import zlib

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from groups import settled
from harness import Cluster, limit, main, promise, wait_for
from keyed import read
from s3_gateway import Gateway, body_of, client, error_of, keys_in, s3_key

PART, LAST = os.urandom((5 << 20) + 1), os.urandom(100_003)


def begin(s3, key, **arguments):
    return {"Bucket": "data", "Key": key, "UploadId": s3.create_multipart_upload(Bucket="data", Key=key, **arguments)["UploadId"]}


def send(s3, upload, number, data):
    return {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=data)["ETag"]}


def completing(upload, *parts):
    return {**upload, "MultipartUpload": {"Parts": parts}}


@promise
def multipart_uploads_get_the_answers_of_s3():
    with Cluster(disks=6, shards=2) as c, Gateway(c) as gateway:
        s3 = client(gateway.url, s3_key(c, "lab"))
        s3.create_bucket(Bucket="data")
        for check in (completions, checksums, copies, listings):
            check(s3)
        user = client(gateway.url, s3_key(c, "user", "--squash", "1234:1234"))
        assert error_of(user.abort_multipart_upload, **begin(s3, "roots")) == "AccessDenied"
        assert "Uploads" not in user.list_multipart_uploads(Bucket="data")
        c.skua("chmod", "777", "/")
        user.create_bucket(Bucket="shared")
        for each in (user, s3):
            each.create_multipart_upload(Bucket="shared", Key="f")
        assert error_of(user.delete_bucket, Bucket="shared") == "BucketNotEmpty"
        assert len(s3.list_multipart_uploads(Bucket="shared")["Uploads"]) == 2
        c.skua("admin", "fsck")
        s3.delete_objects(Bucket="data", Delete={"Objects": [{"Key": key} for key in keys_in(s3)]})
        c.skua("ln", "-s", "nowhere", "/data/link")
        assert error_of(s3.delete_bucket, Bucket="data") == "BucketNotEmpty" and s3.list_multipart_uploads(Bucket="data")["Uploads"]
        c.skua("rm", "/data/link")
        s3.delete_bucket(Bucket="data")     # with its unfinished uploads
        s3.create_bucket(Bucket="data")
        assert "Uploads" not in s3.list_multipart_uploads(Bucket="data")


def completions(s3):
    upload = begin(s3, "a/f", ContentType="text/plain", Metadata={"who": "me"}, Tagging="a=1")
    last, short, first = send(s3, upload, 10_000, LAST), send(s3, upload, 2, b"short"), send(s3, upload, 1, PART)
    assert error_of(s3.upload_part, **upload, PartNumber=10_001) == "InvalidArgument"
    assert error_of(s3.upload_part, **{**upload, "Key": "a/g"}, PartNumber=1) == "NoSuchUpload"
    for wrong in ("1", "f" * 32):
        assert error_of(s3.list_parts, **{**upload, "UploadId": wrong}) == "NoSuchUpload"
    pages = s3.get_paginator("list_parts").paginate(**upload, PaginationConfig={"PageSize": 2})
    assert [[part["Size"] for part in page["Parts"]] for page in pages] == [[len(PART), 5], [len(LAST)]]
    for parts, code in (((last, first), "InvalidPartOrder"), ((short, last), "EntityTooSmall"), ((), "MalformedXML"),
                        ((first, {**last, "PartNumber": 3}), "InvalidPart"), (({**first, "ETag": last["ETag"]},), "InvalidPart")):
        assert error_of(s3.complete_multipart_upload, **completing(upload, *parts)) == code
    assert keys_in(s3) == []
    old = s3.put_object(Bucket="data", Key="a/f", Body=b"old")["ETag"]
    whole = completing(upload, first, last)
    for condition in ({"IfNoneMatch": "*"}, {"IfMatch": "0"}):
        assert error_of(s3.complete_multipart_upload, **whole, **condition) == "PreconditionFailed"
    etag = f'"{hashlib.md5(hashlib.md5(PART).digest() + hashlib.md5(LAST).digest()).hexdigest()}-2"'
    for _ in range(2):
        assert s3.complete_multipart_upload(**whole, IfMatch=old)["ETag"] == etag
    got = s3.get_object(Bucket="data", Key="a/f")
    assert [got["Body"].read(), got["ETag"], got["ContentType"], got["Metadata"], got["TagCount"]] == [PART + LAST, etag, "text/plain", {"who": "me"}, 1]
    assert error_of(s3.abort_multipart_upload, **upload) == error_of(s3.complete_multipart_upload, **completing(upload, first)) == "NoSuchUpload"
    empty = begin(s3, "empty")
    s3.complete_multipart_upload(**completing(empty, send(s3, empty, 1, b"")))
    assert body_of(s3, "empty") == b""


def crc32(data):
    return zlib.crc32(data).to_bytes(4)


def checksums(s3):
    for kind, expected in (("FULL_OBJECT", base64.b64encode(crc32(PART + LAST)).decode()),
                           ("COMPOSITE", base64.b64encode(crc32(crc32(PART) + crc32(LAST))).decode() + "-2")):
        upload = begin(s3, kind, ChecksumAlgorithm="CRC32", ChecksumType=kind)
        assert error_of(s3.upload_part, **upload, PartNumber=1, ChecksumAlgorithm="SHA1") == "InvalidRequest"
        whole = completing(upload, send(s3, upload, 1, PART), send(s3, upload, 2, LAST))
        if kind == "COMPOSITE":
            assert error_of(s3.complete_multipart_upload, **whole) == "InvalidRequest"
            for part, data in zip(whole["MultipartUpload"]["Parts"], (PART, LAST)):
                part["ChecksumCRC32"] = base64.b64encode(crc32(data)).decode()
            assert error_of(s3.complete_multipart_upload, **completing(upload, part)) == "InvalidPartOrder"
        assert error_of(s3.complete_multipart_upload, **whole, ChecksumCRC32="AAAAAA==") == "BadDigest"
        assert error_of(s3.complete_multipart_upload, **whole, MpuObjectSize=1) == "InvalidRequest"
        s3.complete_multipart_upload(**whole, ChecksumCRC32=expected)
        assert error_of(s3.complete_multipart_upload, **whole, ChecksumCRC32="AAAAAA==") == "BadDigest"
        assert s3.head_object(Bucket="data", Key=kind, PartNumber=1)["PartsCount"] == 1
        got = s3.get_object(Bucket="data", Key=kind, ChecksumMode="ENABLED")
        assert [got["ChecksumCRC32"], got["ChecksumType"], got["Body"].read()] == [expected, kind, PART + LAST]


def copies(s3):
    s3.upload_fileobj(io.BytesIO(PART * 2), "data", "managed")
    s3.copy({"Bucket": "data", "Key": "managed"}, "data", "copy")
    back = io.BytesIO()
    s3.download_fileobj("data", "copy", back)
    assert back.getvalue() == PART * 2 and s3.head_object(Bucket="data", Key="copy")["ETag"].endswith('-2"')
    upload = begin(s3, "ranges")
    for wrong, code in (("bytes=0-99999999", "InvalidRange"), ("0-1", "InvalidArgument")):
        assert error_of(s3.upload_part_copy, **upload, PartNumber=1, CopySource="data/copy", CopySourceRange=wrong) == code
    s3.abort_multipart_upload(**upload)


def listings(s3):
    begun = [begin(s3, key) for key in ("a/1", "b", "b", "b", "c/1", "c/2/3", "d")]

    def listed(**arguments):
        pages = s3.get_paginator("list_multipart_uploads").paginate(Bucket="data", **arguments)
        return [one.get("UploadId") or one["Prefix"] for page in pages for one in page.get("Uploads", []) + page.get("CommonPrefixes", [])]
    ids = [upload["UploadId"] for upload in begun]
    assert listed() == listed(MaxUploads=2) == ids and listed(Prefix="c/") == ids[4:6]
    assert listed(Delimiter="/", MaxUploads=1) == ["a/", *ids[1:4], "c/", ids[6]]


@promise
def two_gateways_serve_one_upload_while_a_gateway_a_leader_and_a_disk_are_lost():
    with Cluster(disks=7, shards=1, replicas=3) as c, Gateway(c) as one, Gateway(c) as other:
        settled(c)
        key = s3_key(c, "lab")
        first, second = (client(gateway.url, key, retries={"mode": "standard", "total_max_attempts": 5}) for gateway in (one, other))
        first.create_bucket(Bucket="data")
        upload = begin(first, "a/f")
        parts = [send(first, upload, 2, PART), send(second, upload, 4, PART[::-1])]
        with one.connect() as s:
            path = f"/data/a/f?partNumber=2&uploadId={upload['UploadId']}"
            s.sendall(one.head(key, "PUT", path, {"Content-Length": str(4 * len(PART))}) + bytes(4 * len(PART) - 1))
            one.kill()
        c.kill(next(group["leader"] for group in c.status()["groups"] if group["kind"] == "shard"))
        parts.append(send(second, upload, 9, LAST))
        lost = max(c.status()["disks"], key=lambda disk: disk["used"])
        c.kill(lost["server"])
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", lost["id"], check=False).returncode == 0, 60, "that the disk counts as lost")
        wait_for(lambda: b"repair content=" in b"".join(read(f"{c.dir}/logs/shard-{n}.log") for n in range(3)), 60, "a repair")
        one.start()
        first.complete_multipart_upload(**completing(upload, *parts))
        whole = PART + PART[::-1] + LAST
        assert body_of(second, "a/f") == whole
        with open(f"{c.mount()}/data/a/f", "r+b") as f:     # across the unaligned border of two parts
            for size in (100, 400_000):
                at = len(PART) - size // 2
                os.pwrite(f.fileno(), b"e" * size, at)
                os.fsync(f.fileno())
                whole = whole[:at] + b"e" * size + whole[at + size:]
                assert body_of(second, "a/f") == whole
        c.skua("admin", "fsck")


@promise
def a_part_that_was_lost_with_its_disks_replaces_no_object():
    with Cluster(disks=3, shards=1) as c, Gateway(c) as gateway:
        s3 = client(gateway.url, s3_key(c, "lab"))
        s3.create_bucket(Bucket="data")
        c.skua("policy", "set", "/data", "scheme=2+1")
        upload = begin(s3, "new/f")
        s3.put_object(Bucket="data", Key="new/f", Body=b"good")
        part = send(s3, upload, 1, PART)
        for n in range(3):
            c.kill(f"blocks-{n}")
        for disk in (1, 2):
            wait_for(lambda disk=disk: c.skua("admin", "confirm-dead", "--disk", disk, "--force", check=False).returncode == 0, 60, "a dead disk")
        wait_for(lambda: (c.status().get("repair") or {}).get("unreadable_spans"), 60, "the shard's survey")
        assert error_of(s3.complete_multipart_upload, **completing(upload, part)) == "InvalidPart"
        assert body_of(s3, "new/f") == b"good"


def ask(gateway, method, path, headers, body=None):
    connection = http.client.HTTPConnection(gateway.address, timeout=limit(20))
    connection.request(method, path, body, headers)
    response = connection.getresponse()
    response.read()
    connection.close()
    return response


def post(gateway, fields, data):
    heads = [(f'name="{name}"', value.encode()) for name, value in fields.items()] + [('name="file"; filename="photo.jpg"', data)]
    body = b"".join(f"--edge\r\nContent-Disposition: form-data; {head}\r\n\r\n".encode() + value + b"\r\n" for head, value in heads)
    return ask(gateway, "POST", "/data", {"Content-Type": "multipart/form-data; boundary=edge", "Origin": "https://a.test"}, body + b"--edge--\r\n")


@promise
def a_web_page_uploads_with_a_form_as_far_as_its_policy_and_the_bucket_allow():
    with Cluster(disks=6, shards=1) as c, Gateway(c) as gateway:
        c.skua("volume", "create", "/lab")
        key = s3_key(c, "lab", "--volume", "/lab")
        s3 = client(gateway.url, key)
        s3.create_bucket(Bucket="data")
        assert error_of(s3.get_bucket_cors, Bucket="data") == "NoSuchCORSConfiguration"
        rules = [{"AllowedOrigins": ["https://*.test"], "AllowedMethods": ["POST", "PUT"], "AllowedHeaders": ["x-amz-*"], "ExposeHeaders": ["ETag"]}]
        s3.put_bucket_cors(Bucket="data", CORSConfiguration={"CORSRules": rules})
        assert s3.get_bucket_cors(Bucket="data")["CORSRules"] == rules
        preflight = {"Origin": "https://a.test", "Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "X-Amz-Date"}
        assert ask(gateway, "OPTIONS", "/data/f", preflight).headers["Access-Control-Allow-Origin"] == "https://a.test"
        for name in preflight:
            assert ask(gateway, "OPTIONS", "/data/f", {**preflight, name: "GET"}).status == 403
        unsigned = ask(gateway, "PUT", "/data/f", {"Origin": "https://a.test"})
        assert (unsigned.status, unsigned.headers["Access-Control-Allow-Origin"]) == (403, "https://a.test")

        for version, data in (("s3", LAST), ("s3v4", PART)):
            signer = client(gateway.url, key, signature_version=version)
            fields = signer.generate_presigned_post("data", version + "/${filename}", {"x-amz-meta-by": "form"},
                                                    [{"x-amz-meta-by": "form"}, ["content-length-range", 10, len(PART)]])["fields"]
            for changed, body, status in (({"key": "elsewhere"}, data, 403), ({"x-amz-meta-more": "1"}, data, 403), ({}, b"short", 400),
                                          ({}, PART + b"x", 400), ({"policy": base64.b64encode(b"{}").decode()}, b"", 403)):
                assert post(gateway, {**fields, **changed}, body).status == status, changed
            assert keys_in(s3, Prefix=version + "/") == []
            done = post(gateway, fields, data)
            assert (done.status, done.headers["Access-Control-Expose-Headers"]) == (204, "ETag")
            assert body_of(s3, version + "/photo.jpg") == data
            assert s3.head_object(Bucket="data", Key=version + "/photo.jpg")["Metadata"] == {"by": "form"}
        images = s3.generate_presigned_post("data", "image", None, [["starts-with", "$Content-Type", "image/"]])["fields"]
        assert [post(gateway, {**images, "Content-Type": kind}, b"x").status for kind in ("image/png", "image/png,text/html")] == [204, 403]
        assert post(gateway, s3.generate_presigned_post("data", "late", ExpiresIn=-1)["fields"], b"x").status == 403
        signer = client(gateway.url, key, signature_version="s3v4")     # It signs as the SDK for JavaScript does.
        added = "?x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32"
        signer.meta.events.register("before-sign.s3", lambda request, **_: setattr(request, "url", request.url + added))
        url = signer.generate_presigned_url("put_object", {"Bucket": "data", "Key": "script"})
        assert ask(gateway, "PUT", url.removeprefix(gateway.url), {}, b"x").status == 200
        s3.delete_bucket_cors(Bucket="data")
        assert ask(gateway, "OPTIONS", "/data/f", preflight).status == 403


main()
