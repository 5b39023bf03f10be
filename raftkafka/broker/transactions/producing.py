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
from typing import Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.checked_rows import copied, early_verdict, refused_early, refused_whole
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.transactions.verifying import Verifier
from raftkafka.broker.turns import in_slices
from raftkafka.model.api import Response
from raftkafka.model.api.produce import Produce
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced, sliced_rows, sliced_sparsely
from raftkafka.record.header import HEADER_BYTES, MAGIC, TRANSACTIONAL

_NONE: Final = ErrorCode.NONE
_producer_of: Final = Struct(">43xqh").unpack_from  # the id and the epoch
_start_of: Final = Struct(">16xb4xh20xqhi").unpack_from  # magic, attributes, producer id, epoch and base sequence
_WHY: Final = {
    ErrorCode.NOT_ENOUGH_REPLICAS: "the transaction's coordinator is unavailable or still completes the previous transaction",
    ErrorCode.CONCURRENT_TRANSACTIONS: "the producer's previous transaction is not complete yet",
    ErrorCode.TRANSACTION_ABORTABLE: "the producer has no open transaction with this partition",
    ErrorCode.INVALID_PRODUCER_ID_MAPPING: "the transactional id has another producer id",
}
Appends = Callable[[RequestContext, Produce], Outcome]
_Append = Callable[[], Awaitable[Outcome]]


class _Openings(NamedTuple):
    """The transactional rows of a request that continue no transaction, by their indexes in the request."""

    producer: tuple[int, int]
    """The id and the epoch in all of them."""
    unverified: dict[int, Partition]
    refused: dict[int, ApiError]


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
        found = None if name in self._last else self._openings_unless_mixed(request)
        if found is not None and not found.unverified:
            return self._append(context, _with_verdicts(request, found.refused))
        # Another connection may have queued a request during a pause.
        if found is not None and not found.refused and name not in self._last:
            partitions = list(found.unverified.values())
            if self._verifier.admit_at_once(partitions, name, found.producer):
                own = self._last[name] = asyncio.get_running_loop().create_future()
                try:
                    return self._append(context, request)  # it may pause, so later requests have to wait
                finally:
                    self._verifier.dismiss(partitions, found.producer[0])
                    self._leave(name, own)
        request = replace(request, partitions=tuple([copied(each) for each in sliced(request.partitions)]))
        # The request takes its place now, because the next one may be dispatched before a task starts.
        before, self._last[name] = self._last.get(name), asyncio.get_running_loop().create_future()
        append = partial(self._in_turn, name, before, self._last[name], lambda: self._appended(context, request, name))
        if request.acks == 0:
            self._tasks.start(TaskKind.UNANSWERED_BATCHES, append, of=name)
            return None
        return Pending.of(_answer(append))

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

    def _transactional(self, request: Produce) -> Iterator[tuple[int, Partition | None, tuple[int, int], int]]:
        """The index, replica, producer and base sequence of each transactional batch. As in Kafka, its records may be invalid."""
        for at, row in enumerate(sliced_rows(request.partitions)):
            if len(row.records) >= HEADER_BYTES and early_verdict(row) is None:
                magic, attributes, producer_id, epoch, sequence = _start_of(row.records)
                if magic == MAGIC and attributes & TRANSACTIONAL:
                    yield at, self._replicas.find((row.topic_id, row.partition)), (producer_id, epoch), sequence

    def _openings_unless_mixed(self, request: Produce) -> _Openings | None:
        """None if the transactional batches differ in producer id or epoch. Then all batches are refused."""
        rows = list(self._transactional(request))
        # Kafka leaves out the batches for partitions that do not exist.
        producers = {producer for _, partition, producer, _ in sliced_rows(rows) if partition is not None}
        if len(producers) > 1:
            return None
        found = _Openings(producers.pop() if producers else (-1, -1), {}, {})
        for at, partition, producer, sequence in sliced_rows(rows):
            try:
                # This broker may lead by the time of the append, and an unverified batch would then fail its transaction.
                if partition is None:
                    raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
                partition.check_leader(request.partitions[at].leader_epoch)
                table = partition.log.producers
                table.check_epoch(*producer)
            except ApiError as error:
                found.refused[at] = error.with_traceback(None)
                continue
            if not table.is_open(*producer):
                # A client that lets the leader add partitions has a new epoch in each transaction, which begins with 0.
                table.expect(*producer, 0 if request.adds_partitions else sequence)
                found.unverified[at] = partition
        return found

    async def _appended(self, context: RequestContext, request: Produce, name: str) -> Outcome:
        found = await in_slices(self._openings_unless_mixed, request)
        if found is None:
            text = "the request mixes producer ids or epochs"
            return await in_slices(refused_whole, context, request, ErrorCode.INVALID_PRODUCER_ID_MAPPING, text)
        producer, unverified, refused = found
        partitions = list(unverified.values())
        admit = partial(self._verifier.admit, transactional_id=name, producer=producer, adds=request.adds_partitions)
        try:
            code = await admit(partitions)
            if code is ErrorCode.TRANSACTION_ABORTABLE and len(partitions) > 1:
                # Some of the partitions may be in the transaction.
                for at, partition in unverified.items():
                    if code := await admit([partition]):
                        refused[at] = _refusal(code)
            elif code is not _NONE:
                refused |= dict.fromkeys(unverified, _refusal(code))
            return await in_slices(lambda: self._append(context, _with_verdicts(request, refused)))
        finally:
            self._verifier.dismiss(partitions, producer[0])

    async def _in_turn(
        self, name: str, before: asyncio.Future[None] | None, own: asyncio.Future[None], append: _Append
    ) -> Outcome:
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


def _refusal(code: ErrorCode) -> ApiError:
    return ApiError(code, _WHY.get(code, ""))


def _with_verdicts(request: Produce, refused: dict[int, ApiError]) -> Produce:
    """May pause."""
    if not refused:
        return request
    rows = enumerate(sliced_rows(request.partitions))
    return replace(
        request, partitions=tuple([refused_early(row, refused[at]) if at in refused else row for at, row in rows])
    )


async def _answer(append: _Append) -> Response:
    outcome = await append()
    response = await outcome if isinstance(outcome, Pending) else outcome
    assert response is not None, "the request has acks"
    return response
