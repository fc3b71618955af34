"""libskua through ctypes, which releases the interpreter's lock for each call. client/api/skua.h describes the calls."""
from __future__ import annotations

import atexit
import contextlib
import ctypes
import errno
import math
import mmap
import os
import sys
import threading
import time
import weakref
from collections.abc import Generator, Iterator
from ctypes import POINTER, c_char, c_char_p, c_int, c_int64, c_size_t, c_ssize_t, c_uint32, c_uint64, c_void_p
from typing import Any

NOFOLLOW = 1
UNLOCK, SHARED, EXCLUSIVE, WAIT = 0, 1, 2, 4
TO_THE_END = 2**63 - 1
_SECONDS_AFTER_CTRL_C = 2
_HUGE_PAGE, _MADV_HUGEPAGE, _MADV_POPULATE_WRITE = 2 << 20, 14, 23


class Time(ctypes.Structure):
    _fields_ = [("seconds", c_int64), ("nanoseconds", c_int64)]

    def __float__(self) -> float:
        return float(self.seconds + self.nanoseconds / 1e9)


class Stat(ctypes.Structure):
    _fields_ = [("inode", c_uint64), ("size", c_uint64), ("mode", c_uint32), ("links", c_uint32), ("uid", c_uint32), ("gid", c_uint32),
                ("atime", Time), ("mtime", Time), ("ctime", Time), ("reserved", c_uint64 * 6)]


class Entry(ctypes.Structure):
    _fields_ = [("attributes", Stat), ("name", c_char * 256)]


class Range(ctypes.Structure):
    _fields_ = [("file", c_int64), ("path", c_char_p), ("offset", c_int64), ("size", c_size_t), ("buffer", c_void_p), ("result", c_int64)]


class Version(ctypes.Structure):
    _fields_ = [("number", c_uint64), ("size", c_uint64), ("is_directory", c_uint32), ("reserved0", c_uint32), ("mtime", Time),
                ("ended", Time), ("purged", Time), ("reserved", c_uint64 * 4)]


class Snapshot(ctypes.Structure):
    _fields_ = [("taken", Time), ("reserved", c_uint64 * 6), ("name", c_char * 256)]


class _View(ctypes.Structure):
    """Py_buffer, whose layout is part of Python's stable interface."""
    _fields_ = [("address", c_void_p), ("owner", c_void_p), ("size", c_ssize_t), ("rest", c_void_p * 7)]


_GiveUp = ctypes.CFUNCTYPE(c_int, c_void_p)
_path, _file = c_char_p, c_int64
# The result, and the arguments after the connection.
_CALLS: dict[str, tuple[Any, ...]] = {
    "disconnect": (c_int,),
    "open": (_file, _path, c_int, c_uint32),
    "close": (c_int, _file),
    "read": (c_int64, _file, c_void_p, c_size_t, c_uint64),
    "write": (c_int64, _file, c_void_p, c_size_t, c_uint64),
    "truncate": (c_int, _file, c_uint64),
    "sync": (c_int, _file),
    "batch_begin": (c_int, POINTER(Range), c_size_t, POINTER(c_void_p)),
    "lock": (c_int, _file, c_int),
    "stat": (c_int, _path, c_int, POINTER(Stat)),
    "fstat": (c_int, _file, POINTER(Stat)),
    "chmod": (c_int, _path, c_uint32),
    "chown": (c_int, _path, c_int, c_uint32, c_uint32),
    "set_times": (c_int, _path, c_int, POINTER(Time), POINTER(Time)),
    "get_xattr": (c_int64, _path, c_char_p, c_void_p, c_size_t),
    "list_xattrs": (c_int64, _path, c_void_p, c_size_t),
    "set_xattr": (c_int, _path, c_char_p, c_char_p, c_size_t, c_int),
    "remove_xattr": (c_int, _path, c_char_p),
    "mkdir": (c_int, _path, c_uint32),
    "rmdir": (c_int, _path),
    "unlink": (c_int, _path),
    "rename": (c_int, _path, _path, c_int),
    "link": (c_int, _path, _path),
    "symlink": (c_int, _path, _path),
    "readlink": (c_int64, _path, c_void_p, c_size_t),
    "opendir": (_file, _path),
    "readdir": (c_int64, _file, POINTER(Entry), c_size_t),
    "versions": (c_int64, _path, POINTER(POINTER(Version))),
    "undelete": (c_int, _path, c_uint64, _path),
    "create_snapshot": (c_int, _path, c_char_p),
    "delete_snapshot": (c_int, _path, c_char_p),
    "snapshots": (c_int64, _path, POINTER(POINTER(Snapshot))),
}


def _declare(library: ctypes.CDLL, name: str, result: Any, *arguments: Any) -> Any:
    function = library[name]
    function.restype, function.argtypes = result, arguments
    return function


_own = os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib", "libskua.so.1")
_skua = ctypes.CDLL(os.environ.get("SKUA_LIBRARY") or (_own if os.path.exists(_own) else "libskua.so.1"))
_calls = {name: _declare(_skua, f"skua_{name}", result, c_void_p, *rest) for name, (result, *rest) in _CALLS.items()}
_connect = _declare(_skua, "skua_connect", c_int, c_char_p, c_char_p, POINTER(c_void_p))
_message = _declare(_skua, "skua_error", c_char_p)
_on_wait = _declare(_skua, "skua_on_wait", None, _GiveUp, c_void_p)
_continue_batch = _declare(_skua, "skua_batch_continue", c_int64, c_void_p, POINTER(POINTER(c_size_t)))
_end_batch = _declare(_skua, "skua_batch_end", None, c_void_p)
_get_buffer = _declare(ctypes.pythonapi, "PyObject_GetBuffer", c_int, ctypes.py_object, POINTER(_View), c_int)
_release_buffer = _declare(ctypes.pythonapi, "PyBuffer_Release", None, POINTER(_View))
_new_bytes = _declare(ctypes.pythonapi, "PyBytes_FromStringAndSize", ctypes.py_object, c_void_p, c_ssize_t)
_address_of = _declare(ctypes.pythonapi, "PyBytes_AsString", c_void_p, ctypes.py_object)
_advise = _declare(ctypes.CDLL(None), "madvise", c_int, c_void_p, c_size_t, c_int)
free = _declare(_skua, "skua_free", None, c_void_p)


def release() -> str:
    return os.fsdecode(_declare(_skua, "skua_release", c_char_p)())


def encode(text: str) -> bytes:
    if "\0" in text:
        raise ValueError("embedded null byte")
    return os.fsencode(text)


def blank_bytes(size: int) -> tuple[bytes, int]:
    """New bytes and their address. The caller fills them before anybody else sees them."""
    blank: bytes = _new_bytes(None, size)
    address: int = _address_of(blank)
    # A fault for each page of fresh memory takes longer than reading its bytes from the cluster. A kernel may refuse either advice.
    if size >= 2 * _HUGE_PAGE:
        gap = -address % _HUGE_PAGE
        _advise(address + gap, (size - gap) // _HUGE_PAGE * _HUGE_PAGE, _MADV_HUGEPAGE)
    elif size >= 8 * mmap.PAGESIZE:
        _advise(address - address % mmap.PAGESIZE, size, _MADV_POPULATE_WRITE)
    return blank, address


@contextlib.contextmanager
def memory_of(data: Any, writable: bool) -> Iterator[tuple[int, int]]:
    """The address and the size of a bytes-like object."""
    view = _View()
    _get_buffer(data, view, int(writable))
    try:
        yield view.address, view.size
    finally:
        _release_buffer(view)


class _Signals:
    """Runs Python's signal handlers while the main thread waits, and ends the wait if one raises."""

    def __init__(self) -> None:
        self.raised: list[BaseException] = []
        self._watching = threading.local()
        self._ended = self.ended_by_ctrl_c = False
        self._deadline = math.inf
        self._callbacks: list[Any] = []  # A call that is waiting may still use an earlier one.
        atexit.register(self._end)

    def _end(self) -> None:
        """The interpreter may destroy the generator before it closes the last files."""
        self._ended = True
        self.ended_by_ctrl_c = isinstance(getattr(sys, "last_value", None), KeyboardInterrupt) and not hasattr(sys, "ps1")
        self._disarm()

    def _disarm(self) -> None:
        _on_wait(_GiveUp(0), None)
        self._watching.watch = None

    # Handlers run as soon as any Python code does. Unlike a function, a generator resumes inside its `try`.
    def _watch(self) -> Generator[int, object, None]:
        while True:
            try:
                yield len(self.raised)
                while True:
                    yield len(self.raised) or time.monotonic() > self._deadline
            except GeneratorExit:
                return
            except BaseException as e:
                self.raised.append(e)

    def arm(self) -> None:
        if (self._ended and self._deadline == math.inf) or threading.current_thread() is not threading.main_thread():
            return
        self.raised.clear()
        watch = getattr(self._watching, "watch", None)
        if watch is None or watch.gi_frame is None:  # Two handlers that raise at once end it.
            self._watching.watch = watch = self._watch()
            next(watch)
            self._callbacks.append(_GiveUp(watch.send))
            _on_wait(self._callbacks[-1], None)

    @contextlib.contextmanager
    def hurry(self, interrupt: KeyboardInterrupt) -> Iterator[None]:
        """A wait in this block soon raises `interrupt` again. Once that has happened, later blocks do not wait at all."""
        self._deadline = time.monotonic() + (0 if hasattr(interrupt, "skua_gave_up") else _SECONDS_AFTER_CTRL_C)
        try:
            yield
        except InterruptedError:
            vars(interrupt)["skua_gave_up"] = True
            raise interrupt from None
        finally:
            self._deadline = math.inf
            if self._ended:
                self._disarm()


_signals = _Signals()
_at_exit = KeyboardInterrupt()
hurry = _signals.hurry


def ctrl_c(interrupted: bool) -> KeyboardInterrupt | None:
    """The Ctrl-C that this thread cleans up after, if it concerns the caller. That is so if the caller was `interrupted`, or if
    Ctrl-C has ended the program. A handler that saves its state to another file must be able to wait as long as that takes."""
    if sys.is_finalizing():
        return _at_exit if interrupted or _signals.ended_by_ctrl_c else None
    handled = sys.exc_info()[1] if interrupted and threading.current_thread() is threading.main_thread() else None
    while handled is not None and not isinstance(handled, KeyboardInterrupt):
        handled = handled.__context__
    return handled


def error(result: int, path: str | None = None, message: str | None = None) -> BaseException:
    """The exception for this thread's last call. OSError chooses its subclass by the number."""
    if result == -errno.EINTR and _signals.raised:
        return _signals.raised.pop()
    message = message or os.fsdecode(_message())
    return OSError(-result, message) if path is None else OSError(-result, message, path)


class Connection:
    """It ends when nothing refers to it any more."""

    def __init__(self, config: str | None, timeout: float | None) -> None:
        self._fs = c_void_p()
        _signals.arm()
        options = None if timeout is None else f"timeout={round(timeout * 1000)}ms".encode()
        if (result := _connect(None if config is None else encode(config), options, self._fs)) < 0:
            raise error(result)
        weakref.finalize(self, _calls["disconnect"], self._fs).atexit = False  # Files may still be closed after the exit handlers.

    def attempt(self, name: str, *arguments: Any) -> int:
        _signals.arm()
        result: int = _calls[name](self._fs, *(encode(one) if isinstance(one, str) else one for one in arguments))
        return result

    def call(self, name: str, *arguments: Any, path: str | None = None) -> int:
        """The first argument names the file of an error if it is a path."""
        if (result := self.attempt(name, *arguments)) < 0:
            raise error(result, arguments[0] if isinstance(arguments[0], str) else path)
        return result

    def read_many(self, ranges: ctypes.Array[Range]) -> tuple[BaseException | None, list[bytes]]:
        """The error of the first range that has failed, and the bytes of those that have not."""
        # The library must not call back for memory. At exit, Python would end a daemon thread inside that call, which aborts.
        results, batch, needy = [b""] * len(ranges), c_void_p(), POINTER(c_size_t)()
        try:
            if (outcome := self.attempt("batch_begin", ranges, len(ranges), batch)) == 0:
                while (outcome := _continue_batch(batch, needy)) > 0:
                    for index in needy[:outcome]:
                        results[index], ranges[index].buffer = blank_bytes(ranges[index].result)
            failure = error(outcome) if outcome < 0 else None
        finally:
            _end_batch(batch)
        if failure is not None and outcome == -errno.EINTR:
            raise failure
        return failure, [data[:max(0, one.result)] for data, one in zip(results, ranges)]


_connections: weakref.WeakValueDictionary[object, Connection] = weakref.WeakValueDictionary()


def shared_connection(config: str | None, timeout: float | None) -> Connection:
    """fsspec keeps one file system for each thread, but all threads need only one connection."""
    settings = config and os.path.abspath(config), timeout, frozenset(one for one in os.environ.items() if one[0].startswith("SKUA_"))
    return _connections.get(settings) or _connections.setdefault(settings, Connection(config, timeout))
