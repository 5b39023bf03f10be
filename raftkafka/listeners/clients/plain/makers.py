"""Which APIs have a taker, in each protocol. A taker's module is loaded with its first frame. Layer 4."""

from __future__ import annotations

from typing import Final

from raftkafka.listeners.clients.plain.frames import Makers, PlainFrames
from raftkafka.listeners.clients.plain.takers import Taker
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce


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


KAFKA: Final[Makers] = {Produce.api_key: _produce, Fetch.api_key: _kafka_fetch, OffsetCommit.api_key: _kafka_commit}
NATIVE: Final[Makers] = {Fetch.api_key: _native_fetch, OffsetCommit.api_key: _native_commit}
