"""Decodes Fetch requests that differ from an earlier one only in their offset or session epoch.

Layer 2. The constant bytes are the cache key, so one lookup replaces decoding every field. Only requests with at most
one partition are cached: with more, the records take most of the time.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.wire.kafka import fetch, produce
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.incoming import KafkaIncoming

SEEN_MAX: Final = 256
BYTES_MAX: Final = 512
"""The maximum size of a cached request."""

_HEAD: Final = Struct(">ihhi")  # size, API key, version, correlation id
_INT32: Final = Struct(">i").unpack_from
_INT64: Final = Struct(">q").unpack_from


class RepeatedFetch:
    """One instance per connection."""

    def __init__(self, names: TopicNames) -> None:
        self._names = names
        self._seen: dict[bytes, KafkaIncoming] = {}
        self._fetch_shapes: dict[int, tuple[int, int]] = {}
        """The positions of the session epoch and the offset (0 if absent) in a Fetch, by request size."""

    def _is_known(self, asked: produce.Asked) -> bool:
        """Whether the cached name or id still refers to the same topic."""
        return self._names.topic_name(asked.topic_id) is not None

    def remember(self, frame: memoryview, incoming: KafkaIncoming, request: Fetch) -> None:
        asked = incoming.asked
        if request.forgotten or len(frame) > BYTES_MAX or len(asked) > 1:
            return
        if asked and (len(asked[0].partitions) != 1 or not self._is_known(asked[0])):
            return
        if len(self._seen) >= SEEN_MAX:
            self._seen.clear()
            self._fetch_shapes.clear()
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

    def find(self, frame: memoryview) -> KafkaIncoming | None:
        """The cached request, or None if the caller must decode the frame."""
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
