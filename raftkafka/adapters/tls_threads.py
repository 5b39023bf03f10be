"""The threads and buffers that the TLS connections of one listener share (ADR 42). Layer 4."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from raftkafka._cores import usable_cores
from raftkafka.adapters.tls_stream import RECEIVE_BYTES, TlsStream

THREADS_MAX: Final = 4
"""Each thread takes the GIL twice per piece, so more of them would slow the event loop."""
JOB_BYTES: Final = 2 << 20
"""A connection then gives up its thread, so that it cannot starve others."""
PIECE_MIN_BYTES: Final = 64 << 10
PIECE_MAX_BYTES: Final = 256 << 10
PIECES_BYTES: Final = 16 << 20
"""A connection keeps a buffer as large as its largest piece, so pieces shrink when many connections send in bulk."""


class TlsThreads:
    """Call it only on the loop's thread. The threads start on demand, and end when the last sender has left."""

    __slots__ = ("_executor", "_senders", "landing", "plain")

    def __init__(self) -> None:
        self._executor: ThreadPoolExecutor | None = None
        self._senders: set[TlsStream] = set()
        self.landing = memoryview(bytearray(RECEIVE_BYTES))
        """Encrypted bytes, on their way from a socket to OpenSSL."""
        self.plain = memoryview(bytearray(RECEIVE_BYTES))
        """Decrypted bytes, for protocols without a buffer of their own."""

    def send(self, stream: TlsStream) -> asyncio.Future[bool]:
        """Call `stream.send` in a thread."""
        if self._executor is None:
            # Not the loop's default executor, whose threads may all wait for a disk.
            self._executor = ThreadPoolExecutor(min(usable_cores(), THREADS_MAX), thread_name_prefix="tls")
        self._senders.add(stream)
        size = max(PIECE_MIN_BYTES, min(PIECES_BYTES // len(self._senders), PIECE_MAX_BYTES))
        return asyncio.get_running_loop().run_in_executor(self._executor, stream.send, size, JOB_BYTES // size)

    def forget(self, stream: TlsStream) -> None:
        """The stream is closed, and no thread has it."""
        self._senders.discard(stream)
        if self._executor is not None and not self._senders:
            self._executor.shutdown(wait=False)
            self._executor = None
