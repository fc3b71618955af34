#!/usr/bin/env python3
"""The S3 gateway with s3fs and pyarrow, in their default settings, beside a mount."""
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import Cluster, main, promise
from s3_gateway import Gateway, run_client, s3_key

S3FS = """
import os, pathlib, sys, s3fs
fs, mounted, data = s3fs.S3FileSystem(endpoint_url=os.environ["AWS_ENDPOINT_URL"]), pathlib.Path(sys.argv[1]), os.urandom(11 << 20)
fs.mkdir("data")
with fs.open("data/a/b/large", "wb", block_size=5 << 20) as f:
    f.write(data[:6 << 20])
    f.write(data[6 << 20:])
with fs.open("data/a/b/large", "ab") as f:
    f.write(b"more")
fs.pipe("data/a/small", b"small")
assert (mounted / "data/a/b/large").read_bytes() == data + b"more"
(mounted / "data/a/mounted").write_bytes(data)
fs.invalidate_cache()
assert fs.cat_file("data/a/mounted", start=7, end=900_000) == data[7:900_000]
fs.copy("data/a", "data/z", recursive=True)
fs.rm("data/a", recursive=True)
fs.mv("data/z/small", "data/z/tiny")
assert fs.find("data") == ["data/z/b/large", "data/z/mounted", "data/z/tiny"], fs.find("data")
assert os.listdir(mounted / "data") == ["z"]
"""
PYARROW = """
import os, sys, pyarrow, pyarrow.dataset, pyarrow.fs, pyarrow.parquet
fs, mounted = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"], allow_bucket_creation=True), sys.argv[1]
table = pyarrow.table({"n": range(20_000), "year": [2000 + n % 4 for n in range(20_000)], "kind": ["ab"[n % 3 > 0] for n in range(20_000)]})
def same(path, filesystem=None):
    read = pyarrow.dataset.dataset(path, filesystem=filesystem, partitioning="hive").to_table().sort_by("n")
    assert read.to_pydict() == table.to_pydict(), path
fs.create_dir("lake")
for _ in range(2):
    pyarrow.parquet.write_to_dataset(table, "lake/set", ["year", "kind"], fs, existing_data_behavior="delete_matching")
same("lake/set", fs)
same(mounted + "/lake/set")
pyarrow.parquet.write_to_dataset(table, mounted + "/lake/mounted", ["year", "kind"])
same("lake/mounted", fs)
fs.delete_dir("lake/set")
assert [one.path for one in fs.get_file_info(pyarrow.fs.FileSelector("lake"))] == ["lake/mounted"]
"""


@promise
def s3fs_and_pyarrow_share_their_files_with_a_mount():
    with Cluster(disks=6, shards=2) as c, Gateway(c) as gateway:
        key, point = s3_key(c, "lab"), c.mount()
        for program in (S3FS, PYARROW):
            run_client(c, gateway, key, "s3-data-clients", "/usr/bin/python3", "-c", program, point)
        c.skua("admin", "fsck")


main()
