"""Gives open files of the cluster of SKUA_CONFIG to pandas, NumPy and tarfile, while local files have the same paths.
python_test.py runs it with current releases, and programs_long.py with those of Debian 12."""
import io
import pathlib
import tarfile
import tempfile

import numpy
import pandas
import skuafs

fs, table = skuafs.SkuaFileSystem(), pandas.DataFrame({"n": [1, 2]})


def pack(f):
    with tarfile.open(fileobj=f, mode="w") as archive:
        archive.add(local, "member")    # It leaves out a file that it takes for the archive.


with tempfile.TemporaryDirectory(prefix="skua-test-") as folder:
    (local := pathlib.Path(folder, "both")).write_bytes(b"precious")
    for write, is_right in ((table.to_parquet, lambda f: pandas.read_parquet(f).equals(table)),
                            (table.to_feather, lambda f: pandas.read_feather(f).equals(table)),
                            (table.to_csv, lambda f: pandas.read_csv(f, index_col=0).equals(table)),
                            (lambda f: numpy.save(f, table.n), lambda f: list(numpy.load(f)) == [1, 2]),
                            (pack, lambda f: tarfile.open(fileobj=f).getnames() == ["member"])):
        for writing, reading in (("wb", "rb"), ("w+b", "r+b")):
            with fs.open(local, writing) as f:
                write(f)
            with fs.open(local, reading) as f:
                assert local.read_bytes() == b"precious" and is_right(f), write
    for mode, compression in (("rb", None), ("r", None), ("r+b", None), ("ab", None), ("w", None), ("wb", "gzip"), ("w", "gzip")):
        with fs.open(local, mode, compression=compression) as f:
            for layer in (f, getattr(f, "buffer", f), getattr(f, "raw", f)):
                assert isinstance(layer, io.IOBase) and not hasattr(layer, "name"), mode
                assert not isinstance(layer, (io.FileIO, io.BufferedReader, io.BufferedWriter, io.BufferedRandom)), mode
