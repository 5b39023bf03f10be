"""Checks compressed and unusual batches before a Produce request goes on, and does the heavy work in threads.

Layer 3. The log checks an ordinary uncompressed batch itself, which takes about as long as its checksum. Invariants:

- A request decompresses at most `ON_LOOP_BYTES` on the event loop. The rest of it is copied and checked in a thread.
- Until all of it is appended, `context.appending` is set and the connection dispatches no later request.
- At most one batch per core is decompressed in threads. A request gives up its thread after `SLICE_BYTES` and appends
  what it has, so that it neither starves other clients nor piles up recompressed batches.
- A request keeps no more of the bad records that its threads find than a response names.
"""

from __future__ import annotations

import asyncio
import struct
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, Final

from raftkafka._cores import usable_cores
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.checked_rows import RowChecks, copied, refused_whole
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.turns import in_slices
from raftkafka.compiled import COMPILED
from raftkafka.model.api.produce import Produce, ProducePartition, ProduceResponse
from raftkafka.model.bad_records import Allowance, BadRecordsError
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import pause, sliced, sliced_rows
from raftkafka.ports.clock import Clock
from raftkafka.record import packed
from raftkafka.record.compression import Workspace, WorkspaceFullError
from raftkafka.record.framing import has_transactional_batch
from raftkafka.record.header import COMPRESSION_MASK, LENGTH_OVERHEAD, MAGIC, TRANSACTIONAL
from raftkafka.record.produced import Rules

ON_LOOP_BYTES: Final = 256 << 10
"""This takes less than a millisecond with gzip. For less work, handing it to a thread is a large part of the cost."""
HEAVY_BYTES: Final = ON_LOOP_BYTES // 4
"""A batch of this size is not tried on the event loop if it has to be decompressed or compressed."""
PAUSE_BYTES: Final = 4 << 10
"""A batch of this size has a yield point of its own, because one made of empty blocks takes milliseconds."""
THREADS_MAX: Final = 4
"""Each thread may hold the records of one batch, which can inflate to hundreds of megabytes."""
SLICE_BYTES: Final = 4 << 20

_start: Final = struct.Struct(">qi4xb4xh").unpack_from  # base offset, length, magic and attributes

_Rows = deque[tuple[ProducePartition, Rules | None]]
"""Rows that wait for a thread. Those without rules go on as they are."""


class CheckingProduce:
    """Wraps `append`. Requests with only ordinary uncompressed batches pass straight through."""

    def __init__(
        self, append: Callable[[RequestContext, Produce], Outcome], *, replicas: ReplicaTable, clock: Clock
    ) -> None:
        self._append = append
        self._find = replicas.find
        self._clock = clock
        self._is_compiled = packed.IS_COMPILED and COMPILED.get()
        self._on_loop = Workspace(ON_LOOP_BYTES, grows=False)
        # The checks in Python hold the GIL, so more cores would not help them.
        threads = min(usable_cores(), THREADS_MAX) if self._is_compiled else 2
        self._idle = [Workspace(SLICE_BYTES) for _ in range(threads)]
        self._threads = asyncio.Semaphore(threads)

    def __call__(self, context: RequestContext, request: Produce) -> Outcome:
        unusual = COMPRESSION_MASK if request.transactional_id is not None else COMPRESSION_MASK | TRANSACTIONAL
        for row in sliced_rows(request.partitions):
            try:
                base_offset, length, magic, attributes = _start(row.records)
            except struct.error:
                break
            if attributes & unusual or length + LENGTH_OVERHEAD != len(row.records) or base_offset or magic != MAGIC:
                break
            if length >= HEAVY_BYTES and (rules := self._rules(row)) is not None and rules.repacks_by:
                break
        else:
            return self._append(context, request)
        return self._checked(context, request)

    def _rules(self, row: ProducePartition) -> Rules | None:
        """None if the row will be refused whatever it holds."""
        partition = self._find((row.topic_id, row.partition))
        return None if partition is None or partition.appender.read_only else partition.appender.config

    def _checked(self, context: RequestContext, request: Produce) -> Outcome:
        if request.transactional_id is None:
            # Rights are checked on the transactional id. Without it, a user could write into the transaction of another.
            for row in sliced_rows(request.partitions):
                if has_transactional_batch(row.records):
                    text = "a transactional batch needs a transactional id"
                    return refused_whole(context, request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, text)
        checks = RowChecks(self._clock.now_ms(), context.kafka_version >= 0, self._is_compiled)
        workspace = self._on_loop
        rows: list[ProducePartition] = []
        spent_bytes = 0
        for row in sliced_rows(request.partitions):
            if len(row.records) >= PAUSE_BYTES:
                pause()
            if (rules := self._rules(row)) is None:
                rows.append(row)
                continue
            if spent_bytes >= ON_LOOP_BYTES or (len(row.records) >= HEAVY_BYTES and _is_work(row, rules)):
                break
            workspace.spent_bytes = spent_bytes  # other requests use the workspace during a pause
            try:
                rows.append(checks.run(row, rules, workspace))
            except WorkspaceFullError:
                break
            spent_bytes = workspace.spent_bytes
        else:
            return self._append(context, _with_rows(request, rows))
        # The views of the records are valid only until this returns.
        left: _Rows = deque([(copied(row), None) for row in sliced(rows)])
        left += [(copied(row), self._rules(row)) for row in sliced(request.partitions[len(rows) :])]
        appending = asyncio.ensure_future(self._append_in_slices(context, _with_rows(request, ()), checks, left))
        context.appending = appending
        return Pending.of(_answer(appending)) if request.acks else None

    async def _append_in_slices(
        self, context: RequestContext, request: Produce, checks: RowChecks, left: _Rows
    ) -> list[Any]:
        """Return the outcome of each slice."""
        outcomes: list[Any] = []
        unanswered, allowance = ErrorCode.NONE, Allowance()
        while left:
            rows = await self._next_slice(checks, left, allowance)
            outcome = await in_slices(self._append, context, _with_rows(request, rows))
            unanswered = unanswered or context.unanswered
            outcomes.append(outcome)
        context.unanswered = unanswered
        return outcomes

    async def _next_slice(self, checks: RowChecks, left: _Rows, allowance: Allowance) -> list[ProducePartition]:
        await self._threads.acquire()
        workspace = self._idle.pop()

        def give_back(_: object) -> None:
            self._idle.append(workspace)
            self._threads.release()

        running = asyncio.get_running_loop().run_in_executor(None, _run_slice, checks, left, workspace, allowance)
        # Cancelling does not stop a thread, so the workspace returns only when the thread has finished.
        running.add_done_callback(give_back)
        return await asyncio.shield(running)


def _is_work(row: ProducePartition, rules: Rules) -> bool:
    """Whether the row has to be decompressed or compressed."""
    return bool(rules.repacks_by or _start(row.records)[3] & COMPRESSION_MASK)


def _run_slice(checks: RowChecks, left: _Rows, workspace: Workspace, allowance: Allowance) -> list[ProducePartition]:
    workspace.spent_bytes = 0
    rows: list[ProducePartition] = []
    while left and workspace.spent_bytes < SLICE_BYTES:
        row, rules = left.popleft()
        if rules is not None:
            row = checks.run(row, rules, workspace)
            if isinstance(row.verdict, BadRecordsError):
                row.verdict.records = allowance.take(row.verdict.records)
        rows.append(row)
    return rows


async def _answer(appending: asyncio.Future[list[Any]]) -> ProduceResponse:
    responses = [each if isinstance(each, ProduceResponse) else await each for each in await appending]
    return ProduceResponse(partitions=tuple([row for each in responses for row in each.partitions]))


def _with_rows(request: Produce, rows: Sequence[ProducePartition]) -> Produce:
    """`dataclasses.replace` would take ten times as long."""
    return Produce(
        acks=request.acks,
        timeout_ms=request.timeout_ms,
        partitions=tuple(rows),
        transactional_id=request.transactional_id,
        adds_partitions=request.adds_partitions,
    )
