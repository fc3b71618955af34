"""Open files. None of them has a `name`, or is one of Python's own buffered files: pandas, NumPy and others would take it for a
local file, and use that one instead.

    TextFile -> CompressedFile -> SkuaFile -> Python's buffer -> RawFile        the first two only if they are asked for
"""
from __future__ import annotations

import atexit
import contextlib
import errno
import io
import logging
import operator
import os
import threading
import time
from typing import TYPE_CHECKING, Any, cast

from fsspec.spec import AbstractBufferedFile  # type: ignore[import]

from . import _library
from ._library import Connection, Stat, ctrl_c, hurry, memory_of

if TYPE_CHECKING:
    from .filesystem import SkuaFileSystem

_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "a": os.O_CREAT | os.O_APPEND, "x": os.O_CREAT | os.O_EXCL}
# The library reads ahead by itself, so this buffer only saves calls.
_READ_BUFFER, _WRITE_BUFFER = 32 << 10, 1 << 20
_ALLOCATED_BLINDLY = 16 << 20
_log = logging.getLogger("skuafs")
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


class RawFile(io.RawIOBase):
    """A file without a buffer. After fork, one that only reads opens itself again."""
    _file = 0
    _appended = _appending = False
    interrupted = False  # by the Ctrl-C that is being handled
    failure: tuple[Any, ...] = ()  # the arguments of the first OSError that has lost bytes

    def __init__(self, connection: Connection, path: str, flags: int) -> None:
        self.path, self.connection, self._flags, self._position = path, connection, flags, 0
        self._pid, self._file = os.getpid(), connection.call("open", path, flags, 0o666)
        self.inode: int = self.stat().inode
        if flags & os.O_APPEND:
            self.seek(0, os.SEEK_END)

    def call(self, name: str, *arguments: Any) -> int:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        if self._pid != os.getpid() and not self.writable():
            self._open_again()
        return self._call(name, self._file, *arguments)

    def _call(self, name: str, *arguments: Any) -> int:
        """After Ctrl-C, each layer above tries to store its bytes once more. Those calls must not need a Ctrl-C of their own."""
        interrupt = ctrl_c(self.interrupted) if self.writable() or name == "close" else None
        self.interrupted = interrupt is not None
        try:
            if interrupt is None:
                return self.connection.call(name, *arguments, path=self.path)
            with hurry(interrupt):
                return self.connection.call(name, *arguments, path=self.path)
        except KeyboardInterrupt:
            self.interrupted = True
            if name == "close" and self.writable():
                _log.warning("%s: Ctrl-C has ended the wait for the servers, so the last changes may be lost", self.path)
                self.failure = self.failure or (errno.EINTR, "Ctrl-C has interrupted its close")
            raise
        except OSError as e:
            if name in ("write", "sync", "close"):
                self.failure = self.failure or e.args
            raise

    def _open_again(self) -> None:
        again = RawFile(self.connection, self.path, self._flags)
        with again:
            if again.inode != self.inode:
                raise OSError(errno.ESTALE, "the file was replaced since the parent process opened it", self.path)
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
            cause = self.failure or (errno.EIO, "an earlier append was interrupted, and may have been written in part")
            raise ctrl_c(True) or OSError(*cause, self.path)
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
                self._call("close", file)
        finally:
            _read_by_threads.discard(file)


class _Layer:
    """What the layers above a RawFile have in common."""
    _bottom: RawFile

    def __exit__(self: Any, kind: type[BaseException] | None, *_: object) -> None:
        self._bottom.interrupted |= kind is KeyboardInterrupt
        self.close()


class SkuaFile(_Layer, io.BufferedIOBase):
    """What SkuaFileSystem.open() returns in a binary mode. Other clients see changes after sync() or close()."""
    # Python code here could swallow a Ctrl-C, because the finalizer reads it.
    closed: Any = property(operator.attrgetter("_bottom.closed"))

    def __init__(self, fs: SkuaFileSystem, raw: RawFile, path: str, mode: str) -> None:
        """If `raw` has another path, it is a draft until commit()."""
        self.fs, self.raw, self._bottom, self.path, self.mode = fs, raw, raw, path, mode
        kind: Any = io.BufferedRandom if "+" in mode else io.BufferedReader if "r" in mode else io.BufferedWriter
        self._buffer: io.BufferedRandom = kind(raw, _READ_BUFFER if raw.readable() else _WRITE_BUFFER)
        self._draft = raw.path != path
        self._top: io.IOBase | None = None  # the layer of a draft that the caller has got

    def __repr__(self) -> str:
        return f"<SkuaFile path={self.path!r} mode={self.mode!r}>"

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        if self.writable():
            raise TypeError("a file that is open for writing cannot be pickled")
        return _reopened, (self.fs, self.path, self.tell(), self._bottom.inode)

    def readable(self) -> bool:
        return self._bottom.readable()

    def writable(self) -> bool:
        return self._bottom.writable()

    def seekable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._buffer.tell()

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._buffer.seek(offset, whence)

    def read(self, size: int | None = -1) -> bytes:
        size = -1 if size is None else operator.index(size)
        if size == -1 or size > _ALLOCATED_BLINDLY:
            left = max(0, self.size - self.tell())
            size = left if size == -1 else min(size, left)
        if size <= _READ_BUFFER or not self.readable():
            return self._buffer.read(size)
        # The buffer would split the size. The library would take the parts for a sequential reader, and read far ahead.
        self.flush()
        data, start = b"", self.seek(size, os.SEEK_CUR) - size  # This is atomic, so no other thread gets these bytes.
        try:
            data = self._bottom.read_at(start, size)
        finally:
            if len(data) < size:
                self.seek(len(data) - size, os.SEEK_CUR)
        return data

    def read1(self, size: int = -1) -> bytes:
        return self._buffer.read1(size)

    def readinto(self, buffer: Any) -> int:
        return self._buffer.readinto(buffer)

    def readline(self, size: int | None = -1) -> bytes:
        return self._buffer.readline(size)

    def peek(self, size: int = 0) -> bytes:
        return self._buffer.peek(size)

    def write(self, data: Any) -> int:
        return self._buffer.write(data)

    def truncate(self, size: int | None = None) -> int:
        return self._buffer.truncate(size)

    def flush(self) -> None:
        self._buffer.flush()

    def close(self) -> None:
        try:  # The buffer would flush by itself, but then hide a Ctrl-C in that from the RawFile.
            if not self.closed:
                self.flush()
        finally:
            self._buffer.close()

    @property
    def size(self) -> int:
        self.flush()
        return int(self._bottom.stat().size)

    def sync(self) -> None:
        """Makes the changes durable."""
        self.flush()
        self._bottom.call("sync")

    def lock(self, shared: bool = False, wait: bool = True) -> None:
        """Like flock() on a mount. Without `wait`, a lock that is taken raises BlockingIOError."""
        self.flush()
        self._bottom.call("lock", (_library.SHARED if shared else _library.EXCLUSIVE) | (_library.WAIT if wait else 0))
        if self.readable():  # The buffer may have bytes from before the lock.
            position = self.tell()
            self.seek(0, os.SEEK_END)
            self.seek(position)

    def unlock(self) -> None:
        self.flush()
        self._bottom.call("lock", _library.UNLOCK)

    def _wrapped(self, compress: Any, text_options: dict[str, Any] | None) -> io.IOBase:
        """A writer with these layers on top. Closing the result closes all of them."""
        top: Any = CompressedFile(compress(self, mode=self.mode[0]), self) if compress else self
        if text_options is not None:
            top = TextFile(top, **text_options)
            top._bottom = self._bottom
        self._top = top if self._draft else None
        return cast(io.IOBase, top)

    def _close_layers(self) -> None:
        top, self._top = self._top, None
        try:
            if not self.closed and top is not None and getattr(top, "buffer", top) is not None:  # It may have been detached.
                top.close()
        finally:
            self.close()

    def _prepare(self) -> None:
        """In a transaction, closes the file. It raises the error of any write, also one that the caller has seen before."""
        self._close_layers()
        if self._draft and self._bottom.failure:
            raise OSError(*self._bottom.failure, self.path)

    def commit(self) -> None:
        """In a transaction, gives the file its name."""
        self._prepare()
        if self._draft:
            self._bottom.connection.call("rename", self._bottom.path, self.path, int("x" in self.mode))
            self._draft = False

    def discard(self) -> None:
        """In a transaction, removes the file."""
        interrupt = ctrl_c(True)
        self._bottom.interrupted = interrupt is not None
        with contextlib.suppress(OSError):
            self._close_layers()
        if self._draft:
            with contextlib.suppress(FileNotFoundError), hurry(interrupt) if interrupt else contextlib.nullcontext():
                self.fs.rm_file(self._bottom.path)
            self._draft = False


class CompressedFile(_Layer, io.BufferedIOBase):
    """A compressor that closes its file. Python's own leave that to the garbage collector, which ignores errors."""
    closed: Any = property(operator.attrgetter("_bottom.closed"))

    def __init__(self, compressor: Any, file: SkuaFile) -> None:
        self._compressor, self._file, self._bottom = compressor, file, file._bottom

    def __getattr__(self, name: str) -> Any:
        if name == "name" or name.startswith("_"):
            raise AttributeError(name)
        return getattr(self._compressor, name)

    def writable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return bool(self._compressor.seekable())

    def tell(self) -> int:
        return int(self._compressor.tell())

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return int(self._compressor.seek(offset, whence))

    def write(self, data: Any) -> int:
        return int(self._compressor.write(data))

    def flush(self, *mode: Any, **options: Any) -> None:
        self._compressor.flush(*mode, **options)

    def close(self) -> None:
        try:
            if not self.closed:
                self._compressor.close()
        finally:
            self._file.close()


class TextFile(_Layer, io.TextIOWrapper):  # type: ignore[misc]
    """A text file for writing."""

    def close(self) -> None:
        try:  # as in SkuaFile
            if not self.closed:
                self.flush()
        finally:
            self.buffer.close()


class CachedFile(AbstractBufferedFile):  # type: ignore[misc]
    """A file that reads through one of fsspec's caches, for callers that name a `cache_type`, such as `blockcache::`."""

    def __init__(self, fs: SkuaFileSystem, file: RawFile, **options: Any) -> None:
        self.raw, self._options = file, options
        super().__init__(fs, file.path, size=file.stat().size, **options)

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopened, (self.fs, self.path, self.tell(), self.raw.inode, self._options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self.raw.read_at(start, max(0, min(end, self.size) - start))

    def close(self) -> None:
        super().close()
        self.raw.close()


def _reopened(fs: SkuaFileSystem, path: str, position: int, inode: int, options: dict[str, Any] | None = None) -> Any:
    file = fs.open(path, "rb", **(options or {}))
    if file.raw.inode != inode:
        file.close()
        raise OSError(errno.ESTALE, "the file was replaced since it was pickled", path)
    file.seek(position)
    return file
