"""Finishes the Produce tables that must wait before their append: for a thread, or for a transaction's coordinator.

Invariants:

- Until all rows are appended, `context.appending` is set and the connection serves no later request.
- At most one batch per core is decompressed in threads. A request gives up its thread after `SLICE_BYTES` and appends
  what it has, so that it neither starves other clients nor piles up recompressed batches.
- A request keeps no more of the bad records that its threads find than a response names.
- The first batch of a transaction in a partition is verified before it is appended (KIP-890). Requests of one
  transactional id do this one at a time, also if they come on several connections.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, Protocol

from raftkafka._cores import usable_cores
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.produce.row_checks import Producer, check_row, find_openings
from raftkafka.broker.turns import in_slices
from raftkafka.model.bad_records import Allowance, BadRecordsError
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.record.compression import Workspace
from raftkafka.record.produce_table import ProduceRow, ProduceTable

THREADS_MAX: Final = 4
"""Each thread may hold the records of one batch, which can inflate to hundreds of megabytes."""
SLICE_BYTES: Final = 4 << 20

_WHY: Final = {
    ErrorCode.NOT_ENOUGH_REPLICAS: "the transaction's coordinator is unavailable or still completes the previous transaction",
    ErrorCode.CONCURRENT_TRANSACTIONS: "the producer's previous transaction is not complete yet",
    ErrorCode.TRANSACTION_ABORTABLE: "the producer has no open transaction with this partition",
    ErrorCode.INVALID_PRODUCER_ID_MAPPING: "the transactional id has another producer id",
}


class Verifies(Protocol):
    """Implemented by `transactions.verifying.Verifier`."""

    def admit_at_once(self, partitions: Sequence[Partition], transactional_id: str, producer: Producer) -> bool: ...

    async def admit(
        self, partitions: Sequence[Partition], transactional_id: str, producer: Producer, *, adds: bool
    ) -> ErrorCode: ...

    def dismiss(self, partitions: Sequence[Partition], producer_id: int) -> None: ...


class Waits:
    """`append` and `end` are those of `Producing`."""

    def __init__(
        self,
        verifier: Verifies,
        append: Callable[[RequestContext, ProduceTable], None],
        end: Callable[[ProduceTable], None],
    ) -> None:
        self._verifier = verifier
        self._append = append
        self._end = end
        threads = min(usable_cores(), THREADS_MAX)
        self._idle = [Workspace(SLICE_BYTES) for _ in range(threads)]
        self._threads = asyncio.Semaphore(threads)
        self.queued: dict[str, asyncio.Future[None]] = {}
        """By transactional id: completes when the latest request that needs a verification has been appended."""

    def take_over(self, context: RequestContext, table: ProduceTable) -> None:
        """Go on with a table that has unchecked rows, or may open a transaction. May pause."""
        is_checked = table.checked == len(table.rows)
        if is_checked and self._appended_at_once(context, table):
            self._end(table)
            return
        for row in sliced(table.rows):
            row.hold(memoryview(bytearray(row.records)))
        table.is_waiting = table.may_pause = True
        context.appending = asyncio.ensure_future(self._finish(context, table))

    async def _finish(self, context: RequestContext, table: ProduceTable) -> None:
        allowance = Allowance()
        while table.appended < len(table.rows):
            if table.checked < len(table.rows):
                await self._check_in_thread(table, allowance)
            if table.has_transactional:
                # The coordinator may already have acted, so a client that leaves does not interrupt this.
                await asyncio.shield(self._append_in_turn(context, table))
            else:
                await in_slices(self._append, context, table)
        self._end(table)

    # Threads

    async def _check_in_thread(self, table: ProduceTable, allowance: Allowance) -> None:
        await self._threads.acquire()
        workspace = self._idle.pop()

        def give_back(_: object) -> None:
            self._idle.append(workspace)
            self._threads.release()

        running = asyncio.get_running_loop().run_in_executor(None, _check_slice, table, workspace, allowance)
        # Cancelling does not stop a thread, so the workspace returns only when the thread has finished.
        running.add_done_callback(give_back)
        await asyncio.shield(running)

    # Transactions

    def _appended_at_once(self, context: RequestContext, table: ProduceTable) -> bool:
        """Append the rows if the coordinator on this node can confirm their transaction within the call. May pause."""
        name = _name_of(table)
        if name in self.queued:
            return False
        producer, openings = find_openings(table)
        partitions = [row.replica for row in openings]
        # Another connection may have queued a request during a pause.
        if name in self.queued or not self._verifier.admit_at_once(partitions, name, producer):
            return False
        own = self.queued[name] = asyncio.get_running_loop().create_future()
        try:
            self._append(context, table)  # it may pause, so later requests have to wait
        finally:
            self._verifier.dismiss(partitions, producer[0])
            self._leave(name, own)
        return True

    async def _append_in_turn(self, context: RequestContext, table: ProduceTable) -> None:
        name = _name_of(table)
        before, own = self.queued.get(name), asyncio.get_running_loop().create_future()
        self.queued[name] = own
        try:
            if before is not None:
                await asyncio.shield(before)
            producer, openings = await in_slices(find_openings, table)
            try:
                await self._verify(table, producer, openings)
                await in_slices(self._append, context, table)
            finally:
                self._verifier.dismiss([row.replica for row in openings], producer[0])
        finally:
            self._leave(name, own)

    async def _verify(self, table: ProduceTable, producer: Producer, openings: list[ProduceRow]) -> None:
        """Give a verdict to each row that may not open the transaction."""
        admit = partial(
            self._verifier.admit, transactional_id=_name_of(table), producer=producer, adds=table.adds_partitions
        )
        code = await admit([row.replica for row in openings])
        # Some of the partitions may be in the transaction.
        asks_again = code is ErrorCode.TRANSACTION_ABORTABLE and len(openings) > 1
        shared = ApiError(code, _WHY.get(code, ""))
        for row in openings if code else ():
            if not asks_again:
                row.verdict, row.is_early = shared, True
            elif own := await admit([row.replica]):
                row.verdict, row.is_early = ApiError(own, _WHY.get(own, "")), True

    def _leave(self, name: str, own: asyncio.Future[None]) -> None:
        """Let the next request of this transactional id go on."""
        own.set_result(None)
        if self.queued.get(name) is own:
            del self.queued[name]


def _name_of(table: ProduceTable) -> str:
    assert table.transactional_id is not None, "the request was refused"
    return table.transactional_id


def _check_slice(table: ProduceTable, workspace: Workspace, allowance: Allowance) -> None:
    workspace.spent_bytes = 0
    while table.checked < len(table.rows) and workspace.spent_bytes < SLICE_BYTES:
        row = table.rows[table.checked]
        if row.state is not None and row.refusal is None:
            check_row(table, row, workspace)
            if isinstance(row.verdict, BadRecordsError):
                row.verdict.records = allowance.take(row.verdict.records)
        table.checked += 1
