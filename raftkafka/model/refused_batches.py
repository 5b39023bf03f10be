"""Remembers which batches of idempotent producers may be in flight behind one that was refused for a passing reason.

Such a batch must get the same error (docs/design/produce.md#behind-a-refusal). Invariant: one refusal is passed
on once, so a producer that has given up the refused batch learns of the gap at its next try.

Each connection remembers where the batch behind each refused one begins. A leader that steps down does the same for its
uncommitted batches, which it may lose before it leads again.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple, Protocol

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.topics import absent_id

BATCHES_MAX: Final = 10_000
"""The most batches that are remembered. The oldest is forgotten first."""

_NUMBERS: Final = Struct(">23xi16xqhi")  # of a batch's header: last offset delta, producer id, epoch and base sequence
NUMBERS_BYTES: Final = _NUMBERS.size
_SEQUENCES: Final = 1 << 31


class BatchStart(NamedTuple):
    producer_id: int
    epoch: int
    sequence: int


class Row(Protocol):
    """A row of a Produce request."""

    @property
    def topic_id(self) -> TopicId: ...

    @property
    def partition(self) -> int: ...

    @property
    def records(self) -> memoryview: ...


def start_of(row: Row, *, of_next: bool = False) -> BatchStart | None:
    """Where the row's batch, or the one behind it, begins. None unless its producer is idempotent."""
    if len(row.records) < NUMBERS_BYTES:
        return None
    last_delta, producer_id, epoch, sequence = _NUMBERS.unpack_from(row.records)
    if producer_id < 0 or last_delta < 0:  # a batch that claims no records would be behind itself
        return None
    return BatchStart(producer_id, epoch, (sequence + last_delta + 1) % _SEQUENCES if of_next else sequence)


class RefusedBatches:
    """The refusals on one connection."""

    __slots__ = ("behind",)

    def __init__(self) -> None:
        self.behind: dict[tuple[TopicId, int, BatchStart], ErrorCode] = {}
        """For the batch behind each refused one, the error of that one."""

    def note(self, row: Row, code: ErrorCode) -> None:
        """A row is refused with `code`, and was not appended."""
        if (start := start_of(row, of_next=True)) is None:
            return
        key = row.topic_id, row.partition, start
        self.behind.pop(key, None)
        # librdkafka does not retry CORRUPT_MESSAGE, so that code would cost it the sound batches too.
        if code.retriable and code is not ErrorCode.CORRUPT_MESSAGE:
            self.behind[key] = code
            if len(self.behind) > BATCHES_MAX:
                del self.behind[next(iter(self.behind))]

    def take(self, topic: str, row: Row, start: BatchStart) -> ErrorCode | None:
        """The error of the batch before this row's, if it was refused. This node may not have known the topic then."""
        code = self.behind.pop((absent_id(topic), row.partition, start), None)
        return self.behind.pop((row.topic_id, row.partition, start), code)
