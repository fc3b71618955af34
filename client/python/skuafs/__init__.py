"""SkuaFS for Python, without a mount. URLs such as skua://data/x.parquet work wherever fsspec's do.

    import skuafs
    fs = skuafs.SkuaFileSystem()        # finds skua.conf as the command `skua` does
    with fs.open("/data/notes.txt", "w") as f:
        f.write("hello")
"""
import fsspec  # type: ignore[import]

from ._library import release
from .files import SkuaFile
from .filesystem import SkuaFileSystem, Snapshot, Version

__all__ = ["SkuaFile", "SkuaFileSystem", "Snapshot", "Version"]
__version__ = release()

fsspec.register_implementation("skua", SkuaFileSystem, clobber=True)
