"""Remembers which batches of idempotent producers may be in flight behind one that was refused for a passing reason.

Layer 0. Such a batch must get the same error (docs/design/produce.md#behind-a-refusal). Invariant: one refusal is passed
on once, so a producer that has given up the refused batch learns of the gap at its next try.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.errors import ErrorCode

BATCHES_MAX: Final = 10_000
"""The most batches that are remembered. The oldest is forgotten first."""

_NUMBERS: Final = Struct(">23xi16xqhi")  # of a batch's header: last offset delta, producer id, epoch and base sequence
NUMBERS_BYTES: Final = _NUMBERS.size
_SEQUENCES: Final = 1 << 31


class BatchStart(NamedTuple):
    """It names no topic, because a topic that this node does not know yet has no id."""

    partition: int
    producer_id: int
    epoch: int
    sequence: int


def start_of(partition: int, records: memoryview, *, of_next: bool = False) -> BatchStart | None:
    """Where the batch, or the one behind it, begins. None unless its producer is idempotent."""
    if len(records) < NUMBERS_BYTES:
        return None
    last_delta, producer_id, epoch, sequence = _NUMBERS.unpack_from(records)
    if producer_id < 0:
        return None
    return BatchStart(partition, producer_id, epoch, (sequence + last_delta + 1) % _SEQUENCES if of_next else sequence)


class RefusedBatches:
    """The refusals on one connection."""

    __slots__ = ("behind",)

    def __init__(self) -> None:
        self.behind: dict[BatchStart, ErrorCode] = {}
        """For the batch behind each refused one, the error of that one."""

    def note(self, partition: int, records: memoryview, code: ErrorCode) -> None:
        """A batch is refused with `code`, and was not appended."""
        if (start := start_of(partition, records, of_next=True)) is None:
            return
        self.behind.pop(start, None)
        # librdkafka does not retry CORRUPT_MESSAGE, so that code would cost it the sound batches too.
        if code.retriable and code is not ErrorCode.CORRUPT_MESSAGE:
            self.behind[start] = code
            if len(self.behind) > BATCHES_MAX:
                del self.behind[next(iter(self.behind))]
