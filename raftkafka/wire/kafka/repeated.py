"""A cache for requests that differ from an earlier one only in their records, offset or session epoch.

Layer 2. Clients repeat the same Produce or Fetch. The constant bytes are the cache key, so one lookup replaces decoding
every field. Only requests with at most one partition are cached: with more, the records take most of the time.
"""

from __future__ import annotations

from struct import Struct
from typing import Any, Final

from raftkafka.model.api import Request
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.kafka_types import unsigned_varint
from raftkafka.wire.kafka import fetch, produce
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.session import Incoming

SEEN_MAX: Final = 256
SHAPES_MAX: Final = 4
BYTES_MAX: Final = 512
"""The maximum size of the cached part of a request."""

_HEAD: Final = Struct(">ihhi")  # size, API key, version, correlation id
_INT32: Final = Struct(">i").unpack_from
_INT64: Final = Struct(">q").unpack_from
_NO_RECORDS: Final = memoryview(b"")
_NO_TAGS: Final = b"\0\0\0"
"""Empty tagged fields for the partition, the topic and the request."""


class KafkaIncoming(Incoming):
    """`asked` is the request in Kafka's form, which is needed to encode the response."""

    __slots__ = ("asked", "kafka_version")

    def __init__(  # noqa: PLR0917 - positional, because it is made for every request
        self, correlation_id: int, api_key: int, version: int, client_id: str, request: Request, asked: Any
    ) -> None:
        self.correlation_id = correlation_id
        self.api_key = api_key
        self.version = self.kafka_version = version
        self.client_id = client_id
        self.request = request
        self.error = None
        self.api = None
        self.asked = asked
        parts = getattr(request, "partitions", None) or getattr(request, "topics", None)
        self.parts = len(parts) if parts else 1


class RepeatedRequests:
    """One instance per connection."""

    def __init__(self, names: TopicNames) -> None:
        self._names = names
        self._seen: dict[bytes, KafkaIncoming] = {}
        self._record_places: list[int] = []
        """The positions of the length-prefixed records in the cached Produce requests."""
        self._fetch_shapes: dict[int, tuple[int, int]] = {}
        """The positions of the session epoch and the offset (0 if absent) in a Fetch, by request size."""

    def find(self, frame: memoryview, api_key: int) -> KafkaIncoming | None:
        """The cached request, or None if the caller must decode the frame."""
        return self._produce(frame) if api_key == 0 else self._fetch(frame)

    def remember(self, frame: memoryview, incoming: KafkaIncoming) -> None:
        if len(self._seen) >= SEEN_MAX:
            self._seen.clear()
            self._record_places.clear()
            self._fetch_shapes.clear()
        request, asked = incoming.request, incoming.asked
        partitions = sum([len(each.partitions) for each in asked])
        if partitions > 1 or len(asked) != partitions or not all(self._is_known(each) for each in asked):
            return
        if isinstance(request, Produce) and partitions and incoming.version >= produce.ZSTD_FROM:
            self._remember_produce(frame, incoming, request)
        elif isinstance(request, Fetch) and not request.forgotten and len(frame) <= BYTES_MAX:
            self._remember_fetch(frame, incoming, request)

    def _is_known(self, asked: produce.Asked) -> bool:
        """Whether the cached name or id still refers to the same topic."""
        return asked.topic_id is not None and self._names.topic_name(asked.topic_id) is not None

    # Produce

    def _remember_produce(self, frame: memoryview, incoming: KafkaIncoming, request: Produce) -> None:
        flexible = incoming.version >= produce.FLEXIBLE
        size = len(request.partitions[0].records)
        tail = len(_NO_TAGS) if flexible else 0
        at = len(frame) - tail - size - (len(unsigned_varint(size + 1)) if flexible else 4)
        if at > BYTES_MAX or (flexible and bytes(frame[-tail:]) != _NO_TAGS):
            return
        if at not in self._record_places:
            if len(self._record_places) >= SHAPES_MAX:
                return
            self._record_places.append(at)
        [one] = request.partitions
        # Cache it without records: a view of them would keep the receive buffer alive.
        empty = ProducePartition(
            topic_id=one.topic_id, partition=one.partition, leader_epoch=one.leader_epoch, records=_NO_RECORDS
        )
        before = Produce(
            acks=request.acks,
            timeout_ms=request.timeout_ms,
            partitions=(empty,),
            transactional_id=request.transactional_id,
            adds_partitions=request.adds_partitions,
        )
        self._seen[bytes(frame[12:at])] = KafkaIncoming(
            0, incoming.api_key, incoming.version, incoming.client_id, before, incoming.asked
        )

    def _produce(self, frame: memoryview) -> KafkaIncoming | None:
        for at in self._record_places:
            seen = self._seen.get(bytes(frame[12:at]))
            if seen is not None:
                break
        else:
            return None
        _, _, version, correlation_id = _HEAD.unpack_from(frame)
        [topic] = seen.asked
        end = len(frame)
        if seen.version != version or end < at + 4 or not self._is_known(topic):
            return None
        if version >= produce.FLEXIBLE:
            end -= 3
            if frame[end] or frame[end + 1] or frame[end + 2]:
                return None  # tagged fields
            size = shift = 0
            while True:
                byte = frame[at]
                at += 1
                size |= (byte & 0x7F) << shift
                if byte < 0x80:
                    break
                shift += 7
                if shift > 28 or at >= end:
                    return None
            size -= 1
        else:
            size = _INT32(frame, at)[0]
            at += 4
        if size != end - at:
            return None
        before = seen.request
        assert isinstance(before, Produce)
        [partition] = before.partitions
        records = ProducePartition(
            topic_id=partition.topic_id,
            partition=partition.partition,
            leader_epoch=partition.leader_epoch,
            records=frame[at:end],
        )
        request = Produce(
            acks=before.acks,
            timeout_ms=before.timeout_ms,
            partitions=(records,),
            transactional_id=before.transactional_id,
            adds_partitions=before.adds_partitions,
        )
        return KafkaIncoming(correlation_id, 0, version, seen.client_id, request, seen.asked)

    # Fetch

    def _remember_fetch(self, frame: memoryview, incoming: KafkaIncoming, request: Fetch) -> None:
        version = incoming.version
        flexible = version >= fetch.FLEXIBLE
        if version < fetch.SESSIONS_FROM:
            return
        name_bytes = max(0, int.from_bytes(frame[12:14], "big", signed=True))
        body = 14 + name_bytes + (1 if flexible else 0)
        epoch_at = body + (4 if version < fetch.WITHOUT_REPLICA_FROM else 0) + 17
        if _INT32(frame, epoch_at)[0] != request.session_epoch or (flexible and frame[body - 1]):
            return  # tagged fields in the header
        offset_at = 0
        if request.partitions:
            count_bytes = 1 if flexible else 4
            offset_at = epoch_at + 4 + 2 * count_bytes + len(incoming.asked[0].key) + 4 + (4 if version >= 9 else 0)
            if _INT64(frame, offset_at)[0] != request.partitions[0].fetch_offset:
                return
        self._fetch_shapes[len(frame)] = epoch_at, offset_at
        self._seen[_unchanging(frame, epoch_at, offset_at)] = incoming

    def _fetch(self, frame: memoryview) -> KafkaIncoming | None:
        shape = self._fetch_shapes.get(len(frame))
        if shape is None:
            return None
        epoch_at, offset_at = shape
        seen = self._seen.get(_unchanging(frame, epoch_at, offset_at))
        if seen is None:
            return None
        _, _, version, correlation_id = _HEAD.unpack_from(frame)
        if seen.version != version or (seen.asked and not self._is_known(seen.asked[0])):
            return None
        before = seen.request
        assert isinstance(before, Fetch)
        partitions = before.partitions
        if offset_at:
            [one] = partitions
            partitions = (
                FetchPartition(
                    topic_id=one.topic_id,
                    partition=one.partition,
                    current_leader_epoch=one.current_leader_epoch,
                    fetch_offset=_INT64(frame, offset_at)[0],
                    log_start_offset=one.log_start_offset,
                    max_bytes=one.max_bytes,
                ),
            )
        request = Fetch(
            replica_id=before.replica_id,
            max_wait_ms=before.max_wait_ms,
            min_bytes=before.min_bytes,
            max_bytes=before.max_bytes,
            isolation_level=before.isolation_level,
            session_id=before.session_id,
            session_epoch=_INT32(frame, epoch_at)[0],
            partitions=partitions,
            rack_id=before.rack_id,
        )
        return KafkaIncoming(correlation_id, 1, version, seen.client_id, request, seen.asked)


def _unchanging(frame: memoryview, epoch_at: int, offset_at: int) -> bytes:
    if not offset_at:
        return b"".join((frame[12:epoch_at], frame[epoch_at + 4 :]))
    return b"".join((frame[12:epoch_at], frame[epoch_at + 4 : offset_at], frame[offset_at + 8 :]))
