"""Produce (0), versions 3 to 13. The codec is written by hand because this is a hot path.

Records remain in the receive buffer. Versions 0 to 2 are announced, as in Apache Kafka, because
librdkafka enables compression only if they are. Requests in those versions carry old record formats and are refused.
"""

from struct import Struct
from typing import Any, Final

from raftkafka.model.api.produce import ProducePartitionResponse
from raftkafka.model.bad_records import Allowance
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.ids import NO_EPOCH, TopicId
from raftkafka.model.refused_batches import NUMBERS_BYTES
from raftkafka.model.slices import pause
from raftkafka.record import framing, header
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.produce_table import ProduceRow, ProduceTable
from raftkafka.wire.kafka import record_errors
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.endpoints import Addresses, endpoints
from raftkafka.wire.kafka.output import Output

LOW: Final = 0
SERVED_FROM: Final = 3
HIGH: Final = 13

_START_FROM: Final = 5
_ZSTD_FROM: Final = 7
"""The first version whose clients can read zstd (KIP-110)."""
_RECORD_ERRORS_FROM: Final = 8
_FLEXIBLE_FROM: Final = 9
_LEADERS_FROM: Final = 10
_ABORTABLE_FROM: Final = 11
"""The first version whose clients know TRANSACTION_ABORTABLE."""
_ADDS_PARTITIONS_FROM: Final = 12
_BY_ID_FROM: Final = 13

_ZSTD: Final = header.ZSTD
_NO_EPOCH: Final = NO_EPOCH
_ROWS_AT_ONCE: Final = 16
_LEADER: Final = Struct(">BBBiiB")
_FIRST: Final = (
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
)
"""A missing right, and the errors of a whole request."""


class Envelope:
    """What the response needs of its request."""

    def begin(self, correlation_id: int) -> None:
        self.correlation_id = correlation_id
        self.topics: list[tuple[bytes, int]] = []
        """The raw name or id of each, and the number of its rows."""
        self.stubs: dict[ProduceRow, ErrorCode] | None = None
        """The rows that are refused for their form, or because their topic does not exist."""


def read(given: Cursor, batch: BatchCursor, names: TopicNames, elements_max: int) -> ProduceTable:
    """Decode the request whose head `given` has read. Both cursors have the same buffer. May pause."""
    version = given.version
    if not SERVED_FROM <= version <= HIGH:
        raise ProtocolError("a Kafka client from before 0.11 sends records of format 0 or 1, which are not served")
    given.begin_body(version >= _FLEXIBLE_FROM, elements_max)
    name, acks, timeout_ms = given.string(), given.int16(), given.int32()
    table = ProduceTable(acks, max(0, timeout_ms), name, name is not None and version >= _ADDS_PARTITIONS_FROM)
    envelope = table.envelope = Envelope.__new__(Envelope)
    envelope.begin(given.correlation_id)
    table.kafka_version, table.client_id = version, given.client_id
    for index in range(1, given.count() + 1):
        _read_topic(given, batch, names, table)
        if not index % _ROWS_AT_ONCE:
            pause()
    given.tags()
    return table


def _read_topic(given: Cursor, batch: BatchCursor, names: TopicNames, table: ProduceTable) -> None:
    envelope: Envelope = table.envelope  # type: ignore[assignment]
    by_id = given.version >= _BY_ID_FROM
    key, topic_id, exists = given.topic(names, by_id)
    count = given.count()
    envelope.topics.append((key, count))
    table.may_be_held = table.may_be_held or not exists
    refused: set[int] | None = None
    for _ in range(count):
        index: Any = given.int32()
        start = given.skip_records()
        row = table.add(topic_id, index, _NO_EPOCH, batch, start, given.at)
        given.tags()
        if not exists:  # the log of a deleted topic stays open for a moment
            _make_stub(envelope, row, ErrorCode.UNKNOWN_TOPIC_ID if by_id else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        elif given.version < _ZSTD_FROM and (
            framing.codec_of_first(batch, start, row.end) == _ZSTD or (refused and index in refused)
        ):
            refused = refused or set()
            refused.add(index)
            _make_stub(envelope, row, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
        if not table.parts % _ROWS_AT_ONCE:
            pause()
    given.tags()


def _make_stub(envelope: Envelope, row: ProduceRow, code: ErrorCode) -> None:
    """The broker cannot append a stub. But it finds the flags to check the rights, which come first, and the producer's
    numbers to note the refusal.
    """
    row.end = min(row.end, row.start + NUMBERS_BYTES)
    envelope.stubs = envelope.stubs or {}
    envelope.stubs[row] = code


def write(table: ProduceTable, out: Output, addresses: Addresses) -> bytes:
    """The frame of the response. It pauses only if the table may."""
    envelope: Envelope = table.envelope  # type: ignore[assignment]
    out.begin(envelope.correlation_id, table.kafka_version >= _FLEXIBLE_FROM)
    out.count(len(envelope.topics))
    refusals: _Refusals | None = None
    done = 0
    for key, count in envelope.topics:
        out.raw(key)
        out.count(count)
        for _ in range(count):
            row = table.rows[done]
            if row.refusal is None:
                _write_offsets(out, table.kafka_version, row, 0)
                if table.kafka_version >= _RECORD_ERRORS_FROM:
                    out.count(0)
                    out.string(None)
                out.no_tags()
            else:
                refusals = refusals or _Refusals(table.kafka_version, envelope.stubs or {})
                refusals.write(out, row, row.refusal)
            done += 1
            if table.may_pause and not done % _ROWS_AT_ONCE:
                pause()
        out.no_tags()
    out.number(4, table.throttle_ms)
    if refusals is not None and table.kafka_version >= _LEADERS_FROM:
        out.raw(endpoints(refusals.leaders, addresses))
    else:
        out.no_tags()
    return out.done(0)


def _write_offsets(out: Output, version: int, row: ProduceRow, code: int) -> None:
    out.number(4, row.partition)
    out.number(2, code)
    out.number(8, row.base_offset)
    out.number(8, row.log_append_time_ms)
    if version >= _START_FROM:
        out.number(8, row.log_start_offset)


class _Refusals:
    """Writes the rows of one response that have failed."""

    def __init__(self, version: int, stubs: dict[ProduceRow, ErrorCode]) -> None:
        self._version = version
        self._stubs = stubs
        self._allowance = Allowance()
        self.leaders: set[Any] = set()

    def write(self, out: Output, row: ProduceRow, refusal: ProducePartitionResponse) -> None:
        version, code = self._version, self._known(refusal.error_code)
        self.leaders.add(refusal.current_leader)
        if (own := self._stubs.get(row)) is not None and not _precedes(refusal.error_code, own):
            code, refusal = own, ProducePartitionResponse(topic_id=TopicId(b""), partition=row.partition)
        row.base_offset, row.log_append_time_ms = refusal.base_offset, refusal.log_append_time_ms
        row.log_start_offset = refusal.log_start_offset
        _write_offsets(out, version, row, code)
        if version < _RECORD_ERRORS_FROM:
            return
        if refusal.bad_records is not None:
            named = self._allowance.take(refusal.bad_records)
            out.raw(record_errors.encoded(refusal, named, flexible=out.flexible))
        else:
            out.count(0)
            out.string(refusal.error_message)
        if version >= _LEADERS_FROM and refusal.current_leader != -1:
            # A tagged field (KIP-951): the client asks the new leader without another Metadata request.
            out.raw(_LEADER.pack(1, 0, 9, refusal.current_leader, refusal.current_leader_epoch, 0))
        else:
            out.no_tags()

    def _known(self, code: ErrorCode) -> ErrorCode:
        if code is ErrorCode.UNKNOWN_TOPIC_ID:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION  # the topic existed when the request arrived
        if code is ErrorCode.TRANSACTION_ABORTABLE and self._version < _ABORTABLE_FROM:
            return ErrorCode.INVALID_TXN_STATE
        if code is ErrorCode.KAFKA_STORAGE_ERROR and self._version <= 3:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return code


def _precedes(code: ErrorCode, own: ErrorCode) -> bool:
    """Whether the broker's answer to a stub goes before the error that `read` has found."""
    return own is ErrorCode.UNSUPPORTED_COMPRESSION_TYPE if code is ErrorCode.UNKNOWN_TOPIC_ID else code in _FIRST
