"""What a taker is. Layer 4.

A *taker* serves the plain frames of one API on one connection. It answers a frame, parks it or declines it. Invariants:

- A taker never refuses: it declines, and every error comes from the dispatch. Only what fails after an append has
  begun is reported by the taker itself.
- A frame that is declined or parked has had no effect that a repetition would not have.
- A taker never pauses, so it limits the size of the frames that it takes.
"""

from __future__ import annotations

from typing import Final, Protocol

from raftkafka.listeners.clients.plain.round import Step
from raftkafka.model.api import Request
from raftkafka.model.api.produce import Produce
from raftkafka.wire.session import Incoming

Taken = tuple[int, bytes]
"""The bytes that were consumed, and the responses that are ready and follow those in the queue."""
UNTAKEN: Final[Taken] = 0, b""
"""The frame is declined, unless the taker has parked it."""

READY: Final = Incoming(0, Produce.api_key, 0, "", None, None, None)
"""Stands for the request of a response that is ready. The queue needs a request only for its API and its size."""


class Taker(Protocol):
    @property
    def api(self) -> type[Request]: ...

    def take(self, view: memoryview, frames_max: int, step: Step) -> Taken:
        """Serve the leading plain frames of `view`, at most `frames_max`. The client is logged in."""
        ...

    def detach(self) -> None:
        """The responses are dropped, and `take` is not called again. What still waits must not keep the connection."""
        ...
