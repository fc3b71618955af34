"""The S3 gateway, for bench.py: the part `s3`. It needs wrk. SKUA_MINIO names a MinIO server to compare with.

The clients use presigned URLs, so that they take little of the processors.
"""
import concurrent.futures
import contextlib
import hashlib
import http.client
import os
import re
import shutil
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from growth import create
from harness import Cluster, run, wait_for
from large_files import OWN_PROC
from s3_gateway import Gateway, client, s3_key
from small_files import Record, bounded

MIB = 1 << 20
CYCLE = """
local requests, at = {}, 0
function init(args)
    for path in io.lines(args[2]) do table.insert(requests, wrk.format(args[1], path, nil, args[1] == "PUT" and string.rep("x", 4096) or nil)) end
end
function request() at = at % #requests + 1; return requests[at] end
"""


def seconds(work: Callable[[], object]) -> float:
    started = time.monotonic()
    work()
    return time.monotonic() - started


def url_of(s3: Any, operation: str, **parameters: object) -> str:
    return str(s3.generate_presigned_url(operation, {"Bucket": "data", **parameters}))


def put(url: str, data: bytes) -> str:
    _, _, host, path = url.split("/", 3)
    with contextlib.closing(http.client.HTTPConnection(host, timeout=120)) as connection:
        connection.request("PUT", "/" + path, data)
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return response.headers["ETag"]


def upload(s3: Any, key: str, data: bytes, parts: int, at_once: int) -> Callable[[], object]:
    """Sends the parts, and returns what completes the upload."""
    named = {"Key": key, "UploadId": s3.create_multipart_upload(Bucket="data", Key=key)["UploadId"]}
    urls = [url_of(s3, "upload_part", **named, PartNumber=n + 1) for n in range(parts)]
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        sent = [{"PartNumber": n + 1, "ETag": etag} for n, etag in enumerate(pool.map(lambda url: put(url, data), urls))]
    return lambda: s3.complete_multipart_upload(Bucket="data", **named, MultipartUpload={"Parts": sent})


def bench_large(record: Record, c: Cluster, s3: Any, mib: int) -> None:
    part, local = os.urandom(8 * MIB), f"{c.scratch}/local"
    with open(local, "wb") as f:
        f.writelines([part] * (mib // 8))
        os.fsync(f.fileno())
    md5_s = seconds(lambda: hashlib.md5(part)) * mib / 8 / max(1, len(os.sched_getaffinity(0)) - 1)
    puts, gets = [], []
    for _ in range(3):
        cp_s = seconds(lambda: c.skua("cp", local, "skua:/data/copied"))
        puts.append(max(cp_s, md5_s) / seconds(lambda: upload(s3, "large", part, mib // 8, 10)()))
        out_s = seconds(lambda: run(*OWN_PROC, c.binary(), "cp", "skua:/data/copied", "/dev/null", env=c.env))
        get_s = seconds(lambda: run("curl", "-sf", "--noproxy", "*", "-o", "/dev/null", url_of(s3, "get_object", Key="large")))
        gets.append(out_s / get_s)
    bounded(record, f"S3: GET of {mib} MiB / `skua cp` out through sockets", statistics.median(gets), "x", ">= 0.7",
            f"3 rounds, {min(gets):.2f} to {max(gets):.2f}; the last had {mib / get_s:.0f} MiB/s")
    bounded(record, f"S3: multipart PUT of {mib} MiB / the slower of `skua cp` in and MD5", statistics.median(puts), "x", ">= 0.7",
            f"3 rounds, {min(puts):.2f} to {max(puts):.2f}; the last baselines had {mib / cp_s:.0f} and {mib / md5_s:.0f} MiB/s")


def small_rates(s3: Any, folder: str, duration_s: int) -> list[float]:
    """Returns PUTs and GETs a second."""
    rates = []
    with open(f"{folder}/cycle.lua", "w", encoding="ascii") as f:
        f.write(CYCLE)
    for method, operation in (("PUT", "put_object"), ("GET", "get_object")):
        urls = [url_of(s3, operation, Key=f"small/{n}") for n in range(500)]
        if method == "PUT":
            for url in urls:
                put(url, bytes(4096))
        with open(f"{folder}/paths", "w", encoding="ascii") as f:
            f.writelines(url.removeprefix(s3.meta.endpoint_url) + "\n" for url in urls)
        said = run("wrk", "-t1", "-c32", f"-d{duration_s}", "-s", f"{folder}/cycle.lua", s3.meta.endpoint_url, "--", method, f"{folder}/paths").stdout
        assert b"Non-2xx" not in said, said
        rates.append(float(re.findall(rb"Requests/sec: +([\d.]+)", said)[0]))
    return rates


@contextlib.contextmanager
def minio(folder: str) -> Iterator[Any]:
    """One drive, without parity. It syncs each write."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    key = {"AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": os.urandom(16).hex()}
    env = {"HOME": folder, "MINIO_ROOT_USER": "bench", "MINIO_ROOT_PASSWORD": key["AWS_SECRET_ACCESS_KEY"], "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    with subprocess.Popen([os.environ["SKUA_MINIO"], "server", "--quiet", "--address", f"127.0.0.1:{port}", f"{folder}/minio"], env=env) as server:
        try:
            health = f"http://127.0.0.1:{port}/minio/health/cluster"
            wait_for(lambda: run("curl", "-sf", "--noproxy", "*", health, check=False).returncode == 0, 30, "MinIO")
            s3 = client(f"http://127.0.0.1:{port}", key, signature_version="s3v4")
            s3.create_bucket(Bucket="data")
            yield s3
        finally:
            server.kill()


def bench_small(record: Record, c: Cluster, s3: Any, duration_s: int) -> None:
    ours = small_rates(s3, c.scratch, duration_s)
    if "SKUA_MINIO" not in os.environ:
        print(f"S3: {ours[0]:.0f} PUTs and {ours[1]:.0f} GETs of 4 KiB a second; set SKUA_MINIO for a comparison")
        return
    with minio(c.scratch) as peer:
        for method, own, other in zip(("PUT", "GET"), ours, small_rates(peer, c.scratch, duration_s), strict=True):
            bounded(record, f"S3: {method} of 4 KiB, 32 connections / MinIO", own / other, "x", ">= 1", f"{own:.0f} and {other:.0f} a second")


def bench_listing(record: Record, c: Cluster, s3: Any, many: int) -> None:
    for name, count in (("few", 1000), ("many", many)):
        c.skua("mv", create(c, count, 1), f"/data/{name}")

    def page_s(name: str, after: str) -> float:
        url = url_of(s3, "list_objects_v2", Prefix=f"{name}/", StartAfter=f"{name}/{after}")
        done = run("curl", "-sf", "--retry", "9", "--noproxy", "*", "-w", "%{stderr}%{time_total}", url, timeout=600)
        assert done.stdout.count(b"<Key>") == 1000
        return float(done.stderr)
    first_s = seconds(lambda: page_s("many", ""))
    times = [(page_s("many", f"n{n}"), page_s("many", f"n{n}"), page_s("few", "")) for n in range(10, 30)]
    large, again, small = (statistics.median(column) for column in zip(*times, strict=True))
    bounded(record, f"S3: a page of 1,000 keys among {many:,} / among 1,000", large / small, "x", "<= 2",
            f"{1000 * large:.1f} and {1000 * small:.1f} ms; the same page again {1000 * again:.1f} ms; "
            f"the first page waited {first_s:.1f} s for the index")


def bench_limits(record: Record, c: Cluster, key: dict[str, str], quick: bool) -> None:
    uploads, parts = (50, 16) if quick else (1000, 640)
    with Gateway(c) as gateway:
        s3 = client(gateway.url, key, signature_version="s3v4")
        complete = upload(s3, "huge", bytes(8 * MIB), parts, uploads)
        bounded(record, f"S3: completing an upload of {parts * 8} MiB", seconds(complete), "s", "<= 1", f"{parts} parts, with boto3")
        with contextlib.ExitStack() as stack:
            sockets = [stack.enter_context(gateway.connect()) for _ in range(uploads)]
            for n, s in enumerate(sockets):
                s.sendall(gateway.head(key, "PUT", f"/data/at-once/{n}", {"Content-Length": str(2 * MIB)}))
            for _ in range(2):
                for s in sockets:
                    s.settimeout(120)
                    s.sendall(bytes(MIB))
            assert all(s.recv(12) == b"HTTP/1.1 200" for s in sockets)
        with open(f"/proc/{gateway.process.pid}/status", encoding="ascii") as f:
            peak = int(re.findall(r"VmHWM:\s+(\d+)", f.read())[0]) / 1024
        bounded(record, f"S3: the gateway's memory with {uploads} uploads at once", peak, "MiB", "<= 1024",
                f"its peak, with {uploads} objects of 2 MiB, and with {parts} parts of 8 MiB")


def bench(record: Record, quick: bool) -> None:
    with Cluster(disks=8, shards=2) as c, Gateway(c) as gateway:
        key = s3_key(c, "bench", "--clear")     # like the key of `skua cp`, and like MinIO
        s3 = client(gateway.url, key, signature_version="s3v4")
        s3.create_bucket(Bucket="data")
        if shutil.which("wrk"):
            bench_small(record, c, s3, 1 if quick else 5)
        bench_large(record, c, s3, 64 if quick else 1024)
        bench_limits(record, c, key, quick)
        bench_listing(record, c, s3, 5000 if quick else 1_000_000)
