"""Implements `ports.sender` in the workers. `SENDER` is None without the compiled modules.

Layer 4. Invariant (I15): a region is sent from its file only within TRUSTED_S of its verification. If the client takes
longer, the regions are read into memory and verified there, once.
"""

from __future__ import annotations

import asyncio
import errno
import math
import os
from collections.abc import Sequence
from typing import Any, Final

from raftkafka.adapters.workers.threads import IS_COMPILED, workers
from raftkafka.compiled import load
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import TRUSTED_S, FileRegion
from raftkafka.ports.disk import RunRead
from raftkafka.ports.sender import FramePart, Progress, Sender

_IS_USABLE: Final = IS_COMPILED and load("io._sender")
if _IS_USABLE:
    from raftkafka.compiled.io import _sender


class WorkerSending:
    """The sending of some frames. It releases their buffers and regions before it reports its end."""

    __slots__ = ("_job", "_parts", "_progress", "_regions", "_socket")

    def __init__(self, socket: int, parts: Sequence[FramePart], progress: Progress, /) -> None:
        self._socket = socket
        self._progress = progress
        self._start(parts, sent_bytes=0)

    def _start(self, parts: Sequence[FramePart], sent_bytes: int) -> None:
        self._parts = parts
        self._regions = regions = [each for each in parts if type(each) is FileRegion]
        cipher = getattr(self._socket, "cipher", None)
        if type(self._socket) is not int and cipher is None:
            # The socket has TLS, and the job would send plain bytes.
            raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))
        pieces: Sequence[Any] = parts
        expires_at = math.inf
        if regions:
            expires_at = min([each.verified_at for each in regions]) + TRUSTED_S
            pieces = [
                (each.descriptor, each.position, each.size, each.rules, each.truncated)
                if type(each) is FileRegion
                else each
                for each in parts
            ]
        self._job = _sender.prepare(self._socket, cipher, tuple(pieces), sent_bytes, expires_at)
        workers().submit(self._job, self._returned)

    def _returned(self) -> None:
        unsent_bytes, error = _sender.outcome(self._job)
        failure = OSError(error, os.strerror(error)) if error else None
        if not unsent_bytes or (failure is not None and (isinstance(failure, ConnectionError) or not self._regions)):
            self._end(failure)
            return
        try:
            if failure is None:
                workers().submit(self._job, self._returned)
            else:
                # The regions that were sent are verified too, because the socket still refers to their pages.
                stretches = [(each.file, each.position, each.size, each.rules) for each in self._regions]
                self._regions[0].disk.read_runs(stretches).add_done_callback(self._continue_from_memory)
        except OSError as refusal:
            self._end(refusal)
        else:
            self._progress(unsent_bytes, None)

    def _continue_from_memory(self, reading: asyncio.Future[list[RunRead | StorageError]]) -> None:
        try:
            reads = iter(reading.result())
            parts = [_records(each, next(reads)) if type(each) is FileRegion else each for each in self._parts]
            self._start(parts, sent_bytes=sum(map(len, parts)) - _sender.outcome(self._job)[0])
        except Exception as failure:  # noqa: BLE001 - the connection must not wait for ever
            self._end(failure.with_traceback(None))  # the traceback would keep the regions, and so their files

    def _end(self, failure: Exception | None) -> None:
        unsent_bytes = _sender.outcome(self._job)[0]
        self._job, self._parts, self._regions = None, (), []
        self._progress(unsent_bytes, failure)


def _records(region: FileRegion, read: RunRead | StorageError) -> FramePart:
    """Raises `StorageError` unless `read` has found the batches of the region again."""
    if isinstance(read, StorageError):
        raise read
    if region.truncated[0] or len(read[1]) != region.size:
        change = "truncated" if region.truncated[0] else "damaged"
        raise StorageError(f"{region.file.path} was {change} before its records were sent")
    return read[1]


SENDER: Final[Sender | None] = WorkerSending if _IS_USABLE else None
