"""The interface to threads that send responses, so that the event loop does not wait for the kernel.

A socket is the `socket.socket` that a transport without TLS has lent. See docs/design/connections.md.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Protocol

from raftkafka.model.file_region import FileRegion

FramePart = bytes | bytearray | memoryview | FileRegion

Progress = Callable[[int, Exception | None], None]
"""Called on the loop with the bytes that are still unsent, and with the failure if there is one. The last call has 0
bytes or a failure: an `OSError` of the socket, or a `StorageError` of a region.
"""


class Sender(Protocol):
    def __call__(self, socket: Any, parts: Sequence[FramePart], progress: Progress, /) -> object:
        """Start sending. Until the end, the caller must neither write to the socket nor close it. If the caller shuts
        it down, the sending fails soon.

        Raises:
            OSError: no thread is available. Nothing is sent.
        """
        ...
