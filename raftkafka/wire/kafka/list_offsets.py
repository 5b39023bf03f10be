"""ListOffsets (2), versions 1 to 11. The codec is written by hand because monitors list all partitions, again and again."""

from typing import Any, Final

from raftkafka.model.api import offsets as api
from raftkafka.model.compiled import objects
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_OFFSET, NO_TIMESTAMP
from raftkafka.model.slices import pause
from raftkafka.model.topics import absent_id
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output

LOW: Final = 1
FLEXIBLE: Final = 6
HIGH: Final = 11

_ISOLATION_FROM: Final = 2
"""The response then has a throttle time too."""
_EPOCH_FROM: Final = 4
_NOT_AVAILABLE_FROM: Final = 5
_TIMEOUT_FROM: Final = 10
_SPECIAL: Final[dict[int, int]] = {
    api.LATEST: 1,
    api.EARLIEST: 1,
    api.MAX_TIMESTAMP: 7,
    api.EARLIEST_LOCAL: 8,
    api.LATEST_TIERED: 9,
    api.EARLIEST_NOT_TIERED: 11,
}
"""Special timestamps, and the version that introduced each."""

_ROWS_AT_ONCE: Final = 64
_NONE: Final = ErrorCode.NONE
_Row: Final = api.ListOffsetsPartition


class Asked:
    """A decoded request, and what its response needs besides."""

    def __init__(self, version: int, correlation_id: int) -> None:
        self.request: Any = None
        self.version, self.correlation_id = version, correlation_id
        self.topics: list[tuple[str, int]] = []
        """Each name with the number of its rows."""
        self.meaningless: set[int] = set()
        """The positions of the rows whose timestamp has no meaning in this version."""


def read(given: Cursor, names: TopicNames, elements_max: int) -> Asked:
    """Decode the request whose head `given` has read. May pause."""
    asked = Asked(given.version, given.correlation_id)
    given.begin_body(given.version >= FLEXIBLE, elements_max)
    given.int32()  # only the native protocol serves replicas
    isolation_level = given.int8() if given.version >= _ISOLATION_FROM else 0
    rows: list[api.ListOffsetsPartition] = []
    for _ in range(given.strict_count()):
        name, count = given.strict_string(False), given.strict_count()
        asked.topics.append((name, count))
        # The rights to the name of a missing topic are checked like those to any other.
        topic_id = names.topic_id(name) or absent_id(name)
        for _ in range(count):
            rows.append(_read_row(given, topic_id, asked, len(rows)))
            if not len(rows) % _ROWS_AT_ONCE:
                pause()
        given.tags()
        pause()
    if given.version >= _TIMEOUT_FROM:
        given.int32()
    given.tags()
    asked.request = api.ListOffsets(isolation_level=isolation_level, partitions=tuple(rows))
    return asked


def _read_row(given: Cursor, topic_id: bytes, asked: Asked, position: int) -> Any:
    row: Any = _Row.__new__(_Row)  # a call of the class would take most of the row's time
    row.topic_id = topic_id
    row.partition = given.int32()
    row.current_leader_epoch = given.int32() if given.version >= _EPOCH_FROM else NO_EPOCH
    row.timestamp = timestamp = given.int64()
    if timestamp < 0 and given.version < _SPECIAL.get(timestamp, HIGH + 1):
        # It looks up the log start instead, so that it passes the usual checks.
        asked.meaningless.add(position)
        row.timestamp = api.EARLIEST
    given.tags()
    return objects.untracked(row)


def write(asked: Asked, response: Any, out: Output) -> bytes:
    """The frame of a ListOffsetsResponse. It has no place for an ApiError, which leaves it without rows. May pause."""
    is_refused = isinstance(response, ApiError)
    out.begin(asked.correlation_id, asked.version >= FLEXIBLE)
    if asked.version >= _ISOLATION_FROM:
        out.number(4, 0 if is_refused else response.throttle_time_ms)
    topics = [] if is_refused else asked.topics
    out.count(len(topics))
    position = 0
    for name, count in topics:
        out.string(name)
        out.count(count)
        for row in response.partitions[position : position + count]:
            _write_row(row, bool(asked.meaningless) and position in asked.meaningless, asked.version, out)
            position += 1
            if not position % _ROWS_AT_ONCE:
                pause()
        out.no_tags()
        pause()
    out.no_tags()
    return out.done(0)


def _write_row(row: api.ListOffsetsPartitionResponse, is_meaningless: bool, version: int, out: Output) -> None:
    code = row.error_code
    is_unsupported = is_meaningless and code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if is_unsupported:
        code = ErrorCode.UNSUPPORTED_VERSION
    out.number(4, row.partition)
    out.number(2, 0 if code is _NONE else _known(code, version))
    out.number(8, NO_TIMESTAMP if is_unsupported else row.timestamp)
    out.number(8, NO_OFFSET if is_unsupported else row.offset)
    if version >= _EPOCH_FROM:
        out.number(4, NO_EPOCH if is_unsupported else row.leader_epoch)
    out.no_tags()


def _known(code: ErrorCode, version: int) -> ErrorCode:
    if code is ErrorCode.OFFSET_NOT_AVAILABLE and version < _NOT_AVAILABLE_FROM:
        return ErrorCode.LEADER_NOT_AVAILABLE
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if code is ErrorCode.UNKNOWN_TOPIC_ID else code
