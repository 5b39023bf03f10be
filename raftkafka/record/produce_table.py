"""A Produce request as a table. Pure. Compiled, each field also stands in `produce_table.pxd`.

Invariant: a row refers to the receive buffer only until the call that serves its table returns. By then it has been
appended or refused, or has a copy.
"""

from typing import Any, Final

from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_OFFSET, NO_TIMESTAMP, LeaderEpoch, PartitionIndex, TopicId
from raftkafka.model.slices import sliced_rows
from raftkafka.model.table import Table
from raftkafka.record.batch_cursor import BatchCursor

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

_NONE: Final = ErrorCode.NONE
_NO_OFFSET: Final = NO_OFFSET
_NO_TIMESTAMP: Final = NO_TIMESTAMP


@cython.no_gc
@cython.freelist(256)
@cython.cclass
class ProduceRow:
    """The batches for one partition, and what has become of them."""

    def begin(  # noqa: PLR0917 - compiled calls are positional
        self, topic_id: TopicId, partition: PartitionIndex, epoch: LeaderEpoch, batch: BatchCursor, start: int, end: int
    ) -> None:
        """It replaces `__init__`, which compiled code could call only through Python objects."""
        self.topic_id, self.partition, self.leader_epoch = topic_id, partition, epoch
        self.batch, self.start, self.end = batch, start, end
        """The cursor's buffer has the batches from `start` to `end`."""

        self.replica: Any = None
        """The `Partition`, if this node has one."""
        self.state: Any = None
        """Its `Appender`."""
        self.is_hidden = False
        """The client may not learn the topic's name, so errors have no text."""
        self.verdict: ApiError | None = None
        """Why the batches cannot be appended. Errors of the partition come first."""
        self.is_early = False
        """The verdict is on the row's framing or its transaction. As in Kafka, it precedes those on `acks` and the ISR."""

        self.refusal: ProducePartitionResponse | None = None
        """The row's response if it has failed. Otherwise the next three fields are."""
        self.base_offset = self.log_start_offset = _NO_OFFSET
        self.log_append_time_ms = _NO_TIMESTAMP

    @property
    def records(self) -> memoryview:
        return self.batch.view[self.start : self.end]

    def hold(self, records: memoryview) -> None:
        """Replace the row's batches."""
        self.batch, self.start, self.end = BatchCursor(records), 0, len(records)

    def release(self) -> None:
        """The batches are not needed again."""
        self.batch = None  # type: ignore[assignment]

    def fail(self, code: ErrorCode, message: str | None) -> None:
        self.refusal = ProducePartitionResponse(
            topic_id=self.topic_id,
            partition=self.partition,
            error_code=code,
            error_message=None if self.is_hidden else message,
        )

    def response(self) -> ProducePartitionResponse:
        return self.refusal or ProducePartitionResponse(
            topic_id=self.topic_id,
            partition=self.partition,
            base_offset=self.base_offset,
            log_append_time_ms=self.log_append_time_ms,
            log_start_offset=self.log_start_offset,
        )


class ProduceTable(Table):
    """The fields from `acks` to `adds_partitions` are those of `Produce`."""

    def __init__(self, acks: int, timeout_ms: int, transactional_id: str | None, adds_partitions: bool) -> None:
        Table.__init__(self)
        self.acks = acks
        self.timeout_ms = timeout_ms
        self.transactional_id = transactional_id
        self.adds_partitions = adds_partitions
        self.rows: list[ProduceRow] = []
        self.topic_ids: list[TopicId] = []
        """Those of the rows. One may occur again."""
        self.has_transactional = False
        """Whether any batch is transactional."""
        self.checked = self.appended = 0
        """So many rows have passed the checks of their records, and the append."""
        self.commits: Any = None
        """The `Commits` of the rows that wait."""
        self.failure: ApiError | None = None
        """The error that replaces the response, where the protocol can do that."""

    def add(  # noqa: PLR0917 - compiled calls are positional
        self, topic_id: TopicId, partition: PartitionIndex, epoch: LeaderEpoch, batch: BatchCursor, start: int, end: int
    ) -> ProduceRow:
        row = ProduceRow.__new__(ProduceRow)
        row.begin(topic_id, partition, epoch, batch, start, end)
        if not self.topic_ids or self.topic_ids[-1] is not topic_id:
            self.topic_ids.append(topic_id)
        self.rows.append(row)
        self.parts = len(self.rows)
        return row

    def refuse(self, code: ErrorCode, message: str | None = None) -> None:
        """Give the same error to all rows that have no result yet. May pause."""
        for row in sliced_rows(self.rows[self.appended :]):
            if row.refusal is None:
                row.fail(code, message)

    def release(self) -> None:
        for row in self.rows:
            row.release()

    def first_error(self) -> ErrorCode:
        for row in self.rows:
            if row.refusal is not None:
                return row.refusal.error_code
        return _NONE

    def error_code(self) -> ErrorCode:
        return self.first_error() if self.acks else _NONE

    # As objects, for the native protocol and for observers. All may pause.

    def request(self) -> Produce:
        rows = [
            ProducePartition(
                topic_id=row.topic_id, partition=row.partition, leader_epoch=row.leader_epoch, records=row.records
            )
            for row in sliced_rows(self.rows)
        ]
        return Produce(
            acks=self.acks,
            timeout_ms=self.timeout_ms,
            partitions=tuple(rows),
            transactional_id=self.transactional_id,
            adds_partitions=self.adds_partitions,
        )

    def response(self) -> ProduceResponse:
        rows = [row.response() for row in sliced_rows(self.rows)]
        return ProduceResponse(partitions=tuple(rows), throttle_time_ms=self.throttle_ms)

    def adopt(self, response: ProduceResponse | ApiError) -> None:
        """Take the results from the response to `request()`."""
        if isinstance(response, ApiError):
            self.refuse(response.code)
            return
        self.throttle_ms = response.throttle_time_ms
        for row, result in zip(sliced_rows(self.rows), response.partitions, strict=True):
            row.refusal = result if result.error_code else None
            row.base_offset, row.log_append_time_ms = result.base_offset, result.log_append_time_ms
            row.log_start_offset = result.log_start_offset


def table_of(request: Produce) -> ProduceTable:
    """May pause."""
    table = ProduceTable(request.acks, request.timeout_ms, request.transactional_id, request.adds_partitions)
    for each in sliced_rows(request.partitions):
        records = memoryview(each.records)
        table.add(each.topic_id, each.partition, each.leader_epoch, BatchCursor(records), 0, len(records))
    return table
