"""Fetch (1), versions 4 to 18. The codec is written by hand because this is a hot path.

Records are passed on in the buffers that they were read into.
"""

from struct import Struct
from typing import Any, Final

from raftkafka.model.api.fetch import READ_COMMITTED, FetchPartitionResponse, ForgottenPartition
from raftkafka.model.compiled import big_endian
from raftkafka.model.encoding.kafka_types import unsigned_varint
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicId
from raftkafka.model.slices import pause, sliced, sliced_rows, sliced_sparsely
from raftkafka.model.topics import absent_name
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.endpoints import Addresses, endpoints
from raftkafka.wire.kafka.output import Output

LOW: Final = 4
HIGH: Final = 18

_START_FROM: Final = 5
_SESSIONS_FROM: Final = 7
_EPOCH_FROM: Final = 9
_RACK_FROM: Final = 11
_FLEXIBLE_FROM: Final = 12
_BY_ID_FROM: Final = 13
_TAGGED_REPLICA_FROM: Final = 15
_ENDPOINTS_FROM: Final = 16

_ROWS_AT_ONCE: Final = 256
_READ_COMMITTED: Final = READ_COMMITTED
_REPLICA_STATE_TAG: Final = 1
_LEADER: Final = Struct(">BBBiiB")
_ELSEWHERE: Final = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH})
"""Errors whose response names the current leader."""

Envelope = tuple[int, list[tuple[bytes, int]]]
"""The correlation id, and for each topic of the request its raw name or id, and the number of its rows."""


def read(given: Cursor, names: TopicNames, elements_max: int) -> FetchTable:
    """Decode the request whose head `given` has read. The table keeps nothing of the buffer. May pause."""
    version = given.version
    if not LOW <= version <= HIGH:
        raise ProtocolError(f"a Kafka client asks for version {version} of Fetch: {LOW} to {HIGH} are served")
    given.begin_body(version >= _FLEXIBLE_FROM, elements_max)
    replica_id = given.int32() if version < _TAGGED_REPLICA_FROM else -1
    max_wait_ms, min_bytes, max_bytes = given.int32(), given.int32(), given.int32()
    table = FetchTable(max(0, max_wait_ms), max(0, min_bytes), max(0, max_bytes), given.int8())
    table.kafka_version, table.client_id = version, given.client_id
    if version >= _SESSIONS_FROM:
        table.session_id, table.session_epoch = given.int32(), given.int32()
    topics = []
    for index in range(1, given.count() + 1):
        topics.append(_read_topic(given, names, table))
        if not index % 16:
            pause()
    table.envelope = given.correlation_id, topics
    if version >= _SESSIONS_FROM and (count := given.count()):
        table.forgotten = _read_forgotten(given, names, table, count)
    if version >= _RACK_FROM:
        table.rack_id = given.string() or ""
    if version < _TAGGED_REPLICA_FROM:
        given.tags()
    elif count := given.varint():
        replica_id = _tagged_replica_id(given, count)
    table.replica_id = max(-1, replica_id)  # type: ignore[assignment]
    table.parts = max(1, len(topics) + len(table.rows) + len(table.forgotten))
    return table


def _read_topic(given: Cursor, names: TopicNames, table: FetchTable) -> tuple[bytes, int]:
    version, data = given.version, given.data
    # A topic that does not exist stays in the session, and may appear.
    key, topic_id, exists = given.topic(names, version >= _BY_ID_FROM)
    table.may_be_held = table.may_be_held or not exists
    offset_at = 8 if version >= _EPOCH_FROM else 4
    # Flexible versions have the last fetched epoch after the offset. Only Kafka's followers need it.
    start_at = offset_at + (12 if given.flexible else 8)
    limit_at = start_at + (8 if version >= _START_FROM else 0)
    count = given.count()
    for _ in range(count):
        at = given.skip(limit_at + 4, "a length reaches beyond its end")
        epoch = big_endian.int32(data, at + 4) if version >= _EPOCH_FROM else -1
        offset, limit = big_endian.int64(data, at + offset_at), big_endian.int32(data, at + limit_at)
        row = FetchRow.__new__(FetchRow)
        row.begin(topic_id, big_endian.int32(data, at), epoch, offset, max(0, limit))
        if version >= _START_FROM:
            row.log_start_offset = big_endian.int64(data, at + start_at)  # type: ignore[assignment]
        given.tags()
        table.rows.append(row)
        if not len(table.rows) % _ROWS_AT_ONCE:
            pause()
    given.tags()
    return key, count


def _read_forgotten(given: Cursor, names: TopicNames, table: FetchTable, topics: int) -> tuple[ForgottenPartition, ...]:
    forgotten: list[ForgottenPartition] = []
    for _ in sliced_rows(range(topics)):
        _, topic_id, exists = given.topic(names, given.version >= _BY_ID_FROM)
        table.may_be_held = table.may_be_held or not exists
        indexes = [PartitionIndex(given.int32()) for _ in sliced(range(given.count()))]
        forgotten += [ForgottenPartition(topic_id=topic_id, partition=each) for each in sliced(indexes)]
        given.tags()
    return tuple(forgotten)


def _tagged_replica_id(given: Cursor, fields: int) -> int:
    """Read the tagged fields of the request. A follower names itself in one of them (KIP-903)."""
    replica_id = -1
    for _ in sliced_rows(range(given.counted(fields))):
        tag, value = given.varint(), given.take(given.varint())
        if tag == _REPLICA_STATE_TAG:
            replica_id = Cursor(value).int32()
    return replica_id


def write(table: FetchTable, out: Output, names: TopicNames, addresses: Addresses) -> list[Any]:
    """The parts of the response's frame. It pauses only if the table may."""
    envelope: Envelope = table.envelope  # type: ignore[assignment]
    version, rows, topics = table.kafka_version, table.listed, envelope[1]
    out.begin(envelope[0], version >= _FLEXIBLE_FROM)
    out.number(4, table.throttle_ms)
    if version >= _SESSIONS_FROM:
        out.number(2, table.refusal)
        out.number(4, table.answered_session_id)
    if table.refusal and version < _SESSIONS_FROM:
        for row in sliced_sparsely(rows):  # these versions have no field for the error of the whole request
            row.fail(table.refusal)
    elif table.refusal:
        topics = []
    elif table.session_epoch > 0:
        rows, topics = _by_topic(table, out.flexible, names)
    leaders: set[NodeId] = set()
    done = 0
    out.count(len(topics))
    for key, count in topics:
        out.raw(key)
        out.count(count)
        for _ in range(count):
            row = rows[done]
            if row.instead is None:
                _write_entry(out, table, row, 0, -1)
                out.no_tags()
            else:
                _write_unusual(out, table, row, names, leaders)
            if table.listed is not table.rows:
                # Only the first entry of a repeated row has the records, which the limits and the memory count once.
                row.records, row.aborted = b"", ()
            done += 1
            if table.may_pause and not done % _ROWS_AT_ONCE:
                pause()
        out.no_tags()
    if leaders and version >= _ENDPOINTS_FROM:
        out.raw(endpoints(leaders, addresses))
    else:
        out.no_tags()
    return out.parts()


def _by_topic(table: FetchTable, flexible: bool, names: TopicNames) -> tuple[list[FetchRow], list[tuple[bytes, int]]]:
    """Group the entries of an incremental response. They include partitions of the session that the request omits."""
    groups: dict[TopicId, list[FetchRow]] = {}
    for row in table.entries:
        groups.setdefault(row.topic_id, []).append(row)
    rows: list[FetchRow] = []
    topics: list[tuple[bytes, int]] = []
    for topic_id, own in groups.items():
        if table.kafka_version >= _BY_ID_FROM:
            key = bytes(topic_id)
        elif (name := names.topic_name(topic_id) or absent_name(topic_id)) is not None:
            raw = name.encode()
            key = (unsigned_varint(len(raw) + 1) if flexible else len(raw).to_bytes(2)) + raw
        else:
            continue
        rows += own
        topics.append((key, len(own)))
    return rows, topics


def _write_entry(out: Output, table: FetchTable, row: FetchRow, code: int, preferred_replica: int) -> None:
    """An entry up to its tagged fields."""
    has_start = table.kafka_version >= _START_FROM
    at = out.reserve(30 if has_start else 22)
    big_endian.put(out.buffer, at, 4, row.partition)
    big_endian.put(out.buffer, at + 4, 2, code)
    big_endian.put(out.buffer, at + 6, 8, row.high_watermark)
    big_endian.put(out.buffer, at + 14, 8, row.last_stable_offset)
    if has_start:
        big_endian.put(out.buffer, at + 22, 8, row.start_offset)
    if table.isolation_level != _READ_COMMITTED and not _is_missing(code, row):
        out.count(-1)  # the array is null for a consumer that does not ask for it
    else:
        out.count(len(row.aborted))
        for each in row.aborted:
            out.number(8, each.producer_id)
            out.number(8, each.first_offset)
            out.no_tags()
    if table.kafka_version >= _RACK_FROM:
        out.number(4, preferred_replica)
    out.records(row.records)


def _is_missing(code: int, row: FetchRow) -> bool:
    """Whether the partition does not exist. Kafka then sends an empty array of aborted transactions."""
    return code != 0 and row.instead is not None and row.instead.error_code is ErrorCode.UNKNOWN_TOPIC_ID


def _write_unusual(out: Output, table: FetchTable, row: FetchRow, names: TopicNames, leaders: set[NodeId]) -> None:
    entry: FetchPartitionResponse = row.instead  # type: ignore[assignment]
    row.high_watermark, row.last_stable_offset = entry.high_watermark, entry.last_stable_offset
    row.start_offset = -1 if entry.error_code else entry.log_start_offset  # type: ignore[assignment]
    _write_entry(out, table, row, _known(entry, table.kafka_version, names), entry.preferred_read_replica)
    if entry.current_leader != NO_NODE:
        leaders.add(entry.current_leader)
    if out.flexible and entry.current_leader != NO_NODE and entry.error_code in _ELSEWHERE:
        # A tagged field (KIP-951): the client asks the new leader without another Metadata request.
        out.raw(_LEADER.pack(1, 1, 9, entry.current_leader, entry.current_leader_epoch, 0))
    else:
        out.no_tags()


def _known(entry: FetchPartitionResponse, version: int, names: TopicNames) -> ErrorCode:
    code = entry.error_code
    if code is ErrorCode.UNKNOWN_TOPIC_ID and (version < _BY_ID_FROM or names.topic_name(entry.topic_id) is not None):
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    # Kafka answers no Fetch with OFFSET_NOT_AVAILABLE, and kafka-go and sarama hand that code to the application.
    if code is ErrorCode.OFFSET_NOT_AVAILABLE or (code is ErrorCode.KAFKA_STORAGE_ERROR and version <= 5):
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return code
