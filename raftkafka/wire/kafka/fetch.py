"""Fetch (1), versions 4 to 18. The codec is written by hand because this is a hot path.

Layer 2. Records are passed on unchanged, in the buffers that they were read into. Rows and entries that repeat
those of the connection's last fetch are not decoded or encoded again (`known_rows`).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from operator import attrgetter
from struct import Struct
from typing import Final

from raftkafka.model.api.fetch import (
    READ_COMMITTED,
    Fetch,
    FetchPartition,
    FetchPartitionResponse,
    FetchResponse,
    ForgottenPartition,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicId
from raftkafka.model.kafka_types import unsigned_varint
from raftkafka.model.listed_rows import ListedRows
from raftkafka.model.slices import FEW_ROWS, pause, sliced, sliced_rows, sliced_sparsely
from raftkafka.model.topics import absent_name
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.known_rows import KnownRows, KnownTopics, LastFetch, shape_of
from raftkafka.wire.kafka.produce import Addresses, Asked, encoded_count, endpoints
from raftkafka.wire.native.codec import Buffer

LOW: Final = 4
HIGH: Final = 18
FLEXIBLE: Final = 12
BY_ID: Final = 13
SESSIONS_FROM: Final = 7
WITHOUT_REPLICA_FROM: Final = 15
ENDPOINTS_FROM: Final = 16
NO_SESSION_EPOCH: Final = -1

STEP_ROWS: Final = 128
"""Decoding may pause after this many partitions."""

_LIMITS: Final = Struct(">iiib")  # longest wait, least and most bytes, isolation level
_SESSION_LIMITS: Final = Struct(">iiibii")  # with the session's id and epoch
_HEAD: Final = Struct(">ihi")  # throttle time, error, session id
_PARTITION: Final = Struct(">ihqqq")  # index, error, high watermark, last stable offset, log start
_SOUND: Final = Struct(">i2xqqq").pack  # the same without an error
_ABORTED: Final = Struct(">qq")  # producer id, first offset
_LEADER: Final = Struct(">BBBiiB")
_INDEX_OF: Final = attrgetter("partition")
_MINUS_ONE: Final = b"\xff" * 4
_REPLICA_STATE_TAG: Final = 1
_PREFERRED_FROM: Final = 11
"""The last non-flexible version, which many clients still use."""
_NONE: Final = ErrorCode.NONE
_UNKNOWN: Final = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
_ELSEWHERE: Final = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH})
"""Errors whose response names the current leader."""


def read(given: Cursor, version: int, names: TopicNames, last: LastFetch) -> tuple[list[Asked], Fetch]:
    replica_id = given.int32() if version < WITHOUT_REPLICA_FROM else -1
    if version >= SESSIONS_FROM:
        max_wait_ms, min_bytes, max_bytes, isolation_level, session_id, session_epoch = given.fields(_SESSION_LIMITS)
    else:
        max_wait_ms, min_bytes, max_bytes, isolation_level = given.fields(_LIMITS)
        session_id, session_epoch = 0, NO_SESSION_EPOCH
    topics: list[Asked] = []
    partitions: list[FetchPartition] = []
    shape, known, inherited = shape_of(version), KnownTopics(), last.inheritance(version, isolation_level)
    for _ in sliced_rows(range(given.count())):
        # A topic that does not exist stays in the session, and may appear.
        key, topic_id, _ = given.topic(names, by_id=version >= BY_ID)
        first = len(partitions)
        if left := given.count():
            rows = known[topic_id] = known.get(topic_id) or inherited.pop(topic_id, None) or KnownRows(topic_id, shape)
            while left > STEP_ROWS:
                partitions += map(rows.__getitem__, given.structures(shape.size, STEP_ROWS))
                left -= STEP_ROWS
                pause()
            partitions += map(rows.__getitem__, given.structures(shape.size, left))
        given.tags()
        topics.append(Asked(key, topic_id, list(map(_INDEX_OF, partitions[first:]))))
    forgotten = _forgotten(given, version, names) if version >= 7 else ()
    rack_id = (given.string() or "") if version >= 11 else ""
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
        partitions=last.listed(partitions, known),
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
    flexible, committed = version >= FLEXIBLE, request.isolation_level == READ_COMMITTED
    head = _HEAD.pack(response.throttle_time_ms, response.error_code, response.session_id)
    pieces = [head if version >= 7 else head[:4]]
    out: list[Buffer] = []
    known: Mapping[TopicId, KnownRows] = {}
    if response.error_code is not _NONE:
        # Older versions have no field for the error of the whole request, so each partition reports it.
        refused = topics if version < SESSIONS_FROM else []
        groups: list[_Group] = [
            (each.topic_id, each.key, each.partitions, [None] * len(each.partitions)) for each in sliced(refused)
        ]
    elif request.session_epoch > 0:
        groups = _news(topics, response, version, names)
    else:
        groups = _whole(topics, response)
        if type(request.partitions) is ListedRows:
            known = request.partitions.known
    pieces.append(encoded_count(len(groups), flexible))
    # What most entries have after their offsets: no aborted transactions, and no preferred replica.
    usual = _usual(version, committed)
    without_records = usual + (b"\1\0" if flexible else bytes(4))
    is_usual = version >= 5
    leaders: set[NodeId] = set()
    encoded = 0
    for topic_id, key, indexes, entries in sliced_rows(groups):
        pieces += (key, encoded_count(len(indexes), flexible))
        sent = known[topic_id].sent if topic_id in known else {}
        for index, one in zip(indexes, entries, strict=True):
            if (last := sent.get(index)) is not None and last[0] is one:
                pieces.append(last[1])
                continue
            if not (encoded := encoded + 1) % FEW_ROWS:
                pause()
            if (
                one is not None
                and one.error_code is _NONE
                and one.preferred_read_replica == NO_NODE
                and not one.aborted_transactions
                and is_usual
            ):
                told = _SOUND(index, one.high_watermark, one.last_stable_offset, one.log_start_offset)
                if size := len(one.records):
                    out += (b"".join([*pieces, told, usual, encoded_count(size, flexible)]), one.records)
                    pieces = [b"\0"] if flexible else []
                else:
                    pieces.append(told := told + without_records)
                    sent[index] = one, told
                continue
            size = 0 if one is None else len(one.records)
            if one is not None and version >= ENDPOINTS_FROM:
                leaders.add(one.current_leader)
            missing = response.error_code or _missing(topic_id, version, names)
            pieces += (_partition(index, one, missing, version, committed=committed), encoded_count(size, flexible))
            if one is not None and size:
                out += (b"".join(pieces), one.records)
                pieces = []
            if flexible:
                elsewhere = one is not None and one.error_code in _ELSEWHERE and one.current_leader != -1
                pieces.append(_leader(one) if elsewhere else b"\0")  # type: ignore[arg-type]
        if flexible:
            pieces.append(b"\0")
    if flexible:
        pieces.append(endpoints(leaders, addresses))
    if pieces:
        out.append(b"".join(pieces))
    return out


@cache
def _usual(version: int, committed: bool) -> bytes:
    aborted = (b"\1" if committed else b"\0") if version >= FLEXIBLE else bytes(4) if committed else _MINUS_ONE
    return aborted + _MINUS_ONE if version >= _PREFERRED_FROM else aborted


_Group = tuple[TopicId, bytes, Sequence[int], Sequence[FetchPartitionResponse | None]]
"""The topic's id, its raw name or id, the partitions, and their entries."""


def _whole(topics: list[Asked], response: FetchResponse) -> list[_Group]:
    groups: list[_Group] = []
    found: dict[tuple[TopicId, int], FetchPartitionResponse] | None = None
    at = 0
    for key, topic_id, indexes, _, _ in sliced_rows(topics):
        in_order = response.partitions[at : at + len(indexes)]
        at += len(indexes)
        entries: Sequence[FetchPartitionResponse | None] = in_order
        if [each.partition for each in in_order if each.topic_id == topic_id] != indexes:
            # The request lists a partition twice, or the response lacks one.
            if found is None:
                found = {(each.topic_id, each.partition): each for each in sliced(response.partitions)}
            entries = [found.get((topic_id, index)) for index in sliced(indexes)]
        groups.append((topic_id, key, indexes, entries))
    return groups


def _missing(topic_id: TopicId, version: int, names: TopicNames) -> ErrorCode:
    """The error for a partition of this topic that does not exist."""
    is_unknown_id = version >= BY_ID and names.topic_name(topic_id) is None
    return ErrorCode.UNKNOWN_TOPIC_ID if is_unknown_id else _UNKNOWN


def _news(topics: list[Asked], response: FetchResponse, version: int, names: TopicNames) -> list[_Group]:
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
            key = bytes(topic_id) if version >= BY_ID else None if name is None else _string(name, version)
        if key is not None:
            named.append((topic_id, key, [each.partition for each in entries], entries))
    return named


def _string(text: str, version: int) -> bytes:
    raw = text.encode()
    return (unsigned_varint(len(raw) + 1) if version >= FLEXIBLE else len(raw).to_bytes(2, "big")) + raw


def _partition(
    index: int, one: FetchPartitionResponse | None, missing: ErrorCode, version: int, *, committed: bool
) -> bytes:
    preferred = -1
    if one is None or one.error_code is ErrorCode.UNKNOWN_TOPIC_ID:
        told = _PARTITION.pack(index, missing, -1, -1, -1)
        committed = True
    elif one.error_code is _NONE:
        told = _PARTITION.pack(index, 0, one.high_watermark, one.last_stable_offset, one.log_start_offset)
        preferred = one.preferred_read_replica
    else:
        told = _PARTITION.pack(index, _known(one.error_code, version), one.high_watermark, one.last_stable_offset, -1)
    if version < 5:
        told = told[:-8]
    # Null for a client that does not ask for aborted transactions.
    aborted = () if one is None else one.aborted_transactions
    if version >= FLEXIBLE:
        told += unsigned_varint(len(aborted) + 1) if committed else b"\0"
        told += b"".join([_ABORTED.pack(each.producer_id, each.first_offset) + b"\0" for each in aborted])
    else:
        told += len(aborted).to_bytes(4, "big") if committed else b"\xff\xff\xff\xff"
        told += b"".join([_ABORTED.pack(each.producer_id, each.first_offset) for each in aborted])
    return told if version < 11 else told + preferred.to_bytes(4, "big", signed=True)


def _leader(one: FetchPartitionResponse) -> bytes:
    """A tagged field (KIP-951): the client asks the new leader without another Metadata request."""
    return _LEADER.pack(1, 1, 9, one.current_leader, one.current_leader_epoch, 0)


def _known(code: ErrorCode, version: int) -> ErrorCode:
    if code is ErrorCode.KAFKA_STORAGE_ERROR and version <= 5:
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return code
