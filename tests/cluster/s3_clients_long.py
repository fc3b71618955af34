#!/usr/bin/env python3
"""The S3 gateway with the AWS command line, s3cmd, restic, DuckDB and deltalake. `tools/deps.sh long` installs them."""
import contextlib
import functools
import os
import shutil
import sys
import urllib.request

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import ROOT, Cluster, Skip, limit, main, promise, run
from keyed import read, write
from s3_gateway import Gateway, client, run_client, s3_key

PYTHON = "/usr/bin/python3"


@contextlib.contextmanager
def bucket_and_tree():
    """Yields the cluster, the gateway, its key, a function that runs a client, and a local folder with files."""
    with Cluster(disks=6, shards=2) as c, Gateway(c) as gateway:
        key, tree = s3_key(c, "lab"), f"{c.scratch}/tree"
        client(gateway.url, key).create_bucket(Bucket="data")
        for n in range(20):
            os.makedirs(f"{tree}/d {n % 3}", exist_ok=True)
            write(f"{tree}/d {n % 3}/f+{n}", os.urandom(20_000_000 if n == 19 else n ** 4))
        yield c, gateway, key, functools.partial(run_client, c, gateway, key, "s3-long-clients"), tree


@promise
def the_aws_command_line_syncs_and_presigns():
    with bucket_and_tree() as (c, _, _, start, tree):
        aws = functools.partial(start, PYTHON, "-m", "awscli", "s3")
        aws("sync", tree, "s3://data/tree")
        assert aws("sync", tree, "s3://data/tree") == b""
        run("diff", "-r", tree, f"{c.mount()}/data/tree")
        aws("mv", "--recursive", "s3://data/tree", "s3://data/moved")
        aws("sync", "s3://data/moved", f"{c.scratch}/back")
        run("diff", "-r", tree, f"{c.scratch}/back")
        with urllib.request.urlopen(aws("presign", "s3://data/moved/d 1/f+19").decode().strip(), timeout=limit(20)) as answer:
            assert answer.read() == read(f"{tree}/d 1/f+19")
        aws("rb", "--force", "s3://data")


@promise
def s3cmd_syncs_both_ways():
    with bucket_and_tree() as (c, gateway, _, start, tree):
        s3cmd = functools.partial(start, PYTHON, f"{ROOT}/build/s3-long-clients/bin/s3cmd", "--no-ssl", f"--host={gateway.address}",
                                  f"--host-bucket={gateway.address}")
        s3cmd("sync", f"{tree}/", "s3://data/tree/")
        s3cmd("sync", "s3://data/tree/", f"{c.scratch}/back/")
        run("diff", "-r", tree, f"{c.scratch}/back")
        s3cmd("rb", "--recursive", "--force", "s3://data")


@promise
def restic_backs_up_checks_and_restores():
    if not shutil.which("restic"):
        raise Skip("restic is missing; `tools/deps.sh long` installs it")
    with bucket_and_tree() as (c, gateway, _, start, tree):
        write(f"{c.scratch}/password", b"secret")
        restic = functools.partial(start, shutil.which("restic"), "-r", f"s3:{gateway.url}/data/backups", "-p", f"{c.scratch}/password")
        for words in (("init",), ("backup", tree), ("check", "--read-data"), ("restore", "latest", "--target", f"{c.scratch}/back")):
            restic(*words)
        run("diff", "-r", tree, f"{c.scratch}/back{tree}")


DUCKDB = """
import glob, os, sys, duckdb
db = duckdb.connect()
db.load_extension(glob.glob(os.environ["PYTHONPATH"] + "/**/httpfs.duckdb_extension", recursive=True)[0])
db.sql(f"CREATE SECRET (TYPE s3, KEY_ID '{os.environ['AWS_ACCESS_KEY_ID']}', SECRET '{os.environ['AWS_SECRET_ACCESS_KEY']}', "
       f"ENDPOINT '{sys.argv[1]}', URL_STYLE 'path', USE_SSL false)")
db.sql("COPY (SELECT range AS n, range % 5 AS part FROM range(1000000)) TO 's3://data/set' (FORMAT parquet, PARTITION_BY part)")
assert db.sql("SELECT sum(n) FROM 's3://data/set/*/*.parquet' WHERE part = 3").fetchone()[0] == sum(range(3, 1000000, 5))
"""
DELTALAKE = """
import concurrent.futures, arro3.core as arrow, deltalake
options = {"AWS_ALLOW_HTTP": "true"}
def append(n):
    table = arrow.Table.from_pydict({"n": arrow.Array([n], arrow.DataType.int64())})
    deltalake.write_deltalake("s3://data/table", table, mode="append", storage_options=options)
append(0)
with concurrent.futures.ThreadPoolExecutor(4) as pool:
    list(pool.map(append, range(1, 13)))
table = deltalake.DeltaTable("s3://data/table", storage_options=options)
assert (table.version(), len(table.file_uris())) == (12, 13)
"""


@promise
def duckdb_queries_and_concurrent_writers_of_deltalake_lose_no_commit():
    with bucket_and_tree() as (_, gateway, _, start, _):
        for program in (DUCKDB, DELTALAKE):
            start(PYTHON, "-c", program, gateway.address)


main()
