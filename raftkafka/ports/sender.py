"""The interface to threads that send responses, so that the event loop does not wait for the kernel (ADR 41).

Layer 1. A socket is what `fileno()` of a transport's socket has returned. With TLS, that object also carries the cipher.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

FramePart = bytes | bytearray | memoryview

Progress = Callable[[int, Exception | None], None]
"""Called on the loop with the bytes that are still unsent, and with the failure if there is one. The last call has 0
bytes or a failure of the socket.
"""


class Sending(Protocol):
    def interrupt(self) -> None:
        """Shut the socket down. The sending then fails soon, unless it has ended."""
        ...


class Sender(Protocol):
    def __call__(self, socket: int, parts: Sequence[FramePart], progress: Progress, /) -> Sending:
        """Start sending. Until the end, the caller must not write to the socket, but it may close its descriptor.

        Raises:
            OSError: no descriptor or thread is available, and nothing is sent.
        """
        ...
