"""Checks compressed and unusual batches before a Produce request goes on, and does the heavy work in threads.

Layer 3. The log checks an ordinary uncompressed batch itself, which takes about as long as its checksum. Invariants:

- A request decompresses at most `ON_LOOP_BYTES` on the event loop. The rest of it is copied and checked in a thread.
- Until all of it is appended, `context.appending` is set and the connection dispatches no later request.
- At most `THREADS` batches are decompressed at a time. A request gives up its thread after `SLICE_BYTES` and appends
  what it has, so that it neither starves other clients nor piles up recompressed batches.
"""

from __future__ import annotations

import asyncio
import struct
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.requests.pending import Outcome, Pending
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.produce import Produce, ProducePartition, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.clock import Clock
from raftkafka.record.compression import Workspace, WorkspaceFullError
from raftkafka.record.framing import only_batch
from raftkafka.record.header import COMPRESSION_MASK, LENGTH_OVERHEAD, MAGIC, TRANSACTIONAL, BatchHeader
from raftkafka.record.produced import Rules, UnusableBatchError, check_produced

ON_LOOP_BYTES: Final = 256 << 10
"""This takes less than a millisecond with gzip. For less work, handing it to a thread is a large part of the cost."""
HEAVY_BYTES: Final = ON_LOOP_BYTES // 4
"""A batch of this size is not tried on the event loop if it has to be decompressed or compressed."""
THREADS: Final = 2
SLICE_BYTES: Final = 4 << 20

_NO_RECORDS: Final = memoryview(b"")
_start: Final = struct.Struct(">qi4xb4xh").unpack_from  # base offset, length, magic and attributes


@frozen
class CheckedPartition(ProducePartition):
    """A row with its verdict: the headers of `records`, which are ready to be stored, or the reason to refuse them."""

    verdict: list[BatchHeader] | ApiError


class _Check(NamedTuple):
    """The check of one row. It refers to nothing that the event loop changes, so it may run in a thread."""

    row: ProducePartition
    rules: Rules | None
    """None if the row goes on unchecked."""
    now_ms: int
    is_kafka: bool
    has_transactional_id: bool

    def run(self, workspace: Workspace) -> ProducePartition:
        row, rules = self.row, self.rules
        if rules is None:
            return row
        # A row that is not one batch loses its bytes, so that it does not add the partition to a transaction.
        records = _NO_RECORDS
        verdict: list[BatchHeader] | ApiError
        try:
            records = sent = only_batch(row.records) if self.is_kafka else row.records
            records, verdict = check_produced(sent, rules, self.now_ms, workspace)
            if records is not sent:
                workspace.spent_bytes += len(sent) + len(records)  # rebuilt
            if not self.has_transactional_id:
                _refuse_transactional(verdict)
        except ApiError as error:
            unusable = isinstance(error, UnusableBatchError) or error.code is ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
            code = ErrorCode.UNKNOWN_SERVER_ERROR if unusable and self.is_kafka else error.code
            verdict = ApiError(code, error.message)  # the traceback would keep the decompressed records alive
        return CheckedPartition(
            topic_id=row.topic_id,
            partition=row.partition,
            leader_epoch=row.leader_epoch,
            records=records,
            verdict=verdict,
        )


def _refuse_transactional(headers: list[BatchHeader]) -> None:
    """Rights are checked on the transactional id. Without it, a user could write into the transaction of another."""
    for header in headers:
        if header.attributes & TRANSACTIONAL:
            text = "a transactional batch needs a transactional id"
            raise ApiError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, text)


class CheckingProduce:
    """Wraps `append`. Requests with only ordinary uncompressed batches pass straight through."""

    def __init__(
        self, append: Callable[[RequestContext, Produce], Outcome], *, replicas: ReplicaTable, clock: Clock
    ) -> None:
        self._append = append
        self._replicas = replicas
        self._clock = clock
        self._on_loop = Workspace(ON_LOOP_BYTES, grows=False)
        self._idle: asyncio.LifoQueue[Workspace] = asyncio.LifoQueue(THREADS)
        self._turn = asyncio.Lock()
        for _ in range(THREADS):
            self._idle.put_nowait(Workspace(SLICE_BYTES))

    def __call__(self, context: RequestContext, request: Produce) -> Outcome:
        unusual = COMPRESSION_MASK if request.transactional_id is not None else COMPRESSION_MASK | TRANSACTIONAL
        for row in sliced_rows(request.partitions):
            try:
                base_offset, length, magic, attributes = _start(row.records)
            except struct.error:
                break
            if attributes & unusual or length + LENGTH_OVERHEAD != len(row.records) or base_offset or magic != MAGIC:
                break
            if length >= HEAVY_BYTES and self._is_heavy(row):
                break
        else:
            return self._append(context, request)
        return self._checked(context, request)

    def _rules(self, row: ProducePartition) -> Rules | None:
        """None if the row will be refused whatever it holds."""
        partition = self._replicas.get(TopicIdPartition(row.topic_id, row.partition))
        return None if partition is None or partition.is_internal else partition.log.config

    def _is_heavy(self, row: ProducePartition) -> bool:
        if len(row.records) < HEAVY_BYTES or (rules := self._rules(row)) is None:
            return False
        return bool(rules.repacks_by or _start(row.records)[3] & COMPRESSION_MASK)

    def _checked(self, context: RequestContext, request: Produce) -> Outcome:
        given = self._clock.now_ms(), context.kafka_version >= 0, request.transactional_id is not None
        workspace = self._on_loop
        spent_bytes = 0
        rows: list[ProducePartition] = []
        for row in sliced_rows(request.partitions):
            if self._is_heavy(row) or spent_bytes >= ON_LOOP_BYTES:
                break
            workspace.spent_bytes = spent_bytes  # other requests use the workspace during a pause
            try:
                rows.append(_Check(row, self._rules(row), *given).run(workspace))
            except WorkspaceFullError:
                break
            spent_bytes = workspace.spent_bytes
        left = request.partitions[len(rows) :]
        if not left:
            return self._append(context, _with_rows(request, rows))
        # The views of the records are valid only until this returns.
        checks = deque([_Check(_copied(row), None, *given) for row in sliced(rows)])
        checks += [_Check(_copied(row), self._rules(row), *given) for row in sliced(left)]
        appending = asyncio.ensure_future(self._append_in_slices(context, _with_rows(request, ()), checks))
        context.appending = appending
        return Pending.of(_answer(appending)) if request.acks else None

    async def _append_in_slices(self, context: RequestContext, request: Produce, checks: deque[_Check]) -> list[Any]:
        """Return the outcome of each slice."""
        outcomes: list[Any] = []
        unanswered = ErrorCode.NONE
        while checks:
            outcome = await in_slices(self._append, context, _with_rows(request, await self._next_slice(checks)))
            unanswered = unanswered or context.unanswered
            outcomes.append(outcome)
        context.unanswered = unanswered
        return outcomes

    async def _next_slice(self, checks: deque[_Check]) -> list[ProducePartition]:
        async with self._turn:  # the lock is fair, the queue is not
            workspace = await self._idle.get()
        running = asyncio.get_running_loop().run_in_executor(None, _run_slice, checks, workspace)
        # Cancelling does not stop a thread, so the workspace returns only when the thread has finished.
        running.add_done_callback(lambda _: self._idle.put_nowait(workspace))
        return await asyncio.shield(running)


def _run_slice(checks: deque[_Check], workspace: Workspace) -> list[ProducePartition]:
    workspace.spent_bytes = 0
    rows = []
    while checks and workspace.spent_bytes < SLICE_BYTES:
        rows.append(checks.popleft().run(workspace))
    return rows


async def _answer(appending: asyncio.Future[list[Any]]) -> ProduceResponse:
    responses = [each if isinstance(each, ProduceResponse) else await each for each in await appending]
    return ProduceResponse(partitions=tuple([row for each in responses for row in each.partitions]))


def _copied(row: ProducePartition) -> ProducePartition:
    return replace(row, records=memoryview(bytearray(row.records)))


def _with_rows(request: Produce, rows: Sequence[ProducePartition]) -> Produce:
    """`dataclasses.replace` would take ten times as long."""
    return Produce(
        acks=request.acks,
        timeout_ms=request.timeout_ms,
        partitions=tuple(rows),
        transactional_id=request.transactional_id,
        adds_partitions=request.adds_partitions,
    )
