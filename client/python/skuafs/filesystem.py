"""The fsspec file system for skua://."""
from __future__ import annotations

import collections
import contextlib
import ctypes
import errno
import functools
import glob
import operator
import os
import posixpath
import shutil
import stat
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timezone
from typing import Any, NamedTuple, TypeVar, Union, cast

from fsspec import AbstractFileSystem  # type: ignore[import]
from fsspec.compression import compr  # type: ignore[import]
from fsspec.core import get_compression  # type: ignore[import]
from fsspec.utils import stringify_path  # type: ignore[import]

from . import _library
from ._library import NOFOLLOW, TO_THE_END, Entry, Range, Stat, Time
from .files import CachedFile, RawFile, SkuaFile, flags_of
from .transactions import Transaction, draft_for, is_draft

Path = Union[str, "os.PathLike[str]"]
T = TypeVar("T")
Info = dict[str, Any]
_TRIES_ON_REWRITES, _ENTRIES_AT_ONCE, _LONGEST_VALUE = 20, 256, 64 << 10
_OUTAGES = errno.ETIMEDOUT, errno.EIO, errno.ENOTCONN, errno.ESTALE  # Callers of cat() would take the files for missing.


class Version(NamedTuple):
    """A past version of a path."""
    number: int
    size: int
    is_directory: bool
    modified: datetime
    ended: datetime
    purged: datetime


class Snapshot(NamedTuple):
    name: str
    taken: datetime


class _Wanted(NamedTuple):
    """A slice of a file."""
    path: str
    start: int
    end: int | None

    def needs_size(self) -> bool:
        return self.end is not None and min(self.start, self.end) < 0

    def as_range(self, file_size: int) -> Range:
        start, end = slice(self.start, self.end).indices(file_size)[:2] if self.needs_size() else (self.start, self.end)
        size = TO_THE_END if end is None else max(0, min(end - start, TO_THE_END))
        return Range(0, _library.encode(self.path), max(-TO_THE_END, min(start, TO_THE_END)), size)


def _when(moment: Time) -> datetime:
    return datetime.fromtimestamp(float(moment), timezone.utc)


def _described(path: str, attributes: Stat) -> Info:
    mode = attributes.mode
    kind = "file" if stat.S_ISREG(mode) else "directory" if stat.S_ISDIR(mode) else "other"
    return {"name": path, "size": attributes.size, "type": kind, "islink": stat.S_ISLNK(mode), "mode": mode, "uid": attributes.uid,
            "gid": attributes.gid, "ino": attributes.inode, "nlink": attributes.links, "mtime": float(attributes.mtime),
            "ctime": float(attributes.ctime)}


class _Listed(str):
    """A path from ls(). Callers that expect fsspec's default, such as DuckDB, can also look up the keys of info() in it."""
    __slots__ = ("_attributes", "_fs")
    _attributes: bytes
    _fs: SkuaFileSystem

    def __new__(cls, fs: SkuaFileSystem, path: str, attributes: Stat) -> _Listed:
        listed = super().__new__(cls, path)
        listed._fs, listed._attributes = fs, bytes(attributes)
        return listed

    def _details(self) -> Info:
        return self._fs._info(str(self), Stat.from_buffer_copy(self._attributes))

    def __getitem__(self, key: Any) -> Any:
        return self._details()[key] if isinstance(key, str) else super().__getitem__(key)

    def get(self, key: str, default: Any = None) -> Any:
        return self._details().get(key, default)

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return str, (str(self),)


class SkuaFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """A SkuaFS cluster. Any number of threads may use it, it survives fork, and it can be pickled.

    config:     the path of a skua.conf; by default it is searched as by the command `skua`
    timeout:    the seconds for which a request waits for servers that are away; then it raises TimeoutError
    auto_mkdir: whether writing a file makes its missing directories, as programs expect of an object store
    """
    protocol = "skua"
    root_marker = "/"

    def __init__(self, config: Path | None = None, timeout: float | None = None, auto_mkdir: bool = True, **options: Any) -> None:
        if unknown := set(options) - {"use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous", "loop"}:
            raise TypeError(f"SkuaFileSystem has no option {min(unknown)!r}; it has config, timeout and auto_mkdir")
        super().__init__()
        self.auto_mkdir, self._threads = auto_mkdir, threading.local()
        self._connection = _library.shared_connection(None if config is None else os.path.expanduser(config), timeout)
        self._call = self._connection.call

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        return "/" + stringify_path(path).removeprefix("skua:").strip("/")

    # --- transactions ---

    @property
    def transaction(self) -> Transaction:
        """The files that this thread opens for writing in `with fs.transaction:` get their names when the block succeeds."""
        own: Transaction | None = getattr(self._threads, "transaction", None)
        if own is None or own.pid != os.getpid():
            own = self._threads.transaction = Transaction()
        return own

    # fsspec reads this, and sets it only in its constructor and in the code that Transaction replaces.
    _intrans = property(operator.attrgetter("transaction.active"), lambda self, value: None)

    def start_transaction(self) -> Transaction:
        self.transaction.start()
        return self.transaction

    def end_transaction(self) -> None:
        self.transaction.complete()

    def invalidate_cache(self, path: Path | None = None) -> None:
        """There is no cache of listings."""

    # --- names ---

    def _stat(self, path: str, flags: int = 0) -> Stat:
        attributes = Stat()
        self._call("stat", path, flags, attributes)
        return attributes

    def _info(self, path: str, attributes: Stat) -> Info:
        """As in fsspec's local file system, a link has the size of its target, and no walk follows it."""
        info = _described(path, attributes)
        if info["islink"]:
            info["destination"] = self.readlink(path)
            if (target := self._stat_if_there(path)) and stat.S_ISREG(target.mode):
                info.update(_described(path, target), islink=True)
        return info

    def _stat_if_there(self, path: str, flags: int = 0) -> Stat | None:
        """Unlike fsspec's default, it does not take a cluster that is away for a missing file."""
        try:
            return self._stat(path, flags)
        except OSError as e:
            if e.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG):
                return None
            raise

    def info(self, path: Path, **kwargs: Any) -> Info:
        name: str = self._strip_protocol(path)
        attributes = self._stat(name, NOFOLLOW)
        if stat.S_ISLNK(attributes.mode):
            return {**_described(name, self._stat(name)), "islink": True, "destination": self.readlink(name)}
        return _described(name, attributes)

    def exists(self, path: Path, **kwargs: Any) -> bool:
        return self._stat_if_there(self._strip_protocol(path)) is not None

    def lexists(self, path: Path, **kwargs: Any) -> bool:
        return self._stat_if_there(self._strip_protocol(path), NOFOLLOW) is not None

    def isdir(self, path: Path) -> bool:
        return stat.S_ISDIR((self._stat_if_there(self._strip_protocol(path)) or Stat()).mode)

    def isfile(self, path: Path) -> bool:
        return stat.S_ISREG((self._stat_if_there(self._strip_protocol(path)) or Stat()).mode)

    def modified(self, path: Path) -> datetime:
        return _when(self._stat(self._strip_protocol(path)).mtime)

    def _entries(self, path: str) -> Iterator[tuple[str, Stat]]:
        """Each Stat is valid until the next one."""
        directory, entries = self._call("opendir", path), (Entry * _ENTRIES_AT_ONCE)()
        try:
            while count := self._call("readdir", directory, entries, len(entries), path=path):
                for entry in entries[:count]:
                    yield posixpath.join(path, os.fsdecode(entry.name)), entry.attributes
        finally:
            self._call("close", directory, path=path)

    def ls(self, path: Path, detail: bool | None = None, **kwargs: Any) -> list[Any]:
        """By default, the results are paths in which the keys of info() can be looked up, too. Drafts are left out."""
        name: str = self._strip_protocol(path)

        def shown(child: str, attributes: Stat) -> Any:
            return _Listed(self, child, attributes) if detail is None else self._info(child, attributes) if detail else child
        try:
            found = [shown(*entry) for entry in self._entries(name) if not is_draft(entry[0])]
        except NotADirectoryError:
            return [shown(name, self._stat(name, NOFOLLOW))]
        return sorted(found, key=operator.itemgetter("name") if detail else None)

    def find(self, path: Path, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any) -> Any:
        """With both `withdirs` and `detail`, the keys begin as `path` does: with a slash, with skua:// or with neither. pyarrow
        asks in this way, and refuses other results."""
        found = super().find(path, maxdepth, withdirs, detail, **kwargs)
        given, top = stringify_path(path).rstrip("/"), self._strip_protocol(path)
        if withdirs and detail and top != "/":
            return {given + name.removeprefix(top): info for name, info in found.items()}
        return found

    def du(self, path: Path, total: bool = True, maxdepth: int | None = None, withdirs: bool = False, **kwargs: Any) -> Any:
        """The sizes are those of ls(), so a link that leads nowhere is no error."""
        found = self.find(self._strip_protocol(path), maxdepth, withdirs, True, **kwargs)
        sizes = {name: (info or self.info(name))["size"] for name, info in found.items()}
        return sum(sizes.values()) if total else sizes

    def walk(self, path: Path, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None, **kwargs: Any) -> Iterator[Any]:
        """By default it passes over directories that are gone, and raises other errors: a data set must not silently shrink."""
        def unless_gone(error: OSError) -> None:
            if not isinstance(error, (FileNotFoundError, NotADirectoryError)):
                raise error
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")
        # fsspec's walk() forgets `on_error` below the first level, so it gets one level at a time.
        for top, directories, files in super().walk(path, 1, True, on_error or unless_gone, **kwargs):
            if topdown:
                yield top, directories, files
            for name in list(directories) if maxdepth != 1 else ():
                yield from self.walk(posixpath.join(top, name), maxdepth and maxdepth - 1, topdown, on_error, **kwargs)
            if not topdown:
                yield top, directories, files

    def _with_parents(self, path: str, wanted: bool, make: Callable[[], T]) -> T:
        try:
            return make()
        except FileNotFoundError:
            if not wanted or path == "/":
                raise
        self.makedirs(posixpath.dirname(path), exist_ok=True)
        return make()

    def mkdir(self, path: Path, create_parents: bool = True, **kwargs: Any) -> None:
        name: str = self._strip_protocol(path)
        self._with_parents(name, create_parents, lambda: self._call("mkdir", name, kwargs.get("mode", 0o777)))

    def makedirs(self, path: Path, exist_ok: bool = False) -> None:
        try:
            self.mkdir(path)
        except FileExistsError:
            if not exist_ok or not self.isdir(path):
                raise

    def rmdir(self, path: Path) -> None:
        self._call("rmdir", self._strip_protocol(path))

    def rm_file(self, path: Path) -> None:
        self._call("unlink", self._strip_protocol(path))

    def rm(self, path: Path | list[Path], recursive: bool = False, maxdepth: int | None = None) -> None:
        """It removes a symbolic link itself. Past versions keep what it removes for a while."""
        for match in reversed(self._matches(path)):
            if posixpath.basename(match) in (".", ".."):
                raise OSError(errno.EINVAL, "the path must end with a name", match)
            self._remove(match, (maxdepth or TO_THE_END) if recursive else None)

    def _matches(self, path: Path | list[Path]) -> list[str]:
        """In order. A name that exists is no pattern, and an empty one does not mean the root."""
        found: set[str] = set()
        for one in path if isinstance(path, list) else [path]:
            if one == "":
                raise FileNotFoundError(errno.ENOENT, "the path is empty")
            name: str = self._strip_protocol(one)
            found.update(self.expand_path(name) if glob.has_magic(name) and not self.lexists(name) else [name])
        return sorted(found)

    def _remove(self, path: str, depth: int | None) -> None:
        if depth is None or not stat.S_ISDIR(self._stat(path, NOFOLLOW).mode):
            return self.rm_file(path)
        for child, is_directory in [(name, stat.S_ISDIR(one.mode)) for name, one in self._entries(path)] if depth > 0 else ():
            self._remove(child, depth - 1 if is_directory else None)
        if path != "/":
            self.rmdir(path)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Renames to `path2`, or into it if it is a directory or ends with a slash, or if `path1` is a pattern. As in cp(), a
        directory with a slash at its end means its contents: they join those of `path2`, and the directory goes."""
        if maxdepth is not None:
            raise ValueError("mv renames whole directories, so it has no maxdepth")
        emptied: list[str] = []
        if isinstance(path1, list) and isinstance(path2, list):
            if len(path1) != len(path2):
                raise ValueError("the two lists of paths differ in length")
            moves = list(zip(self._strip_protocol(path1), self._strip_protocol(path2)))
        else:
            sources, target = self._matches(path1), self._strip_protocol(path2)
            pattern = not set(sources) <= set(self._strip_protocol(path1 if isinstance(path1, list) else [path1]))
            if not pattern and isinstance(path1, str) and path1.endswith("/") and stat.S_ISDIR(self._stat(sources[0], NOFOLLOW).mode):
                moves = list(self._merge(sources[0], target, emptied))
            else:
                into = sources != [target] and (pattern or len(sources) > 1 or stringify_path(path2).endswith("/") or self.isdir(target))
                moves = [(source, posixpath.join(target, posixpath.basename(source)) if into else target) for source in sources]
        for target, count in collections.Counter(target for _, target in moves).most_common(1):
            if count > 1:
                raise FileExistsError(errno.EEXIST, f"{count} files would get this name, so none was moved", target)
        for source, target in moves:
            self._stat(source, NOFOLLOW)
            self._with_parents(target, self.auto_mkdir, functools.partial(self._call, "rename", source, target, 0))
        for directory in emptied:
            self.rmdir(directory)

    def _merge(self, source: str, target: str, emptied: list[str], entered: tuple[int, ...] = ()) -> Iterator[tuple[str, str]]:
        """The renames that bring the contents of a directory to `target`. `emptied` gets the directories that remain."""
        there, own = self._stat_if_there(target), self._stat(source).inode
        if there is None or not stat.S_ISDIR(there.mode):
            yield source, target
        elif there.inode != own or entered:
            entered += (own,)
            if there.inode in entered or target.startswith(source.rstrip("/") + "/"):
                raise OSError(errno.EINVAL, "a directory cannot be merged with a part of itself, so nothing was moved", target)
            for child, is_directory in [(name, stat.S_ISDIR(one.mode)) for name, one in self._entries(source)]:
                new = posixpath.join(target, posixpath.basename(child))
                yield from self._merge(child, new, emptied, entered) if is_directory else [(child, new)]
            emptied.append(source)

    def symlink(self, target: str, path: Path) -> None:
        self._call("symlink", target, self._strip_protocol(path))

    def link(self, existing: Path, path: Path) -> None:
        self._call("link", self._strip_protocol(existing), self._strip_protocol(path))

    def readlink(self, path: Path) -> str:
        return os.fsdecode(self._bytes_of("readlink", self._strip_protocol(path)))

    # --- attributes ---

    def _bytes_of(self, name: str, *arguments: str) -> bytes:
        room = ctypes.create_string_buffer(_LONGEST_VALUE)
        return ctypes.string_at(room, self._call(name, *arguments, room, len(room)))

    def chmod(self, path: Path, mode: int) -> None:
        self._call("chmod", self._strip_protocol(path), mode)

    def touch(self, path: Path, truncate: bool = True, **kwargs: Any) -> None:
        if truncate or not self.exists(path):
            self.open(path, "wb" if truncate else "ab").close()
        else:
            now = Time(*divmod(time.time_ns(), 10**9))
            self._call("set_times", self._strip_protocol(path), 0, now, now)

    def getxattr(self, path: Path, name: str) -> bytes:
        return self._bytes_of("get_xattr", self._strip_protocol(path), name)

    def listxattr(self, path: Path) -> list[str]:
        return os.fsdecode(self._bytes_of("list_xattrs", self._strip_protocol(path))).split("\0")[:-1]

    def setxattr(self, path: Path, name: str, value: bytes) -> None:
        value = bytes(memoryview(value))
        self._call("set_xattr", self._strip_protocol(path), name, value, len(value), 0)

    def removexattr(self, path: Path, name: str) -> None:
        self._call("remove_xattr", self._strip_protocol(path), name)

    # --- bytes ---

    def open(self, path: Path, mode: str = "rb", block_size: int | None = None, cache_options: Any = None, compression: str | None = None,
             **kwargs: Any) -> Any:
        """As in fsspec. With any compression and in text mode, closing the result stores the file, or raises the reason."""
        if "r" in mode and ("+" not in mode or compression):
            return super().open(path, mode, block_size, cache_options, compression, **kwargs)
        compression = get_compression(self._strip_protocol(path), compression)  # A wrong name must not empty the file.
        text_options = None
        if "b" not in mode:
            text_options = {key: kwargs.pop(key) for key in ("encoding", "errors", "newline") if key in kwargs}
            mode = mode.replace("t", "") + "b"
        return super().open(path, mode, block_size, cache_options, **kwargs)._wrapped(compression and compr[compression], text_options)

    def _open(self, path: str, mode: str = "rb", block_size: int | None = None, autocommit: bool = True, cache_options: Any = None,
              cache_type: str | None = None, **kwargs: Any) -> SkuaFile | CachedFile:
        if cache_type and mode == "rb":
            raw = RawFile(self._connection, path, os.O_RDONLY)
            return CachedFile(self, raw, block_size=block_size, cache_type=cache_type, cache_options=cache_options)
        written = path
        if not autocommit and mode != "rb":
            if mode[0] not in "wx":
                raise ValueError("a transaction can only write whole files")
            written = draft_for(path)
        raw = self._with_parents(path, self.auto_mkdir and "r" not in mode, lambda: RawFile(self._connection, written, flags_of(mode)))
        file = SkuaFile(self, raw, path, mode)
        if written != path:
            try:
                self._copy_access(path, written)
            except BaseException:
                file.discard()
                raise
        return file

    def _copy_access(self, path: str, draft: str) -> None:
        """Gives an empty draft what the file that it will replace would keep if it were overwritten."""
        old = self._stat_if_there(path)
        if old is None or not stat.S_ISREG(old.mode):
            return
        with contextlib.suppress(PermissionError):
            self._call("chown", draft, 0, old.uid, old.gid)
        self.chmod(draft, old.mode & 0o777)
        kept = set(self.listxattr(path)) - {"security.capability"}
        for name in set(self.listxattr(draft)) - kept:  # The draft may have inherited an ACL from its directory.
            self.removexattr(draft, name)
        for name in sorted(kept):
            self.setxattr(draft, name, self.getxattr(path, name))

    def cp_file(self, path1: Path, path2: Path, **kwargs: Any) -> None:
        source = self._stat(self._strip_protocol(path1))
        if stat.S_ISDIR(source.mode):
            return self.makedirs(path2, exist_ok=True)
        if source.inode == (self._stat_if_there(self._strip_protocol(path2)) or Stat()).inode:
            raise shutil.SameFileError(f"{path1!r} and {path2!r} are the same file")
        with self.open(path1, "rb") as reader, self.open(path2, "wb") as writer:
            shutil.copyfileobj(reader, writer, self.blocksize)

    def pipe_file(self, path: Path, value: bytes, mode: str = "overwrite", **kwargs: Any) -> None:
        data = memoryview(value)  # A value of the wrong type must not empty the file.
        with self.open(path, "xb" if mode == "create" else "wb") as f:
            f.write(data if data.c_contiguous else data.tobytes())

    def cat_file(self, path: Path, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        (data,) = self.cat_ranges([path], [start], [end], on_error="raise")
        return cast(bytes, data)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", start: int | None = None, end: int | None = None,
            **kwargs: Any) -> Any:
        """Reads many files at once."""
        path = list(path) if isinstance(path, (tuple, set)) else path
        if isinstance(path, list) and not path:
            return {}
        paths = self._matches(path)
        if recursive:
            paths = sorted({name for top in paths for name in self.find(top, kwargs.get("maxdepth")) or [top]})
        if not isinstance(path, list) and paths == [self._strip_protocol(path)] and not recursive:
            return self.cat_file(paths[0], start, end)
        read = zip(paths, self.cat_ranges(paths, start, end))
        found = {name: one for name, one in read if not (recursive and isinstance(one, IsADirectoryError))}
        for one in found.values() if on_error == "raise" else ():
            if isinstance(one, OSError):
                raise one
        if not isinstance(path, list) and list(found) == [self._strip_protocol(path)]:
            return found.popitem()[1]
        return {name: one for name, one in found.items() if on_error == "return" or not isinstance(one, OSError)}

    def cat_ranges(self, paths: Sequence[Path], starts: Any, ends: Any, max_gap: int | None = None, on_error: str = "return",
                   **kwargs: Any) -> list[bytes | OSError]:
        """Reads many ranges at once. `starts` and `ends` are lists or single values, and count as those of a slice."""
        if isinstance(paths, str):
            raise TypeError("paths must be a list")
        starts, ends = ([one] * len(paths) if one is None or not hasattr(one, "__len__") else one for one in (starts, ends))
        if not len(paths) == len(starts) == len(ends):
            raise ValueError("paths, starts and ends differ in length")
        wanted = [_Wanted(self._strip_protocol(path), operator.index(start or 0), None if end is None else operator.index(end))
                  for path, start, end in zip(paths, starts, ends)]
        results = self._read_many(wanted)
        for _ in range(_TRIES_ON_REWRITES):
            if not (rewritten := {one.filename for one in results if isinstance(one, OSError) and one.errno == errno.ESTALE}):
                break
            again = [n for n, one in enumerate(wanted) if one.path in rewritten]
            for n, result in zip(again, self._read_many([wanted[n] for n in again])):
                results[n] = result
        for result in results:
            if isinstance(result, OSError) and (on_error != "return" or result.errno in _OUTAGES):
                raise result
        return results

    def _read_many(self, wanted: list[_Wanted]) -> list[bytes | OSError]:
        sizes = {path: (self._stat_if_there(path) or Stat()).size for path in {one.path for one in wanted if one.needs_size()}}
        # A range around the last byte shows whether the file that the batch opens still has that size.
        asked = wanted + [_Wanted(path, max(0, size - 1), size + 1) for path, size in sizes.items()]
        ranges = (Range * len(asked))(*(one.as_range(sizes.get(one.path, 0)) for one in asked))
        first, read = self._connection.read_many(ranges)
        results: list[bytes | OSError] = list(read)
        for n, one in enumerate(ranges) if first else ():
            if one.result < 0:  # The library has a message only for the first error.
                results[n] = OSError(-one.result, getattr(first, "strerror", None) or os.strerror(-one.result), asked[n].path)
                first = None
        failures = {}
        for (path, size), last in zip(sizes.items(), results[len(wanted):]):
            if isinstance(last, OSError):
                failures[path] = last
            elif len(last) != min(size, 1):
                failures[path] = OSError(errno.ESTALE, "the file's size changed while it was being read; read it again", path)
        return [failures.get(one.path, result) if isinstance(result, bytes) else result for one, result in zip(wanted, results)]

    # --- past versions and snapshots ---

    @contextlib.contextmanager
    def _array(self, name: str, path: Path, kind: Any) -> Iterator[Any]:
        array = ctypes.POINTER(kind)()
        count = self._call(name, self._strip_protocol(path), array)
        try:
            yield array[:count]
        finally:
            _library.free(array)

    def versions(self, path: Path) -> list[Version]:
        with self._array("versions", path, _library.Version) as found:
            return [Version(v.number, v.size, bool(v.is_directory), _when(v.mtime), _when(v.ended), _when(v.purged)) for v in found]

    def undelete(self, path: Path, number: int = 0, to: Path | None = None) -> None:
        """Restores a version under the free name `to`, or in its own place. Number 0 means the name that was removed last."""
        self._call("undelete", self._strip_protocol(path), number, None if to is None else self._strip_protocol(to))

    def snapshots(self, volume: Path = "/") -> list[Snapshot]:
        """The files of a snapshot are in DIRECTORY/.snapshots/NAME."""
        with self._array("snapshots", volume, _library.Snapshot) as found:
            return [Snapshot(os.fsdecode(one.name), _when(one.taken)) for one in found]

    def create_snapshot(self, volume: Path, name: str) -> None:
        self._call("create_snapshot", self._strip_protocol(volume), name)

    def delete_snapshot(self, volume: Path, name: str) -> None:
        self._call("delete_snapshot", self._strip_protocol(volume), name)
