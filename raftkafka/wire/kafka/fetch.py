"""Fetch (1), versions 4 to 18, on the general way.

Layer 2. The codec is written by hand, because records are passed on in the buffers that they were read into, and an
entry may already be encoded.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import compress
from operator import not_
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.api.fetch import (
    READ_COMMITTED,
    Fetch,
    FetchPartition,
    FetchPartitionResponse,
    FetchResponse,
    ForgottenPartition,
)
from raftkafka.model.encoding.kafka_types import unsigned_varint
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicId
from raftkafka.model.slices import sliced, sliced_rows, sliced_sparsely
from raftkafka.model.topics import absent_name
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.endpoints import Addresses, encoded_count, endpoints
from raftkafka.wire.kafka.fetch_forms import (
    BY_ID,
    FLEXIBLE,
    HIGH,
    LOW,
    RACK_FROM,
    SESSIONS_FROM,
    START_FROM,
    WITHOUT_REPLICA_FROM,
    Form,
    form_of,
)
from raftkafka.wire.native.codec import Buffer

__all__ = ["BY_ID", "FLEXIBLE", "HIGH", "LOW", "encoded_name", "read", "write"]

ENDPOINTS_FROM: Final = 16
NO_SESSION_EPOCH: Final = -1

_LIMITS: Final = Struct(">iiib")  # longest wait, least and most bytes, isolation level
_SESSION_LIMITS: Final = Struct(">iiibii")  # with the session's id and epoch
_HEAD: Final = Struct(">ihi")  # throttle time, error, session id
_PARTITION: Final = Struct(">ihqqq")  # index, error, high watermark, last stable offset, log start
_LEADER: Final = Struct(">BBBiiB")
_REPLICA_STATE_TAG: Final = 1
_NONE: Final = ErrorCode.NONE
_UNKNOWN: Final = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
_ELSEWHERE: Final = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH})
"""Errors whose response names the current leader."""


class Asked(NamedTuple):
    """A topic of the request: its raw name or id, its id, the partitions that the broker gets, and its part of `quiet`."""

    key: bytes
    topic_id: TopicId
    partitions: list[int]
    quiet: Sequence[bytes] = ()


def read(given: Cursor, version: int, names: TopicNames, quiet: Sequence[bytes] = ()) -> tuple[list[Asked], Fetch]:
    """`quiet` may have an item for each row: its encoded entry, or no bytes. The request lacks the rows with an entry.

    A consumer that lists a thousand partitions and lags in one thus costs the broker one row
    (docs/design/fast-paths.md).
    """
    replica_id = given.int32() if version < WITHOUT_REPLICA_FROM else -1
    if version >= SESSIONS_FROM:
        max_wait_ms, min_bytes, max_bytes, isolation_level, session_id, session_epoch = given.fields(_SESSION_LIMITS)
    else:
        max_wait_ms, min_bytes, max_bytes, isolation_level = given.fields(_LIMITS)
        session_id, session_epoch = 0, NO_SESSION_EPOCH
    topics: list[Asked] = []
    partitions: list[FetchPartition] = []
    form, seen = form_of(version), 0
    for _ in sliced_rows(range(given.count())):
        # A topic that does not exist stays in the session, and may appear.
        key, topic_id, _ = given.topic(names, by_id=form.has_topic_ids)
        count = given.count()
        told, seen = quiet[seen : seen + count], seen + count
        rows = form.rows_in(given.structures(form.row_bytes, count))
        own = [
            FetchPartition(
                topic_id=topic_id,
                partition=index,
                current_leader_epoch=epoch,
                fetch_offset=offset,
                log_start_offset=start,
                max_bytes=max(0, limit),
            )
            for index, epoch, offset, start, limit in sliced_sparsely(
                list(compress(rows, map(not_, told)) if told else rows)
            )
        ]
        given.tags()
        partitions += own
        topics.append(Asked(key, topic_id, [each.partition for each in own], told))
    forgotten = _forgotten(given, version, names) if version >= SESSIONS_FROM else ()
    rack_id = (given.string() or "") if version >= RACK_FROM else ""
    if version < WITHOUT_REPLICA_FROM:
        given.tags()
    else:
        replica_id = _tagged_replica_id(given)
    return topics, Fetch(
        replica_id=NodeId(replica_id) if replica_id >= 0 else NO_NODE,
        max_wait_ms=max(0, max_wait_ms),
        min_bytes=max(0, min_bytes),
        max_bytes=max(0, max_bytes),
        isolation_level=isolation_level,
        session_id=session_id,
        session_epoch=session_epoch,
        partitions=tuple(partitions),
        forgotten=forgotten,
        rack_id=rack_id,
    )


def _tagged_replica_id(given: Cursor) -> int:
    """Read the tagged fields of the request. A follower names itself in one of them (KIP-903)."""
    replica_id = -1
    for _ in sliced_rows(range(given.varint())):
        tag, value = given.varint(), given.take(given.varint())
        if tag == _REPLICA_STATE_TAG:
            replica_id = Cursor(value, 0, flexible=True, elements_max=0).int32()
    return replica_id


def _forgotten(given: Cursor, version: int, names: TopicNames) -> tuple[ForgottenPartition, ...]:
    forgotten: list[ForgottenPartition] = []
    for _ in sliced_rows(range(given.count())):
        _, topic_id, _ = given.topic(names, by_id=version >= BY_ID)
        indexes = (PartitionIndex(given.int32()) for _ in sliced(range(given.count())))
        forgotten += [ForgottenPartition(topic_id=topic_id, partition=each) for each in indexes]
        given.tags()
    return tuple(forgotten)


def write(
    topics: list[Asked],
    request: Fetch,
    response: FetchResponse,
    version: int,
    *,
    names: TopicNames,
    addresses: Addresses,
) -> list[Buffer]:
    """Encode a response. A full one lists all requested partitions in order, an incremental one only those that changed."""
    form, committed = form_of(version), request.isolation_level == READ_COMMITTED
    flexible = form.is_flexible
    head = _HEAD.pack(response.throttle_time_ms, response.error_code, response.session_id)
    if response.error_code is not _NONE:
        # Older versions have no field for the error of the whole request, so each partition reports it.
        refused = topics if version < SESSIONS_FROM else []
        groups: list[_Group] = [(each, [None] * len(each.partitions)) for each in sliced(refused)]
    elif request.session_epoch > 0:
        groups = _news(topics, response, form, names)
    else:
        groups = _whole(topics, response)
    pieces = [head if version >= SESSIONS_FROM else head[:4], encoded_count(len(groups), flexible)]
    out: list[Buffer] = []
    leaders: set[NodeId] = set()
    for topic, entries in sliced_rows(groups):
        pieces += (topic.key, encoded_count(len(topic.quiet or entries), flexible))
        gaps = _gaps(topic.quiet)
        for index, one in sliced_sparsely(list(zip(topic.partitions, entries, strict=True))):
            if topic.quiet:
                pieces += next(gaps)
            if one is None or one.error_code is ErrorCode.UNKNOWN_TOPIC_ID:
                code = response.error_code or _missing(topic.topic_id, version, names)
                pieces.append(_before_records(_PARTITION.pack(index, code, -1, -1, -1), form, form.aborted(True, ())))
            else:
                pieces.append(_told(one, form, committed=committed))
            size = 0 if one is None else len(one.records)
            pieces.append(encoded_count(size, flexible))
            if one is not None and size:
                out += (b"".join(pieces), one.records)
                pieces = []
            if one is None or one.current_leader == NO_NODE:
                pieces.append(form.no_tags)
            elif flexible:
                leaders.add(one.current_leader)
                pieces.append(_leader(one) if one.error_code in _ELSEWHERE else b"\0")
        pieces += (*next(gaps), form.no_tags)
    if flexible:
        pieces.append(endpoints(leaders if version >= ENDPOINTS_FROM else (), addresses))
    if rest := b"".join(pieces):
        out.append(rest)
    return out


_Group = tuple[Asked, Sequence[FetchPartitionResponse | None]]
"""A topic, and the entries of its partitions."""


def _gaps(quiet: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    """The encoded entries before each row that the broker has got, and those after the last one."""
    start = 0
    for stop in compress(range(len(quiet)), map(not_, quiet)):
        yield quiet[start:stop]
        start = stop + 1
    yield quiet[start:]


def _whole(topics: list[Asked], response: FetchResponse) -> list[_Group]:
    groups: list[_Group] = []
    found: dict[tuple[TopicId, int], FetchPartitionResponse] | None = None
    at = 0
    for topic in sliced_rows(topics):
        topic_id, indexes = topic.topic_id, topic.partitions
        in_order = response.partitions[at : at + len(indexes)]
        at += len(indexes)
        entries: Sequence[FetchPartitionResponse | None] = in_order
        if [each.partition for each in in_order if each.topic_id == topic_id] != indexes:
            # The request lists a partition twice, or the response lacks one.
            if found is None:
                found = {(each.topic_id, each.partition): each for each in sliced(response.partitions)}
            entries = [found.get((topic_id, index)) for index in sliced(indexes)]
        groups.append((topic, entries))
    return groups


def _missing(topic_id: TopicId, version: int, names: TopicNames) -> ErrorCode:
    """The error for a partition of this topic that does not exist."""
    is_unknown_id = version >= BY_ID and names.topic_name(topic_id) is None
    return ErrorCode.UNKNOWN_TOPIC_ID if is_unknown_id else _UNKNOWN


def _news(topics: list[Asked], response: FetchResponse, form: Form, names: TopicNames) -> list[_Group]:
    """Group an incremental response by topic, including partitions of the session that the request omits."""
    groups: dict[TopicId, list[FetchPartitionResponse]] = {}
    for each in sliced_sparsely(response.partitions):
        groups.setdefault(each.topic_id, []).append(each)
    keys = {topic.topic_id: topic.key for topic in topics}
    named: list[_Group] = []
    for topic_id, entries in sliced(groups.items()):
        key = keys.get(topic_id)
        if key is None:
            name = names.topic_name(topic_id) or absent_name(topic_id)
            key = bytes(topic_id) if form.has_topic_ids else None if name is None else encoded_name(name, form)
        if key is not None:
            named.append((Asked(key, topic_id, [each.partition for each in entries]), entries))
    return named


def encoded_name(name: str, form: Form) -> bytes:
    raw = name.encode()
    return (unsigned_varint(len(raw) + 1) if form.is_flexible else len(raw).to_bytes(2, "big")) + raw


def _told(one: FetchPartitionResponse, form: Form, *, committed: bool) -> bytes:
    """An entry up to the size of its records."""
    if one.error_code is not _NONE:
        code = _known(one.error_code, form.version)
        told = _PARTITION.pack(one.partition, code, one.high_watermark, one.last_stable_offset, -1)
        return _before_records(told, form, form.aborted(committed, one.aborted_transactions))
    offsets = one.high_watermark, one.last_stable_offset, one.log_start_offset
    if one.aborted_transactions or one.preferred_read_replica != NO_NODE:
        aborted = form.aborted(committed, one.aborted_transactions)
        return _before_records(_PARTITION.pack(one.partition, 0, *offsets), form, aborted, one.preferred_read_replica)
    return form.told(one.partition, *offsets) + form.without_aborted[committed]


def _before_records(told: bytes, form: Form, aborted: bytes, preferred: int = NO_NODE) -> bytes:
    told = (told if form.version >= START_FROM else told[:-8]) + aborted
    return told if form.version < RACK_FROM else told + preferred.to_bytes(4, "big", signed=True)


def _leader(one: FetchPartitionResponse) -> bytes:
    """A tagged field (KIP-951): the client asks the new leader without another Metadata request."""
    return _LEADER.pack(1, 1, 9, one.current_leader, one.current_leader_epoch, 0)


def _known(code: ErrorCode, version: int) -> ErrorCode:
    # Kafka answers no Fetch with OFFSET_NOT_AVAILABLE, and kafka-go and sarama hand that code to the application.
    if code is ErrorCode.OFFSET_NOT_AVAILABLE or (code is ErrorCode.KAFKA_STORAGE_ERROR and version <= 5):
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return code
