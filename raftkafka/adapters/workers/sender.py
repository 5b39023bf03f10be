"""Implements `ports.sender` with `sendfile` and `sendmsg` in the workers. Layer 4.

`SENDER` and `NEW_GROUP` are None without the compiled modules. The transports then send everything.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from raftkafka.adapters.workers.threads import IS_COMPILED, workers
from raftkafka.compiled import load
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import TRUSTED_S, FileRegion
from raftkafka.ports.sender import FramePart, Progress, Sender, SendGroup

_IS_USABLE: Final = IS_COMPILED and load("io._sender")
if _IS_USABLE:
    from raftkafka.compiled.io import _sender

_ERRORS_OF_FILES: Final = frozenset({errno.EIO, errno.EINVAL, errno.EBADF, errno.ESTALE})
"""These errors of `sendfile` do not mean that the client has left, so an operator must see them."""


class WorkerSending:
    """One job. It releases its descriptor, buffers and regions before it reports its end."""

    __slots__ = ("_job", "_parts", "_progress")

    def __init__(self, socket: int, parts: Sequence[FramePart], progress: Progress, /) -> None:
        self._job: object | None = _sender.prepare(socket, parts, TRUSTED_S)
        self._parts = parts
        self._progress = progress
        workers().submit(self._job, self._returned)

    def interrupt(self) -> None:
        if self._job is not None:
            _sender.interrupt(self._job)

    def _returned(self) -> None:
        unsent_bytes, error, at = _sender.outcome(self._job)
        failure = self._failure(error, at) if error else None
        if unsent_bytes and not error:
            workers().submit(self._job, self._returned)
        else:
            self._job, self._parts = None, ()
        self._progress(unsent_bytes, failure)

    def _failure(self, error: int, at: int) -> Exception:
        region = [part for part in self._parts if len(part)][at]
        if isinstance(region, FileRegion) and error in _ERRORS_OF_FILES:
            return StorageError(f"cannot send from {region.path}: {os.strerror(error)}")
        if error not in (_sender.TRUNCATED, _sender.DAMAGED):
            return OSError(error, os.strerror(error))
        assert isinstance(region, FileRegion)
        what = "truncated" if error == _sender.TRUNCATED else "damaged"
        return StorageError(f"{region.path} was {what} before its records were sent")


class WorkerGroup:
    __slots__ = ("_job", "add")

    def __init__(self) -> None:
        self._job = _sender.new_group()
        self.add = partial(_sender.add, self._job)

    def start(self, done: Callable[[list[bytes]], None]) -> None:
        def returned() -> None:
            done(_sender.rests(self._job))

        try:
            workers(is_quick=True).submit(self._job, returned)
        except OSError:  # no thread, so all messages are unsent
            returned()


NEW_GROUP: Final[Callable[[], SendGroup] | None] = WorkerGroup if _IS_USABLE else None
SENDER: Final[Sender | None] = WorkerSending if _IS_USABLE else None
