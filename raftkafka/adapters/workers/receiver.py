"""Implements `ports.receiver` in the workers. `RECEIVER` is None without the compiled modules. Layer 4."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.adapters.workers.threads import IS_COMPILED, workers
from raftkafka.compiled import load
from raftkafka.ports.receiver import Receiver

_IS_USABLE: Final = IS_COMPILED and load("io._receiver")
if _IS_USABLE:
    from raftkafka.compiled.io import _receiver


class WorkerReceiving:
    """One job. It releases its descriptor and its buffer before it reports its end."""

    __slots__ = ("_done", "_job")

    def __init__(self, socket: int, buffer: memoryview, begins_frame: bool, done: Callable[[int], None], /) -> None:
        self._job: object | None = _receiver.prepare(socket, buffer, begins_frame)
        self._done = done
        workers(is_quick=True).submit(self._job, self._returned)

    def interrupt(self) -> None:
        if self._job is not None:
            _receiver.interrupt(self._job)

    def _returned(self) -> None:
        count, self._job = _receiver.received(self._job), None
        self._done(count)


RECEIVER: Final[Receiver | None] = WorkerReceiving if _IS_USABLE else None
