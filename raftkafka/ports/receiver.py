"""The interface to a thread that receives large requests, so that the event loop does not copy them (ADR 41). Layer 1."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class Receiving(Protocol):
    def interrupt(self) -> None:
        """End the incoming stream of the socket. The receiving then ends soon."""
        ...


class Receiver(Protocol):
    def __call__(
        self, socket: int, buffer: memoryview, begins_frame: bool, done: Callable[[int], None], /
    ) -> Receiving:
        """Start filling `buffer`. With `begins_frame`, stop at the end of the next frame, or after its length if it does
        not fit. `done` gets the number of bytes on the loop. There are fewer only if the stream has ended or failed.
        Until then, the caller must not read the socket, but it may close its descriptor.

        Raises:
            OSError: no descriptor or thread is available, and nothing is received.
        """
        ...
