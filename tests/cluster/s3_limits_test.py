#!/usr/bin/env python3
"""The S3 gateway with requests that are malformed, too large or too slow, and what it tells its operator."""
import contextlib
import os
import re
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import Cluster, main, promise, run, wait_for
from keyed import read
from s3_gateway import Gateway, body_of, client, keys_in, response_on, s3_key
from watching import ask, text_with


@promise
def bad_requests_are_refused_before_their_bodies_and_change_nothing():
    with Cluster(disks=6, shards=1) as c, Gateway(c, "--monitor", "127.0.0.1:0", "--access-log", f"{c.scratch}/access", "--domain", "s3.test") as gateway:
        key = s3_key(c, "lab")
        s3 = client(gateway.url, key)
        s3.create_bucket(Bucket="data")
        s3.put_object(Bucket="data", Key="line\n<f>", Body=b"x")

        def signed(method, path, body=b"", **headers):
            named = {name.replace("_", "-"): str(value) for name, value in headers.items()}
            return gateway.head(key, method, path, named) + body
        for request, expected in (
                (b"GET /data HTTP/1.1\r\n\r\n", (403, "AccessDenied")),
                (b"\x16\x03\x01\x02\x00\x01\r\n\r\n", (400, "InvalidRequest")),
                (b"GET /%zz HTTP/1.1\r\n\r\n", (400, "InvalidURI")),
                (b"GET / HTTP/1.1\r\nLong: " + b"x" * 40_000, (400, "RequestHeaderSectionTooLarge")),
                (b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 300 + b"\r\n", (400, "RequestHeaderSectionTooLarge")),
                (b"PUT /data/f HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", (400, "InvalidRequest")),
                (b"PUT /data/f HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n", (501, "NotImplemented")),
                (signed("PUT", "/data/f").replace(b"\r\n\r\n", b"\r\nx-amz-meta-added: 1\r\n\r\n"), (403, "AccessDenied")),
                (signed("PUT", "/data/f").replace(b"/data/f", b"/data/g"), (403, "SignatureDoesNotMatch")),
                (signed("PUT", "/data/../f", Content_Length=0), (400, "InvalidArgument")),
                (signed("PUT", "/data/%2E%2E%2Ff", Content_Length=0), (400, "InvalidArgument")),
                (signed("PUT", "/data/a//f", Content_Length=0), (400, "InvalidArgument")),
                (signed("PUT", "/data/a%00", Content_Length=0), (400, "InvalidArgument")),
                (signed("PUT", "/data/%FF", Content_Length=0), (400, "InvalidURI")),
                (signed("PUT", "/data/" + "x" * 256, Content_Length=0), (400, "KeyTooLongError")),
                (signed("PUT", "/data/f", Content_Length=2 ** 60), (400, "EntityTooLarge")),
                (signed("PUT", "/data/f", Transfer_Encoding="chunked"), (411, "MissingContentLength")),
                (signed("PUT", "/data/line%0A%3Cf%3E"), (411, "MissingContentLength")),
                (signed("PUT", "/data/f", Content_Length=0, x_amz_sdk_checksum_algorithm="SHA1"), (400, "InvalidRequest")),
                (signed("PUT", "/data/f", Content_Length=0, x_amz_sdk_checksum_algorithm="SHA1", x_amz_checksum_crc32="AAAAAA=="), (400, "BadDigest")),
                (signed("PUT", "/data/f", x_amz_copy_source="data/g", x_amz_copy_source_if_size="1"), (501, "NotImplemented")),
                (signed("PUT", "/data/d/f", b"x", Content_Length=1, x_amz_content_sha256="0" * 64), (400, "XAmzContentSHA256Mismatch")),
                (signed("POST", "/data?delete", Content_Length=5 << 20), (400, "MaxMessageLengthExceeded")),
                (signed("POST", "/data?delete", b"<Delete>", Content_Length=8), (400, "MalformedXML")),
                (signed("GET", "/line%0A%3Cf%3E", Host="data.s3.test"), (200, b"x"))):
            assert gateway.send(request) == expected, request[:200]
        with gateway.connect() as s:
            s.sendall(signed("PUT", "/none/f", Content_Length=1 << 30, Expect="100-continue"))
            assert s.recv(12) == b"HTTP/1.1 404"
        with gateway.connect() as s:
            s.sendall(signed("PUT", "/data/cut/off", bytes(3 << 20), Content_Length=4 << 20))
            wait_for(lambda: b"cut" in c.skua("ls", "/data").stdout, 20, "the directory of the upload")
        wait_for(lambda: b"cut" not in c.skua("ls", "/data").stdout, 20, "the removal of that directory")
        assert keys_in(s3) == ["line\n<f>"] and c.skua("ls", "/").stdout.split() == [b"data"]

        monitor = re.search(r"monitor=(\S+)", gateway.log())[1]
        text_with(monitor, "/metrics", 'skua_s3_requests_total{operation="PutObject",status="200"} 1')
        wait_for(lambda: ask(monitor, "/healthz")[0] == 200, 20, "health")
        lines = read(f"{c.scratch}/access").decode().splitlines()
        assert all(re.fullmatch(r"\S+( \w+=\S+){10}", line) for line in lines)
        assert any("key=lab operation=PutObject path=/data/line%0A%3Cf%3E status=200" in line for line in lines)


@promise
def slow_and_surplus_connections_end_and_a_download_never_shows_a_later_edit():
    with Cluster(disks=6, shards=1) as c:
        key = s3_key(c, "lab")
        with Gateway(c, "--connections", 2) as gateway, gateway.connect(), gateway.connect(), gateway.connect() as third:
            assert third.recv(1) == b""
            taken = run(*gateway.command, "--listen", gateway.address, env=c.env, check=False)
            assert taken.returncode == 1 and b"in use" in taken.stderr
        with Gateway(c, "--timeout", 1) as gateway, gateway.connect() as silent, gateway.connect() as slow:
            slow.sendall(b"GET / HTTP/1.1\r\n")
            assert silent.recv(1) == b""
            assert response_on(slow) == (400, "RequestTimeout")
        with Gateway(c, "--timeout", "10m") as gateway:
            s3 = client(gateway.url, key)
            s3.create_bucket(Bucket="data")
            c.skua("policy", "set", "/data", "scheme=1+0", "span=256K")     # The reader has to ask for further spans.
            s3.put_object(Bucket="data", Key="f", Body=bytes(80 << 20))
            with gateway.connect() as s, open(f"{c.mount()}/data/f", "r+b") as f:
                s.sendall(gateway.head(key, "GET", "/data/f", {}))
                received = len(s.recv(1))
                os.pwrite(f.fileno(), b"edit", (80 << 20) - 4)
                os.fsync(f.fileno())
                while some := s.recv(1 << 20):
                    received += len(some)
                assert received < 80 << 20
            assert body_of(s3, "f", Range="bytes=-4") == b"edit"


@promise
def stalled_uploads_wait_in_the_spool_and_keep_no_other_one_waiting():
    with Cluster(disks=6, shards=1) as c, Gateway(c, "--memory", "1M", "--spool", c.scratch, "--loops", 1) as gateway, contextlib.ExitStack() as stack:
        key, data = s3_key(c, "lab"), os.urandom(20 << 20)
        s3 = client(gateway.url, key)
        s3.create_bucket(Bucket="data")
        stalled = [stack.enter_context(gateway.connect()) for _ in range(5)]
        for n, s in enumerate(stalled):     # The first one stalls in its second span.
            s.sendall(gateway.head(key, "PUT", f"/data/{n}", {"Content-Length": str(len(data))}) + data[:(15 if n else 17) << 20])
        s3.put_object(Bucket="data", Key="fast", Body=data)
        opened = f"/proc/{gateway.process.pid}/fd"
        assert any(os.path.realpath(f"{opened}/{fd}").startswith(f"{c.scratch}/#") for fd in os.listdir(opened))
        for n, s in enumerate(stalled):
            s.sendall(data[(15 if n else 17) << 20:])
            assert response_on(s) == (200, b"") and body_of(s3, str(n)) == data


main()
