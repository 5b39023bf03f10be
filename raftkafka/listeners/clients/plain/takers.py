"""What a taker is, and which APIs have one. Layer 4.

A *taker* serves the plain frames of one API on one connection. It answers a frame, parks it or declines it. Invariants:

- A taker never refuses: it declines, and every error comes from the dispatch. Only what fails after an append has
  begun is reported by the taker itself.
- A frame that is declined or parked has had no effect that a repetition would not have.
- A taker never pauses, so it limits the size of the frames that it takes.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final, Protocol

from raftkafka.listeners.clients.plain.round import Step
from raftkafka.model.api import Request
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.wire.session import Incoming

if TYPE_CHECKING:
    from raftkafka.listeners.clients.plain.frames import PlainFrames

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


# A taker's module is loaded with its first frame.


def _produce(frames: PlainFrames) -> Taker | None:
    from raftkafka.listeners.clients.plain import produce

    return produce.ProduceTaker(frames) if produce.is_available() else None


def _kafka_fetch(frames: PlainFrames) -> Taker:
    from raftkafka.listeners.clients.plain.kafka_fetch import KafkaFetchTaker

    return KafkaFetchTaker(frames)


def _native_fetch(frames: PlainFrames) -> Taker:
    from raftkafka.listeners.clients.plain.native_fetch import NativeFetchTaker

    return NativeFetchTaker(frames)


def _kafka_commit(frames: PlainFrames) -> Taker:
    from raftkafka.listeners.clients.plain.commit import KafkaCommitTaker

    return KafkaCommitTaker(frames)


def _native_commit(frames: PlainFrames) -> Taker:
    from raftkafka.listeners.clients.plain.commit import NativeCommitTaker

    return NativeCommitTaker(frames)


Makers = Mapping[int, Callable[["PlainFrames"], Taker | None]]
KAFKA: Final[Makers] = {Produce.api_key: _produce, Fetch.api_key: _kafka_fetch, OffsetCommit.api_key: _kafka_commit}
NATIVE: Final[Makers] = {Fetch.api_key: _native_fetch, OffsetCommit.api_key: _native_commit}
