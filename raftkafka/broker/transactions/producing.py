"""Produce requests of transactional producers: the first batch of a transaction in a partition is verified before it is appended (KIP-890).

Layer 3. The coordinator is asked once per transaction and partition, see `Verifier`. Invariant: requests of one transactional id are appended in the order
in which they came.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from functools import partial
from struct import Struct
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.checked_rows import copied
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.transactions.verifying import Verifier
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.produce import Produce, ProducePartitionResponse, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.model.slices import sliced, sliced_rows, sliced_sparsely
from raftkafka.record.header import HEADER_BYTES, BatchHeader, read_header

_NONE: Final = ErrorCode.NONE
_producer_of: Final = Struct(">43xqh").unpack_from  # the id and the epoch
_WHY: Final = {
    ErrorCode.NOT_ENOUGH_REPLICAS: "the transaction's coordinator is unavailable or still completes the previous transaction",
    ErrorCode.CONCURRENT_TRANSACTIONS: "the producer's previous transaction is not complete yet",
    ErrorCode.TRANSACTION_ABORTABLE: "the producer has no open transaction with this partition",
    ErrorCode.INVALID_PRODUCER_ID_MAPPING: "the transactional id has another producer id, or the request mixes ids or epochs",
}
Appends = Callable[[RequestContext, Produce], Outcome]
_Append = Callable[[], Awaitable[tuple[dict[int, ErrorCode], Outcome]]]


class TransactionalProduce:
    """Wraps `append`. Requests that need no verification pass straight through."""

    def __init__(self, append: Appends, *, replicas: ReplicaTable, verifier: Verifier) -> None:
        self._append = append
        self._replicas = replicas
        self._verifier = verifier
        self._last = verifier.queued
        self._tasks = background.Tasks()

    def __call__(self, context: RequestContext, request: Produce) -> Outcome:
        name = request.transactional_id
        if name is None or (name not in self._last and self._continues(request)):
            return self._append(context, request)
        opening = None if name in self._last else self._opening_unless_mixed(request)
        if opening is not None and not opening:
            return self._append(context, request)
        # Another connection may have queued a request during a pause.
        if opening is not None and len(opening) == 1 and name not in self._last:
            ((producer, places),) = opening.items()
            partitions = list(places.values())
            if self._verifier.admit_at_once(partitions, name, producer):
                own = self._last[name] = asyncio.get_running_loop().create_future()
                try:
                    return self._append(context, request)  # it may pause, so later requests have to wait
                finally:
                    self._verifier.dismiss(partitions, producer[0])
                    self._leave(name, own)
        request = replace(request, partitions=tuple([copied(each) for each in sliced(request.partitions)]))
        # The request takes its place now, because the next one may be dispatched before a task starts.
        before, self._last[name] = self._last.get(name), asyncio.get_running_loop().create_future()
        append = partial(self._in_turn, name, before, self._last[name], lambda: self._appended(context, request, name))
        if request.acks == 0:
            self._tasks.start(TaskKind.UNANSWERED_BATCHES, append, of=name)
            return None
        return Pending.of(self._verified(request, append))

    def _continues(self, request: Produce) -> bool:
        """Whether all rows continue one transaction, as they usually do. This parses no headers."""
        first, find = None, self._replicas.find
        for row in sliced_sparsely(request.partitions):
            partition = find((row.topic_id, row.partition))
            producer = _producer_of(row.records) if len(row.records) >= HEADER_BYTES else (-1, -1)
            first = first or producer
            if partition is None or producer != first or not partition.log.producers.is_open(*producer):
                return False
        return True

    def _transactional(self, request: Produce) -> Iterator[tuple[int, Partition, BatchHeader]]:
        """The transactional batches for partitions that this broker leads, with their indexes in the request."""
        for at, wanted in enumerate(sliced_rows(request.partitions)):
            partition = self._replicas.find((wanted.topic_id, wanted.partition))
            try:
                header = read_header(wanted.records)
            except CorruptionError:
                continue  # the log refuses it
            if partition is not None and partition.leader is not None and header.is_transactional:
                yield at, partition, header

    def _is_mixed(self, request: Produce) -> bool:
        """Whether the transactional batches differ in producer id or epoch. Then all batches are refused."""
        rows = sliced_sparsely(request.partitions)
        if len({_producer_of(row.records) for row in rows if len(row.records) >= HEADER_BYTES}) <= 1:
            return False
        return len({(each.producer_id, each.producer_epoch) for _, _, each in self._transactional(request)}) > 1

    def _opening_unless_mixed(self, request: Produce) -> dict[tuple[int, int], dict[int, Partition]] | None:
        """The partitions in which this request opens a transaction, by producer (id and epoch) and index in the
        request.
        """
        if len(request.partitions) > 1 and self._is_mixed(request):
            return None
        found: dict[tuple[int, int], dict[int, Partition]] = {}
        for at, partition, header in self._transactional(request):
            producer, table = (header.producer_id, header.producer_epoch), partition.log.producers
            known = table.epoch_of(header.producer_id)
            if known is not None and header.producer_epoch < known:
                continue  # the log refuses it, so it must not open a transaction
            if not table.is_open(*producer):
                # A client that lets the leader add partitions has a new epoch in each transaction, which begins with 0.
                table.expect(*producer, 0 if request.adds_partitions else header.base_sequence)
                found.setdefault(producer, {})[at] = partition
        return found

    async def _verified(self, request: Produce, append: _Append) -> ProduceResponse:
        refused, outcome = await append()
        answer = await outcome if isinstance(outcome, Pending) else outcome
        if not refused and isinstance(answer, ProduceResponse):
            return answer
        return await in_slices(self._merged, request, refused, answer)

    @staticmethod
    def _merged(request: Produce, refused: dict[int, ErrorCode], answer: object) -> ProduceResponse:
        passed = iter(answer.partitions if isinstance(answer, ProduceResponse) else ())
        return ProduceResponse(
            partitions=tuple(
                [
                    next(passed)
                    if at not in refused
                    else ProducePartitionResponse(
                        topic_id=each.topic_id,
                        partition=each.partition,
                        error_code=refused[at],
                        error_message=_WHY.get(refused[at]),
                    )
                    for at, each in enumerate(sliced_rows(request.partitions))
                ]
            )
        )

    async def _appended(
        self, context: RequestContext, request: Produce, name: str
    ) -> tuple[dict[int, ErrorCode], Outcome]:
        opening = await in_slices(self._opening_unless_mixed, request)
        if opening is None:
            return dict.fromkeys(range(len(request.partitions)), ErrorCode.INVALID_PRODUCER_ID_MAPPING), None
        refused: dict[int, ErrorCode] = {}
        try:
            for producer, places in opening.items():
                code = await self._verifier.admit(list(places.values()), name, producer, adds=request.adds_partitions)
                if code is ErrorCode.TRANSACTION_ABORTABLE and len(places) > 1:
                    # Some of the partitions may be in the transaction.
                    for at, partition in places.items():
                        if code := await self._verifier.admit(
                            [partition], name, producer, adds=request.adds_partitions
                        ):
                            refused[at] = code
                elif code is not _NONE:
                    refused |= dict.fromkeys(places, code)
            for at, code in refused.items():
                context.refused_batches.note(request.partitions[at].partition, request.partitions[at].records, code)
            left = tuple([each for at, each in enumerate(request.partitions) if at not in refused])
            return refused, await in_slices(self._append, context, replace(request, partitions=left)) if left else None
        finally:
            for (producer_id, _), places in opening.items():
                self._verifier.dismiss(list(places.values()), producer_id)

    async def _in_turn(
        self, name: str, before: asyncio.Future[None] | None, own: asyncio.Future[None], append: _Append
    ) -> tuple[dict[int, ErrorCode], Outcome]:
        try:
            if before is not None:
                await runner.idle(asyncio.shield(before))  # The queue may be long, and each request has a timeout.
            return await append()
        finally:
            self._leave(name, own)

    def _leave(self, name: str, own: asyncio.Future[None]) -> None:
        """Let the next request of this transactional id go on."""
        own.set_result(None)
        if self._last.get(name) is own:
            del self._last[name]
