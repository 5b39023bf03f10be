"""One Fetch as a table. Its rows and limits have the names of `api.fetch`, where they are described.

A consumer may list a thousand partitions in each request, so a row without news is one object with numbers in it.
Compiled, each field also stands in `fetch_table.pxd`.
"""

from collections.abc import Callable
from typing import Any, Final

from raftkafka.model.api.fetch import (
    AbortedTransaction,
    Fetch,
    FetchPartition,
    FetchPartitionResponse,
    FetchResponse,
    ForgottenPartition,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId
from raftkafka.model.slices import sliced_sparsely
from raftkafka.model.table import Table

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

# Codecs pass bare numbers, because a call of a NewType costs more than the rest of a row.
# mypy: disable-error-code="assignment"

_NONE: Final = ErrorCode.NONE


@cython.no_gc
@cython.freelist(1024)
@cython.cclass  # for the two above, which Cython ignores in a `.pxd`
class FetchRow:
    """The position of a client in one partition, and the entry of the response for it."""

    def begin(self, topic_id: TopicId, partition: Any, leader_epoch: int, offset: int, max_bytes: int) -> None:
        self.topic_id = topic_id
        self.partition: PartitionIndex = partition
        self.current_leader_epoch: LeaderEpoch = leader_epoch
        self.fetch_offset: Offset = offset
        self.max_bytes = max_bytes
        self.last_fetched_epoch: LeaderEpoch = -1
        self.log_start_offset: Offset = -1
        self.flushed_offset: Offset = -1

        self.target: Any = None
        """The `Appender` and the `Partition` that the last check has found."""
        self.state: Any = None
        """The first of these."""
        self.kept: Any = None
        """The `SessionRow`, if the fetch has a session."""
        self.has_failed = False
        """As `SessionRow.has_failed`, without a session."""
        self.subscription: Any = None
        """Without a session, the `Subscription` to the partition."""
        self.is_idle = False
        """Whether the row has nothing to report until that has news."""

        self.high_watermark: Offset = -1
        self.last_stable_offset: Offset = -1
        self.start_offset: Offset = -1
        """Where the log begins for this client."""
        self.records: bytes | memoryview = b""
        self.aborted: tuple[AbortedTransaction, ...] = ()
        self.instead: FetchPartitionResponse | None = None
        """The whole entry, if it has an error, a diverging epoch or a preferred replica."""

    @property
    def replica(self) -> Any:
        """The `Partition`. Most rows do not need it, and a reference of their own would cost a cache miss each."""
        return None if self.target is None else self.target[1]

    def again(self) -> FetchRow:
        """A new row with the same position."""
        row = FetchRow.__new__(FetchRow)
        row.begin(self.topic_id, self.partition, self.current_leader_epoch, self.fetch_offset, self.max_bytes)
        row.last_fetched_epoch, row.flushed_offset = self.last_fetched_epoch, self.flushed_offset
        row.log_start_offset = self.log_start_offset
        return row

    def discard(self) -> None:
        """Forget the entry."""
        self.records, self.aborted, self.instead = b"", (), None

    def position(self) -> FetchPartition:
        return FetchPartition(
            topic_id=self.topic_id,
            partition=self.partition,
            current_leader_epoch=self.current_leader_epoch,
            fetch_offset=self.fetch_offset,
            last_fetched_epoch=self.last_fetched_epoch,
            log_start_offset=self.log_start_offset,
            flushed_offset=self.flushed_offset,
            max_bytes=self.max_bytes,
        )

    def entry(self) -> FetchPartitionResponse:
        return self.instead or FetchPartitionResponse(
            topic_id=self.topic_id,
            partition=self.partition,
            high_watermark=self.high_watermark,
            last_stable_offset=self.last_stable_offset,
            log_start_offset=self.start_offset,
            records=self.records,
            aborted_transactions=self.aborted,
        )

    def fail(self, code: ErrorCode) -> None:
        """An entry that tells nothing about the partition."""
        self.discard()
        self.instead = FetchPartitionResponse(topic_id=self.topic_id, partition=self.partition, error_code=code)

    def adopt(self, entry: FetchPartitionResponse) -> None:
        self.instead, self.records, self.aborted = entry, entry.records, entry.aborted_transactions


class FetchTable(Table):
    """A request without `session_epoch` above 0 is *whole*: its response has an entry for each row."""

    def __init__(self, max_wait_ms: int, min_bytes: int, max_bytes: int, isolation_level: int) -> None:
        Table.__init__(self)
        self.max_wait_ms, self.min_bytes, self.max_bytes = max_wait_ms, min_bytes, max_bytes
        self.isolation_level = isolation_level
        self.replica_id: NodeId = -1
        self.replica_epoch: BrokerEpoch = -1
        self.session_id, self.session_epoch = 0, -1
        self.forgotten: tuple[ForgottenPartition, ...] = ()
        self.rack_id = ""
        self.rows: list[FetchRow] = []
        self.listed = self.rows
        """A row for each that the request lists. It differs from `rows` only after `merge_repeats`."""

        # From the caller
        self.watch: Any = None
        """The connection's `ConnectionWatch`, if it keeps one."""
        self.in_round: Callable[[Callable[[], int]], None] | None = None
        """Runs work soon, where it cannot pause. The work returns its cost."""

        # From the broker
        self.on_cancel: Callable[[], object] | None = None
        self.entries: list[FetchRow] = []
        """The rows of the response."""
        self.answered_session_id = 0
        self.refusal = _NONE
        """The error of the whole request."""
        self.failure: BaseException | None = None
        """What the request has raised in place of a response."""

    def merge_repeats(self) -> None:
        """Serve a partition that is listed twice in the place of its first row, from its last row. May pause."""
        last: dict[tuple[TopicId, int], FetchRow] = {}
        for row in sliced_sparsely(self.listed):
            last[row.topic_id, row.partition] = row
        self.rows = list(last.values())
        self.listed = [last[row.topic_id, row.partition] for row in sliced_sparsely(self.listed)]

    def finish(self) -> None:
        self.on_cancel = None
        Table.finish(self)

    def cancel(self) -> None:
        on_cancel, self.on_cancel, self.on_done = self.on_cancel, None, None
        if on_cancel is not None:
            on_cancel()

    def error_code(self) -> ErrorCode:
        if self.failure is not None and isinstance(self.failure, ApiError):
            return self.failure.code
        for row in self.entries:
            if row.instead is not None and row.instead.error_code:
                return row.instead.error_code
        return self.refusal

    def request(self) -> Fetch:
        return Fetch(
            replica_id=self.replica_id,
            replica_epoch=self.replica_epoch,
            max_wait_ms=self.max_wait_ms,
            min_bytes=self.min_bytes,
            max_bytes=self.max_bytes,
            isolation_level=self.isolation_level,
            session_id=self.session_id,
            session_epoch=self.session_epoch,
            partitions=tuple([row.position() for row in sliced_sparsely(self.listed)]),
            forgotten=self.forgotten,
            rack_id=self.rack_id,
        )

    def response(self) -> FetchResponse:
        return FetchResponse(
            partitions=tuple([row.entry() for row in sliced_sparsely(self.entries)]),
            error_code=self.refusal,
            throttle_time_ms=self.throttle_ms,
            session_id=self.answered_session_id,
            reserved=self.reserved,
        )

    def adopt(self, response: FetchResponse) -> None:
        """Take the results from a response that has passed the observers. May pause."""
        self.refusal, self.throttle_ms = response.error_code, response.throttle_time_ms
        self.answered_session_id, self.entries = response.session_id, []
        for entry in sliced_sparsely(response.partitions):
            row = FetchRow.__new__(FetchRow)
            row.begin(entry.topic_id, entry.partition, -1, -1, 0)
            row.adopt(entry)
            self.entries.append(row)
        if self.session_epoch <= 0:
            found = {(each.topic_id, each.partition): each for each in sliced_sparsely(response.partitions)}
            self.merge_repeats()
            for row in sliced_sparsely(self.rows):
                if (own := found.get((row.topic_id, row.partition))) is None:
                    row.fail(ErrorCode.UNKNOWN_TOPIC_ID)
                else:
                    row.adopt(own)


def table_of(request: Fetch) -> FetchTable:
    """May pause."""
    table = FetchTable(request.max_wait_ms, request.min_bytes, request.max_bytes, request.isolation_level)
    table.replica_id, table.replica_epoch = request.replica_id, request.replica_epoch
    table.session_id, table.session_epoch = request.session_id, request.session_epoch
    table.forgotten, table.rack_id = request.forgotten, request.rack_id
    for each in sliced_sparsely(request.partitions):
        row = FetchRow.__new__(FetchRow)
        row.begin(each.topic_id, each.partition, each.current_leader_epoch, each.fetch_offset, each.max_bytes)
        row.last_fetched_epoch, row.flushed_offset = each.last_fetched_epoch, each.flushed_offset
        row.log_start_offset = each.log_start_offset
        table.rows.append(row)
    table.parts = max(1, len(table.rows) + len(table.forgotten))
    return table
