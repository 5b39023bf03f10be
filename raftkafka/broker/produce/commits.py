"""Produce requests whose batches are appended, but not committed yet (acks=all) or not synced as `flush.messages` demands.

Layer 3. Invariants: a batch is acknowledged only if this broker holds its lease when the batch is committed (I2). A batch
that is not known to be committed is reported with an unknown outcome (I18).
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.purgatory import WAIT_MAX_S
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.model.api.produce import ProducePartitionResponse, ProduceResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows
from raftkafka.replica.append_state import Countdown

UNKNOWN_OUTCOME: Final = "appended, but not known to be committed: the outcome is unknown"

_NONE: Final = ErrorCode.NONE


class PendingProduces(Timeouts):
    """The waiting requests of a broker."""

    __slots__ = ("has_lease",)

    def __init__(self, has_lease: Callable[[], bool]) -> None:
        super().__init__(WAIT_MAX_S)
        self.has_lease = has_lease


class Commits(Countdown):
    """The batches of one request that wait for their commit. A row is known by its `position`.

    The object itself is the callback of their waits, so that compiled code can count it down without a call.
    """

    __slots__ = ("_all", "_rows")

    def __init__(self, waiting: PendingProduces) -> None:
        self._all, self.has_lease, self.open = waiting, waiting.has_lease, 0
        self._rows: list[Any] = []
        """Tuples that begin with a partition and a position. They include all rows that wait."""

    def await_commit(self, partition: Partition, position: int, end: int) -> None:
        """Row `position` waits for the high watermark of `partition` to reach `end`. It must still be below it."""
        self._rows.append((partition, position))
        self.open += 1
        partition.waiting_commits.add(end - 1, self, position)

    def await_due_sync(self, partition: Partition, position: int, end: int) -> None:
        """Row `position`, which has acks=1, waits if `flush.messages` demands a sync of the records below `end`."""
        if partition.await_due_sync(end, self, position):
            self._rows.append((partition, position))
            self.open += 1

    def expire(self) -> None:
        """Time out the request. The batches stay in the log and may still be committed."""
        for partition, position, *_ in sliced_rows(self._rows):
            if partition.waiting_commits.discard(self, position) or partition.waiting_syncs.discard(self, position):
                self(position, ErrorCode.REQUEST_TIMED_OUT)

    def __call__(self, position: int, code: ErrorCode) -> None:
        self.open -= 1
        if code is not _NONE:
            self.fail(position, code, UNKNOWN_OUTCOME)
        elif not self.has_lease():
            # The lease expired while the batch waited for a sync: another broker may already lead.
            self.fail(position, ErrorCode.NOT_LEADER_OR_FOLLOWER, UNKNOWN_OUTCOME)
        if not self.open and self._all.deadlines.pop(self, None) is not None:
            self._finish()

    @abstractmethod
    def fail(self, position: int, code: ErrorCode, message: str | None) -> None:
        """Replace the success of a row by an error."""

    @abstractmethod
    def _finish(self) -> None:
        """No row waits any longer. It is called only after `PendingProduces.add`."""


class PendingProduce(Commits):
    """The answer to a decoded request while some of its batches wait for their commit."""

    __slots__ = ("_answer", "_responses")

    def __init__(self, responses: list[ProducePartitionResponse], waiting: PendingProduces) -> None:
        Commits.__init__(self, waiting)
        self._responses = responses

    def start(self, timeout_s: float) -> ProduceResponse | Pending[ProduceResponse]:
        if not self.open:
            return ProduceResponse(partitions=tuple(self._responses))
        self._answer: Pending[ProduceResponse] = Pending()
        self._all.add(self, timeout_s)
        return self._answer

    def fail(self, position: int, code: ErrorCode, message: str | None) -> None:
        response = self._responses[position]
        self._responses[position] = ProducePartitionResponse(
            topic_id=response.topic_id, partition=response.partition, error_code=code, error_message=message
        )

    def _finish(self) -> None:
        self._answer.set_result(ProduceResponse(partitions=tuple(self._responses)))
