"""Transactions. Their files are written as drafts under hidden names, and renamed at the end."""
from __future__ import annotations

import collections
import contextlib
import os
import posixpath
import re

import fsspec.transaction  # type: ignore[import]

from .files import SkuaFile

_DRAFT = re.compile(r"/\.skua-[0-9a-f]{16}\Z")


def draft_for(path: str) -> str:
    return posixpath.join(posixpath.dirname(path), f".skua-{os.urandom(8).hex()}")


def is_draft(path: str) -> bool:
    return _DRAFT.search(path) is not None


class Transaction(fsspec.transaction.Transaction):  # type: ignore[misc]
    """The transactions of one thread in one process. A nested block is part of the outer one, but can fail by itself."""

    def __init__(self) -> None:
        self.files: collections.deque[SkuaFile] = collections.deque()
        self.pid, self.active = os.getpid(), False
        self._blocks: list[int] = []  # the number of files at the start of each

    def __enter__(self) -> Transaction:
        self.start()
        self._blocks.append(len(self.files))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        earlier = self._blocks.pop()
        if not self._blocks:
            self.complete(commit=kind is None)
        elif kind is not None:
            self._discard_all_but(earlier)

    def start(self) -> None:
        if not self.active:
            self.files.clear()  # Their callers have asked for autocommit=False, and commit them.
        self.active = True

    def complete(self, commit: bool = True) -> None:
        self.active = False
        try:
            if commit and self.pid == os.getpid():
                for file in self.files:  # No file gets its name unless all are stored.
                    file._prepare()
                for file in self.files:
                    file.commit()
        finally:
            self._discard_all_but(0)

    def _discard_all_but(self, count: int) -> None:
        later = [self.files.pop() for _ in range(len(self.files) - count)]
        for file in later if self.pid == os.getpid() else ():  # A forked child may leave its parent's block.
            with contextlib.suppress(OSError):  # It would hide why the transaction has failed.
                file.discard()
