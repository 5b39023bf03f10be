"""Decodes Produce requests that differ from an earlier one only in their partition and records.

Layer 2. The constant bytes are the cache key, so one lookup replaces decoding every field. Only requests with one
partition are cached: with more, the records take most of the time.

Small consecutive requests for the same partition are merged into one request with a row for each, so they share one
pass through the connection and the dispatch. Invariants: each row succeeds or fails alone and gets its own response
frame; only requests that have already arrived are merged. Different partitions are never merged, because a stalled
partition would delay the acknowledgements of the others.
"""

from __future__ import annotations

from dataclasses import replace
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.ids import PartitionIndex, TopicId
from raftkafka.model.kafka_types import unsigned_varint
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.incoming import KafkaIncoming, MergedProduce
from raftkafka.wire.kafka.produce import FLEXIBLE, ZSTD_FROM, Asked
from raftkafka.wire.session import Received

SEEN_MAX: Final = 256
SHAPES_MAX: Final = 4
BYTES_MAX: Final = 512
"""The maximum size of the cached part of a request."""
MERGED_BYTES_MAX: Final = 16 << 10
"""Kafka's default `batch.size`, so merged requests exceed a quota by no more than an ordinary batch does."""

_HEAD: Final = Struct(">ihhi").unpack_from  # size, API key, version, correlation id
_HEAD_BYTES: Final = 12
_INT32: Final = Struct(">i").unpack_from


class _Seen(NamedTuple):
    """`request` has no rows: a view of their records would keep the receive buffer alive."""

    version: int
    client_id: str
    request: Produce
    topic: Asked
    topic_id: TopicId


class RepeatedProduce:
    """One instance per connection."""

    def __init__(self, names: TopicNames) -> None:
        self._names = names
        self._seen: dict[bytes, _Seen] = {}
        self._places: list[int] = []
        """The positions of the partition index in the cached requests. The length-prefixed records follow it."""

    def remember(self, frame: memoryview, incoming: KafkaIncoming, request: Produce) -> None:
        version, asked = incoming.version, incoming.asked
        if version < ZSTD_FROM or len(request.partitions) != 1 or len(asked) != 1 or len(asked[0].partitions) != 1:
            return
        if asked[0].refused or asked[0].missing:
            return
        if len(self._seen) >= SEEN_MAX:
            self._seen.clear()
            self._places.clear()
        [row] = request.partitions
        size = len(row.records)
        at = len(frame) - size - (len(unsigned_varint(size + 1)) + 3 if version >= FLEXIBLE else 4) - 4
        # Tagged fields, a padded length or trailing bytes would shift the position.
        if at > BYTES_MAX or _INT32(frame, at)[0] != row.partition or not _records(frame, at + 4, len(frame), version):
            return
        if at not in self._places:
            if len(self._places) >= SHAPES_MAX:
                return
            self._places.append(at)
        self._seen[frame[_HEAD_BYTES:at].tobytes()] = _Seen(
            version, incoming.client_id, replace(request, partitions=()), asked[0], row.topic_id
        )

    def find(self, view: memoryview, end: int, merge_max: int) -> Received | None:
        """Decode the frame `view[:end]`, merged with those after it into at most `merge_max` rows.

        Returns None if the frame is not cached, and the caller must decode it.
        """
        for at in self._places:
            seen = self._seen.get(view[_HEAD_BYTES:at].tobytes())
            if seen is not None:
                break
        else:
            return None
        seen_version, client_id, before, topic, topic_id = seen
        _, _, version, correlation_id = _HEAD(view)
        records = _records(view, at + 4, end, version)
        # The topic may have been deleted, and its name reused.
        if records is None or version != seen_version or self._names.topic_name(topic_id) is None:
            return None
        index: PartitionIndex = _INT32(view, at)[0]
        if index != topic.partitions[0]:
            topic = Asked(topic.key, topic_id, [index])
        rows = [ProducePartition(topic_id=topic_id, partition=index, records=records)]
        correlation_ids = [correlation_id]
        if end < len(view) and before.transactional_id is None:
            limit, constant = min(len(view), MERGED_BYTES_MAX), view[_HEAD_BYTES : at + 4].tobytes()
            while len(rows) < merge_max and (records_at := end + at + 4) < limit:
                size, key, next_version, next_id = _HEAD(view, end)
                next_end = end + 4 + size
                if key or next_version != version or next_end > limit:
                    break
                records = _records(view, records_at, next_end, version)
                if records is None or view[end + _HEAD_BYTES : records_at].tobytes() != constant:
                    break
                rows.append(ProducePartition(topic_id=topic_id, partition=index, records=records))
                correlation_ids.append(next_id)
                end = next_end
        request = Produce(
            acks=before.acks,
            timeout_ms=before.timeout_ms,
            partitions=tuple(rows),
            transactional_id=before.transactional_id,
            adds_partitions=before.adds_partitions,
        )
        if len(rows) == 1:
            return Received([KafkaIncoming(correlation_id, 0, version, client_id, request, [topic])], end, 0)
        return Received([MergedProduce(correlation_ids, version, client_id, request, [topic])], end, 0)


def _records(view: memoryview, at: int, end: int, version: int) -> memoryview | None:
    """The length-prefixed records at `at`, or None unless they fill the frame that ends at `end`."""
    if end < at + 4:
        return None
    if version < FLEXIBLE:
        return view[at + 4 : end] if _INT32(view, at)[0] == end - at - 4 else None
    end -= 3
    if view[end] or view[end + 1] or view[end + 2]:
        return None  # tagged fields of the partition, the topic or the request
    size = shift = 0
    while True:
        byte = view[at]
        at += 1
        size |= (byte & 0x7F) << shift
        if byte < 0x80:
            return view[at:end] if size - 1 == end - at else None
        shift += 7
        if shift > 28 or at >= end:
            return None
