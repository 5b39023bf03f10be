"""Produce (0), versions 3 to 13. The codec is written by hand because this is a hot path.

Layer 2. Records remain views of the receive buffer. Versions 0 to 2 are announced, as in Apache Kafka, because
librdkafka enables compression only if they are. Requests in those versions carry old record formats and are refused.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from struct import Struct
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.bad_records import Allowance, BadRecords
from raftkafka.model.encoding.kafka_types import FlexibleWriter, unsigned_varint
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.ids import NO_EPOCH, NodeId, PartitionIndex, TopicId
from raftkafka.model.refused_batches import NUMBERS_BYTES
from raftkafka.model.slices import sliced_rows
from raftkafka.wire.kafka import record_errors
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor

LOW: Final = 0
SERVED_FROM: Final = 3
HIGH: Final = 13
FLEXIBLE: Final = 9
BY_ID: Final = 13
RECORD_ERRORS_FROM: Final = 8
LEADERS_FROM: Final = 10
ADDS_PARTITIONS_FROM: Final = 12
ABORTABLE_FROM: Final = 11
"""The first version whose clients know TRANSACTION_ABORTABLE."""
ZSTD_FROM: Final = 7
"""The first version whose clients can read zstd (KIP-110)."""

_ANSWER: Final = Struct(">ihqqq")  # index, error, base offset, append time, log start
_LEADER: Final = Struct(">BBBiiB")
_NONE: Final = ErrorCode.NONE
_EMPTY_ARRAY: Final = b"\1"
_UNKNOWN: Final = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
_ATTRIBUTES_AT: Final = 22
_ZSTD: Final = 4
_FIRST: Final = (
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
)
"""A missing right, and the errors of a whole request."""
NOTHING_REFUSED: Final[Mapping[int, ErrorCode]] = MappingProxyType({})


Addresses = Callable[[NodeId], tuple[str, int, str | None] | None]


class Asked(NamedTuple):
    """A topic of the request: its raw name or id, its id, its partitions, the errors of partitions that are refused for
    their form, and the error for a topic that does not exist.
    """

    key: bytes
    topic_id: TopicId
    partitions: list[int]
    refused: Mapping[int, ErrorCode] = NOTHING_REFUSED
    missing: ErrorCode = ErrorCode.NONE


def read(given: Cursor, version: int, names: TopicNames) -> tuple[list[Asked], Produce]:
    if version < SERVED_FROM:
        raise ProtocolError("a Kafka client from before 0.11 sends records of format 0 or 1, which are not served")
    transactional_id = given.string()
    acks = given.int16()
    timeout_ms = given.int32()
    topics: list[Asked] = []
    partitions: list[ProducePartition] = []
    for _ in sliced_rows(range(given.count())):
        key, topic_id, exists = given.topic(names, by_id=version >= BY_ID)
        indexes = []
        refused: dict[int, ErrorCode] = {}
        for _ in sliced_rows(range(given.count())):
            index = given.int32()
            indexes.append(index)
            records = given.records()
            given.tags()
            if (
                exists
                and version < ZSTD_FROM
                and len(records) > _ATTRIBUTES_AT
                and records[_ATTRIBUTES_AT] & 7 == _ZSTD
            ):
                refused[index] = ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
            if index in refused or not exists:  # the log of a deleted topic stays open for a moment
                # The broker needs the flags to check the rights, which come first, and the producer's numbers to note
                # the refusal. It cannot append this stub.
                records = records[:NUMBERS_BYTES]
            partitions.append(
                ProducePartition(
                    topic_id=topic_id, partition=PartitionIndex(index), leader_epoch=NO_EPOCH, records=records
                )
            )
        given.tags()
        missing = _NONE if exists else ErrorCode.UNKNOWN_TOPIC_ID if version >= BY_ID else _UNKNOWN
        topics.append(Asked(key, topic_id, indexes, refused or NOTHING_REFUSED, missing))
    given.tags()
    return topics, Produce(
        acks=acks,
        timeout_ms=max(0, timeout_ms),
        partitions=tuple(partitions),
        transactional_id=transactional_id,
        adds_partitions=transactional_id is not None and version >= ADDS_PARTITIONS_FROM,
    )


def write(topics: list[Asked], response: ProduceResponse, version: int, addresses: Addresses) -> bytes:
    flexible = version >= FLEXIBLE
    # A request may name a partition twice. Its rows are then answered in their order.
    found: dict[tuple[TopicId, int], list[ProducePartitionResponse]] = {}
    for each in sliced_rows(response.partitions[::-1]):
        found.setdefault((each.topic_id, each.partition), []).append(each)
    out = [encoded_count(len(topics), flexible)]
    allowance = None
    for topic in sliced_rows(topics):
        out += (topic.key, encoded_count(len(topic.partitions), flexible))
        for index in sliced_rows(topic.partitions):
            rows = found.get((topic.topic_id, index))
            one = None if rows is None else rows.pop() if len(rows) > 1 else rows[0]
            is_stub = topic.missing or index in topic.refused
            if one is not None and is_stub and one.error_code and not _precedes(one.error_code, topic):
                one = None
            if one is not None and one.bad_records is not None and version >= RECORD_ERRORS_FROM:
                allowance = allowance or Allowance()
                out += _with_bad_records(one, allowance.take(one.bad_records), flexible)
                continue
            missing = _NONE if one is not None else topic.refused.get(index) or topic.missing or _UNKNOWN
            out.append(_partition(index, one, missing, version))
        if flexible:
            out.append(b"\0")
    out.append(response.throttle_time_ms.to_bytes(4, "big"))
    if flexible:
        leaders = {each.current_leader for each in response.partitions} if version >= LEADERS_FROM else set()
        out.append(endpoints(leaders, addresses))
    return b"".join(out)


def _precedes(code: ErrorCode, topic: Asked) -> bool:
    """Whether the broker's answer to a stub goes before the error that `read` has found."""
    return not topic.missing if code is ErrorCode.UNKNOWN_TOPIC_ID else code in _FIRST


def with_errors(frame: bytes, version: int, errors: Mapping[int, tuple[ErrorCode, str | None]]) -> bytes:
    """Replace successful rows of an encoded response, each given by its position, by errors with their messages."""
    success_bytes = len(_partition(0, None, _NONE, version))
    parts: list[bytes] = []
    done = 4
    for position, (code, message) in sorted(errors.items()):
        index = PartitionIndex(int.from_bytes(frame[position : position + 4], "big"))
        row = ProducePartitionResponse(topic_id=TopicId(b""), partition=index, error_code=code, error_message=message)
        parts += frame[done:position], _partition(index, row, _NONE, version)
        done = position + success_bytes
    body = b"".join([*parts, frame[done:]])
    return len(body).to_bytes(4, "big") + body


def endpoints(leaders: Iterable[NodeId], addresses: Addresses) -> bytes:
    """The tagged fields at the end of a response: the addresses of the leaders that it names (KIP-951)."""
    if (known := endpoint_array(leaders, addresses)) == _EMPTY_ARRAY:
        return b"\0"
    tagged = FlexibleWriter()
    tagged.tagged({0: known})
    return tagged.done()


def endpoint_array(leaders: Iterable[NodeId], addresses: Addresses) -> bytes:
    known = [(node_id, found) for node_id in leaders if node_id >= 0 and (found := addresses(node_id)) is not None]
    if not known:
        return _EMPTY_ARRAY
    out = FlexibleWriter()
    out.count(len(known))
    for node_id, (host, port, rack) in known:
        out.int32(node_id)
        out.string(host)
        out.int32(port)
        out.string(rack)
        out.tagged({})
    return out.done()


def _partition(index: int, one: ProducePartitionResponse | None, missing: ErrorCode, version: int) -> bytes:
    if one is None:
        code, base, time_ms, start, message = missing, -1, -1, -1, None
    else:
        code, base, time_ms = one.error_code, one.base_offset, one.log_append_time_ms
        start, message = one.log_start_offset, one.error_message
        if code is not _NONE:
            code = _known(code, version)
    told = _ANSWER.pack(index, code, base, time_ms, start)
    if version < 5:
        return told[:-8]
    if version < RECORD_ERRORS_FROM:
        return told
    if version < FLEXIBLE:
        text = b"\xff\xff" if message is None else len(raw := message.encode()).to_bytes(2, "big") + raw
        return told + b"\0\0\0\0" + text
    text = b"\0" if message is None else unsigned_varint(len(raw := message.encode()) + 1) + raw
    if version >= LEADERS_FROM and one is not None and one.current_leader != -1:
        # A tagged field (KIP-951): the client asks the new leader without another Metadata request.
        leader = _LEADER.pack(1, 0, 9, one.current_leader, one.current_leader_epoch, 0)
        return told + b"\1" + text + leader
    return told + b"\1" + text + b"\0"


def _with_bad_records(one: ProducePartitionResponse, named: BadRecords, flexible: bool) -> tuple[bytes, ...]:
    told = _ANSWER.pack(one.partition, one.error_code, one.base_offset, one.log_append_time_ms, one.log_start_offset)
    return told, record_errors.encoded(one, named, flexible=flexible), b"\0" if flexible else b""


def _known(code: ErrorCode, version: int) -> ErrorCode:
    if code is ErrorCode.UNKNOWN_TOPIC_ID:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION  # the topic existed when the request arrived
    if code is ErrorCode.TRANSACTION_ABORTABLE and version < ABORTABLE_FROM:
        return ErrorCode.INVALID_TXN_STATE
    if code is ErrorCode.KAFKA_STORAGE_ERROR and version <= 3:
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return code


def encoded_count(count: int, flexible: bool) -> bytes:
    return unsigned_varint(count + 1) if flexible else count.to_bytes(4, "big")


def refused(topics: Any, code: ErrorCode) -> ProduceResponse:
    return ProduceResponse(
        partitions=tuple(
            [
                ProducePartitionResponse(topic_id=topic.topic_id, partition=PartitionIndex(index), error_code=code)
                for topic in sliced_rows(topics)
                for index in sliced_rows(topic.partitions)
            ]
        )
    )
