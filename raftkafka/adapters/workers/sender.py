"""Implements `ports.sender` in the workers. Layer 4.

`SENDER` is None without the compiled modules. The transports then send everything.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Sequence
from typing import Final

from raftkafka.adapters.workers.threads import IS_COMPILED, workers
from raftkafka.compiled import load
from raftkafka.ports.sender import FramePart, Progress, Sender

_IS_USABLE: Final = IS_COMPILED and load("io._sender")
if _IS_USABLE:
    from raftkafka.compiled.io import _sender


class WorkerSending:
    """One job. It releases its descriptor and its buffers before it reports its end."""

    __slots__ = ("_job", "_progress")

    def __init__(self, socket: int, parts: Sequence[FramePart], progress: Progress, /) -> None:
        cipher = getattr(socket, "cipher", None)
        if cipher is None and type(socket) is not int:
            # The socket has TLS without compiled code, and a job would send plain bytes.
            raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))
        self._job: object | None = _sender.prepare(socket, cipher, tuple(parts))
        self._progress = progress
        workers().submit(self._job, self._returned)

    def interrupt(self) -> None:
        if self._job is not None:
            _sender.interrupt(self._job)

    def _returned(self) -> None:
        unsent_bytes, error = _sender.outcome(self._job)
        if unsent_bytes and not error:
            workers().submit(self._job, self._returned)
        else:
            self._job = None
        self._progress(unsent_bytes, OSError(error, os.strerror(error)) if error else None)


SENDER: Final[Sender | None] = WorkerSending if _IS_USABLE else None
