"""The interface to threads that send responses, so that the event loop does not wait for the kernel (ADR 41).

Layer 1. A socket is what `fileno()` of a transport's socket has returned. With TLS, that object also carries the cipher.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from raftkafka.model.file_region import FileRegion

FramePart = bytes | bytearray | memoryview | FileRegion

Progress = Callable[[int, Exception | None], None]
"""Called on the loop with the bytes that are still unsent, and with the failure if there is one. The last call has 0
bytes or a failure: an `OSError` of the socket, or a `StorageError` of a region.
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


class SendGroup(Protocol):
    """Up to 64 small messages, each for another socket. A thread tries each socket once."""

    @property
    def add(self) -> Callable[[int, bytes], None]:
        """Takes a socket's descriptor and its message. Raises `OSError` if no descriptor is available."""
        ...

    def start(self, done: Callable[[list[bytes]], None]) -> None:
        """`done` gets the unsent rest of each message, on the loop. Until then, the sockets must not be written to."""
        ...


class GroupMember(Protocol):
    def on_group_sent(self, rest: bytes) -> None: ...
