"""Open files."""
from __future__ import annotations

import atexit
import errno
import io
import operator
import os
import threading
import time
from typing import TYPE_CHECKING, Any

from fsspec.spec import AbstractBufferedFile  # type: ignore[import]

from . import _library
from ._library import Connection, Stat, memory_of

if TYPE_CHECKING:
    from .filesystem import SkuaFileSystem

_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "a": os.O_CREAT | os.O_APPEND, "x": os.O_CREAT | os.O_EXCL}
# The library reads ahead by itself, so this buffer only saves calls.
_READ_BUFFER, _WRITE_BUFFER = 32 << 10, 1 << 20
_ALLOCATED_BLINDLY = 16 << 20
_read_by_threads: set[int] = set()  # open files


@atexit.register
def _let_threads_close() -> None:
    """pyarrow closes a file on a thread of its own after the read has returned, and aborts if the interpreter ends meanwhile."""
    until = time.monotonic() + 1
    while _read_by_threads and time.monotonic() < until:
        time.sleep(0.02)


def flags_of(mode: str) -> int:
    kind = mode.replace("b", "", 1).replace("+", "", 1)
    if kind not in _FLAGS:
        raise ValueError(f"invalid mode: {mode!r}")
    return _FLAGS[kind] | (os.O_RDWR if "+" in mode else os.O_RDONLY if kind == "r" else os.O_WRONLY)


def _checked(offset: int) -> int:
    if not 0 <= offset <= _library.TO_THE_END:
        raise OSError(errno.EINVAL, f"{offset} is not an offset in a file")
    return offset


def _identity(file: Stat) -> tuple[int, ...]:
    """A file in a snapshot has another inode number in each process, but its attributes never change."""
    return (file.size, file.ctime.seconds, file.ctime.nanoseconds) if file.inode >> 63 else (file.inode,)


class RawFile(io.RawIOBase):
    """A file without a buffer. After fork, one that only reads opens itself again."""
    _file = 0
    _appended = _appending = False

    def __init__(self, connection: Connection, path: str, flags: int) -> None:
        self.name, self._connection, self._flags, self._position = path, connection, flags, 0
        self._pid, self._file = os.getpid(), connection.call("open", path, flags, 0o666)
        self._identity = _identity(self.stat())
        if flags & os.O_APPEND:
            self.seek(0, os.SEEK_END)

    def call(self, name: str, *arguments: Any) -> int:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        if self._pid != os.getpid() and not self.writable():
            self._open_again()
        return self._connection.call(name, self._file, *arguments, path=self.name)

    def _open_again(self) -> None:
        again = RawFile(self._connection, self.name, self._flags)
        with again:
            if again._identity != self._identity:
                raise OSError(errno.ESTALE, "the file was replaced since the parent process opened it", self.name)
            self._pid, self._file, again._file = again._pid, again._file, 0

    def stat(self) -> Stat:
        attributes = Stat()
        self.call("fstat", attributes)
        return attributes

    def readable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_WRONLY

    def writable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_RDONLY

    def seekable(self) -> bool:
        return True

    def tell(self) -> int:
        if self._appended:
            self._position, self._appended = self.stat().size, False
        return self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        if whence not in (os.SEEK_SET, os.SEEK_CUR, os.SEEK_END):
            raise ValueError(f"invalid whence: {whence}")
        base = self.stat().size if whence == os.SEEK_END else self.tell() if whence == os.SEEK_CUR else 0
        self._position, self._appended = _checked(base + operator.index(offset)), False
        return self._position

    def _read(self, address: int, size: int, offset: int) -> int:
        got = self.call("read", address, size, offset)
        if threading.get_ident() != threading.main_thread().ident:
            _read_by_threads.add(self._file)
        return got

    def read_at(self, offset: int, size: int) -> bytes:
        """It neither uses nor moves the position."""
        blank, address = _library.blank_bytes(size)
        return blank[:self._read(address, size, offset)]

    def readinto(self, buffer: Any) -> int:
        with memory_of(buffer, writable=True) as (address, size):
            got = self._read(address, size, self.tell())
        self._position += got
        return got

    def write(self, data: Any) -> int:
        # After an exception the buffer offers the same bytes again, and an append would then store them twice.
        if self._appending:
            raise OSError(errno.EIO, "an earlier append has failed or was interrupted, and may have been written in part", self.name)
        with memory_of(data, writable=False) as (address, size):
            self._appending = self._flags & os.O_APPEND != 0
            self.call("write", address, size, self._position)
        self._position, self._appended, self._appending = self._position + size, self._appending, False
        return size

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else _checked(size)
        self.call("truncate", size)
        return size

    def close(self) -> None:
        file, self._file = self._file, 0
        super().close()
        try:
            if file and self._pid == os.getpid():
                self._connection.call("close", file, path=self.name)
        finally:
            _read_by_threads.discard(file)


class SkuaFile(io.BufferedIOBase):
    """What SkuaFileSystem.open() returns in a binary mode. Other clients see changes after sync() or close()."""
    raw: RawFile
    fs: SkuaFileSystem
    path: str
    mode: str
    _draft: str | None = None

    @property
    def size(self) -> int:
        self.flush()
        return int(self.raw.stat().size)

    def sync(self) -> None:
        """Makes the changes durable."""
        self.flush()
        self.raw.call("sync")

    def lock(self, shared: bool = False, wait: bool = True) -> None:
        """Like flock() on a mount. Without `wait`, a lock that is taken raises BlockingIOError."""
        self.flush()
        self.raw.call("lock", (_library.SHARED if shared else _library.EXCLUSIVE) | (_library.WAIT if wait else 0))
        if self.readable():  # The buffer may have bytes from before the lock.
            position = self.tell()
            self.seek(0, os.SEEK_END)
            self.seek(position)

    def unlock(self) -> None:
        self.flush()
        self.raw.call("lock", _library.UNLOCK)

    def commit(self) -> None:
        """In a transaction, gives the file its name."""
        self.close()
        if self._draft:
            self.raw._connection.call("rename", self._draft, self.path, int("x" in self.mode))
            self._draft = None

    def discard(self) -> None:
        """In a transaction, removes the file."""
        self.close()
        if self._draft:
            self.fs.rm_file(self._draft)
            self._draft = None


class _ReadsAtOnce:
    """Python's own read() splits a size at a multiple of its buffer. The library would take the two parts for a sequential
    reader, and read four times as much ahead."""

    def read(self: Any, size: int | None = -1) -> bytes:
        size = -1 if size is None else operator.index(size)
        if size == -1 or size > _ALLOCATED_BLINDLY:
            left: int = max(0, self.size - self.tell())
            size = left if size == -1 else min(size, left)
        data = b""
        if size <= _READ_BUFFER:
            data = super().read(size)  # type: ignore[misc]
            return data
        self.flush()
        start = self.seek(size, os.SEEK_CUR) - size  # This is atomic, so no other thread gets these bytes.
        try:
            data = self.raw.read_at(start, size)
        finally:
            if len(data) < size:
                self.seek(len(data) - size, os.SEEK_CUR)
        return data


class _Reader(_ReadsAtOnce, io.BufferedReader, SkuaFile):  # type: ignore[misc]
    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return _reopened, (self.fs, self.path, self.tell(), self.raw._identity)


class _Writer(io.BufferedWriter, SkuaFile):  # type: ignore[misc]
    pass


class _Editor(_ReadsAtOnce, io.BufferedRandom, SkuaFile):  # type: ignore[misc]
    pass


class CachedFile(AbstractBufferedFile):  # type: ignore[misc]
    """A file that reads through one of fsspec's caches, for callers that name a `cache_type`, such as `blockcache::`."""

    def __init__(self, fs: SkuaFileSystem, file: RawFile, **options: Any) -> None:
        self.raw, self._options = file, options
        super().__init__(fs, file.name, size=file.stat().size, **options)

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopened, (self.fs, self.path, self.tell(), self.raw._identity, self._options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self.raw.read_at(start, max(0, min(end, self.size) - start))

    def close(self) -> None:
        super().close()
        self.raw.close()


def open_file(fs: SkuaFileSystem, connection: Connection, path: str, mode: str, draft: str | None) -> SkuaFile:
    """With a `draft`, the file has that name until commit()."""
    raw = RawFile(connection, draft or path, flags_of(mode))
    raw.mode = mode  # type: ignore[attr-defined]
    kind: Any = _Editor if "+" in mode else _Reader if "r" in mode else _Writer
    file: SkuaFile = kind(raw, _READ_BUFFER if raw.readable() else _WRITE_BUFFER)
    file.fs, file.path, file._draft = fs, path, draft
    return file


def _reopened(fs: SkuaFileSystem, path: str, position: int, identity: tuple[int, ...], options: dict[str, Any] | None = None) -> Any:
    file = fs.open(path, "rb", **(options or {}))
    if file.raw._identity != identity:
        file.close()
        raise OSError(errno.ESTALE, "the file was replaced since it was pickled", path)
    file.seek(position)
    return file
