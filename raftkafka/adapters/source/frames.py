"""Receives one response at a time straight into a buffer of its size."""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.model.errors import ProtocolError

RESPONSE_MAX_BYTES: Final = 256 << 20
_LENGTH_BYTES: Final = 4
_KEPT_MIN_BYTES: Final = 64 << 10


class OversizedError(ProtocolError):
    """The length of a response is not that of a Kafka broker."""


class Frames(asyncio.BufferedProtocol):
    """With `keeps_buffer`, a large response overwrites the previous one: new memory costs more than receiving into it."""

    def __init__(self, *, keeps_buffer: bool) -> None:
        self._keeps_buffer = keeps_buffer
        self._kept = bytearray()
        self._length = memoryview(bytearray(_LENGTH_BYTES))
        self._target = self._length
        self._filled = 0
        self._waiter: asyncio.Future[memoryview] | None = None
        self.failure: BaseException | None = None

    def next_frame(self) -> asyncio.Future[memoryview]:
        """The next response without its length. It raises OSError, EOFError or ProtocolError."""
        if self.failure is not None:
            raise self.failure
        self._waiter = asyncio.get_running_loop().create_future()
        return self._waiter

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._target[self._filled :]

    def buffer_updated(self, nbytes: int) -> None:
        self._filled += nbytes
        if self._filled < len(self._target):
            return
        whole, self._target, self._filled = self._target, self._length, 0
        if self._waiter is None or self._waiter.done():
            self._fail(ProtocolError("it sends more than it was asked for"))
        elif whole is not self._length:
            self._waiter.set_result(whole)
        elif 0 < (size := int.from_bytes(whole)) <= RESPONSE_MAX_BYTES:
            self._target = self._room(size)
        else:
            self._fail(OversizedError(f"its response has {size} bytes"))

    def _room(self, size: int) -> memoryview:
        if not self._keeps_buffer or size < _KEPT_MIN_BYTES:
            self._kept = bytearray()  # the backlog is over
            return memoryview(bytearray(size))
        if len(self._kept) < size:
            self._kept = bytearray(size + size // 8)
        return memoryview(self._kept)[:size]

    def connection_lost(self, exc: Exception | None) -> None:
        self._fail(exc or EOFError())
        # The failure's traceback may refer to this object, which would keep the buffer until the next full collection.
        self._kept, self._target, self._filled, self._waiter = bytearray(), self._length, 0, None

    def _fail(self, error: BaseException) -> None:
        self.failure = self.failure or error
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_exception(error)
