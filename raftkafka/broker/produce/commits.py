"""Batches that are appended, but not committed yet (acks=all) or not synced as `flush.messages` demands.

Invariants: a batch is acknowledged only if this broker holds its lease when the batch is committed (I2). A batch that is
not known to be committed is reported with an unknown outcome (I18).
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows
from raftkafka.record.produce_table import ProduceTable
from raftkafka.storage.replica.append_state import AppendState
from raftkafka.storage.replica.waiters import WAIT_MAX_S

UNKNOWN_OUTCOME: Final = "appended, but not known to be committed: the outcome is unknown"

_NONE: Final = ErrorCode.NONE


class PendingProduces(Timeouts):
    """The waiting requests of a broker."""

    def __init__(self, has_lease: Callable[[], bool]) -> None:
        Timeouts.__init__(self, WAIT_MAX_S)
        self.has_lease = has_lease

    async def commit_of(self, partition: Partition, end: int, timeout_s: float) -> ErrorCode:
        """Wait for the records below `end`, which the broker itself has appended. An error means `UNKNOWN_OUTCOME`."""
        commit = _OneCommit(self, partition)
        if partition.high_watermark < end:
            commit.await_commit(partition.appender, None, end)
        if commit.begin_timeout(timeout_s):
            await commit.done.wait()
        return commit.code


class Commits:
    """The batches of one request that wait. A batch is known by its `row`. The object is the callback of their waits."""

    def __init__(self, waiting: PendingProduces) -> None:
        self._all, self._has_lease = waiting, waiting.has_lease
        self._open = 0

    def await_commit(self, state: AppendState, row: object, end: int) -> None:
        """The row waits for the high watermark to reach `end`. It must still be below it."""
        self._open += 1
        state.waiting_commits.add(end - 1, self, row)

    def await_due_sync(self, partition: Partition, row: object, end: int) -> None:
        """The row, which has acks=1, waits if `flush.messages` demands a sync of the records below `end`."""
        if partition.await_due_sync(end, self, row):
            self._open += 1

    def begin_timeout(self, timeout_s: float) -> bool:
        """No further row will wait. False if none waits any longer, and then `finish` is not called."""
        if self._open:
            self._all.add(self, timeout_s)
        return self._open > 0

    def expire(self) -> None:
        """Time out the request. The batches stay in the log and may still be committed."""
        for partition, row in sliced_rows(self.rows()):
            if partition.waiting_commits.discard(self, row) or partition.waiting_syncs.discard(self, row):
                self(row, ErrorCode.REQUEST_TIMED_OUT)

    def __call__(self, row: object, code: ErrorCode) -> None:
        self._open -= 1
        if code is not _NONE:
            self.fail(row, code)
        elif not self._has_lease():
            # The lease expired while the batch waited for a sync: another broker may already lead.
            self.fail(row, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if not self._open and self._all.deadlines.pop(self, None) is not None:
            self.finish()

    def rows(self) -> list[tuple[Partition, object]]:
        """All that may wait, with their partitions."""
        raise NotImplementedError

    def fail(self, row: Any, code: ErrorCode) -> None:
        """Replace the success of a row by an error."""
        raise NotImplementedError

    def finish(self) -> None:
        """No row waits any longer."""
        raise NotImplementedError


class RowCommits(Commits):
    """Those of a Produce table."""

    def __init__(self, waiting: PendingProduces, table: ProduceTable) -> None:
        Commits.__init__(self, waiting)
        self._table = table

    def rows(self) -> list[tuple[Partition, object]]:
        return [(row.replica, row) for row in self._table.rows if row.refusal is None]

    def fail(self, row: Any, code: ErrorCode) -> None:
        row.fail(code, UNKNOWN_OUTCOME)

    def finish(self) -> None:
        self._table.finish()


class _OneCommit(Commits):
    def __init__(self, waiting: PendingProduces, partition: Partition) -> None:
        Commits.__init__(self, waiting)
        self._partition = partition
        self.code = _NONE
        self.done = asyncio.Event()

    def rows(self) -> list[tuple[Partition, object]]:
        return [(self._partition, None)]

    def fail(self, row: Any, code: ErrorCode) -> None:
        self.code = code

    def finish(self) -> None:
        self.done.set()
