"""Coordinates the transactions of one partition of `__transaction_state` while this broker leads it.

*Decide, store, apply*: a state takes effect once its record is committed, and each transactional id has at
most one record in flight. Requests are served only after the log is loaded up to the high watermark, and only while
that leadership lasts (T7).
"""

from __future__ import annotations

import logging
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from operator import itemgetter
from typing import Final

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.log import CoordinatorLog, Settle
from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.decide import Decision
from raftkafka.coordinators.rules.transactions.loading import LoadedTransactions
from raftkafka.coordinators.rules.transactions.records import TransactionRecord
from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple, Transaction, TransactionState
from raftkafka.coordinators.transactions.backup_hold import CommitHold
from raftkafka.coordinators.transactions.changes import Change, Decided, Judge, converted, wake
from raftkafka.coordinators.transactions.marker_writing import MarkerSender
from raftkafka.coordinators.transactions.timeouts import Aborts, Deadlines
from raftkafka.model.api.transactions import AddPartitionsToTxn, EndTxn
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import ProducerId
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.settings.values import TransactionSettings

_log = logging.getLogger("raftkafka.transactions")
_NONE: Final = ErrorCode.NONE
STORE_RETRY_S: Final = 1.0
TRANSACTIONS_MAX: Final = 100_000
"""Maximum number of transactional ids per partition."""


class TransactionShard:
    """It is the `States` of its requests (`changes.py`)."""

    def __init__(
        self,
        *,
        log: CoordinatorLog[TransactionRecord],
        settings: TransactionSettings,
        clock: Clock,
        sender: MarkerSender,
        take_id: Callable[[], Awaitable[ProducerId]],
        hold: CommitHold,
    ) -> None:
        self.committing: dict[str, ProducerId] = {}
        """The transactions whose commit markers are being written."""
        self._hold = hold
        self.log = log
        self.is_loaded = False
        self._settings = settings
        self._clock = clock
        self._sender = sender
        self.take_id = take_id
        self._transactions: dict[str, Transaction] = {}
        self._beginning: dict[str, object] = {}
        """The token of the latest InitProducerId of each id, while it is unanswered."""
        self.underway: dict[str, Transaction | None] = {}
        self.waiting: dict[str, dict[Change, None]] = {}
        self.timeouts = log.timeouts
        self._writes = Backlog()
        self._deadlines = Deadlines(lambda: self._tasks.start(TaskKind.TRANSACTION_TIMEOUTS, self._abort_overdue))
        self._is_aborting = False
        self._decisions = 0
        """Outcomes that this shard has sent."""
        self._tasks = background.Tasks()
        self._unresumed: deque[Transaction] | None = None
        """None until the log is read. A load that restarts must not finish a transaction twice."""
        self.is_closed = False

    def __iter__(self) -> Iterator[Transaction]:
        return iter(list(self._transactions.values()))

    # Loading and closing

    def start(self) -> None:
        """Load the log once its current contents are committed."""

        def begin(code: ErrorCode) -> None:
            if code is _NONE and not self.is_closed:
                self._tasks.start(TaskKind.TRANSACTION_LOAD, self._load, of=self.log.partition)

        self.log.when_committed(begin)

    def close(self) -> None:
        self.is_closed = True
        self._deadlines.stop()
        self._tasks.cancel()
        if self.waiting:
            self.log.outcomes.add(self._refuse_waiting)

    def _refuse_waiting(self) -> None:
        for name in sliced(list(self.waiting)):
            self._tell_changed(name)

    async def _load(self) -> None:
        if self._unresumed is None:
            loaded = await self.log.load_or_retry(LoadedTransactions)
            if loaded is None:
                return
            self._transactions = loaded.found
            self._unresumed = deque(loaded.found.values())
            if loaded.unreadable:
                _log.error("%s: %d malformed records are left out", self.log.partition, loaded.unreadable)
        await in_slices(self._resume, self._unresumed)
        self.is_loaded = True
        _log.debug("%s: coordinator of %d transactional ids", self.log.partition, len(self._transactions))

    def _resume(self, left: deque[Transaction]) -> None:
        for _ in sliced(range(len(left))):
            each = left.popleft()
            with background.contained(TaskKind.TRANSACTION_TIMEOUTS, of=each.transactional_id):
                self._deadlines.note(each, self._clock.now_ms())
            if each.state.is_decided:
                self._begin_finishing(each, is_recovered=True)

    def get(self, transactional_id: str) -> Transaction | None:
        return self._transactions.get(transactional_id)

    # Requests

    async def begin(self, transactional_id: str, *, timeout_ms: int, asked: tuple[int, int]) -> Decided:
        """Handle InitProducerId. The returned transaction carries the producer's id and epoch.

        Only the latest request of an id may act. A producer that has timed out asks again on a new connection, and its
        earlier request would fence it by acting last.
        """
        if transactional_id not in self._transactions and len(self._transactions) >= TRANSACTIONS_MAX:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE, None
        token = object()  # a judge that named itself would be a cycle, and would hold the shard

        def judge(known: Transaction | None, new_id: ProducerId | None) -> Decision:
            if self._beginning.get(transactional_id) is not token:
                return Decision(error=ErrorCode.CONCURRENT_TRANSACTIONS)
            return decide.begin(
                known,
                transactional_id=transactional_id,
                timeout_ms=timeout_ms,
                new_id=new_id,
                asked=asked,
                now_ms=self._clock.now_ms(),
            )

        self._beginning[transactional_id] = token
        try:
            return await self._decide(transactional_id, judge)
        finally:
            if self._beginning.get(transactional_id) is token:
                del self._beginning[transactional_id]

    def add(self, request: AddPartitionsToTxn, partitions: frozenset[TopicPartitionTuple]) -> Pending[ErrorCode]:
        decided = self._decide(
            request.transactional_id,
            lambda known, _: decide.add(
                known,
                producer_id=request.producer_id,
                epoch=request.producer_epoch,
                partitions=partitions,
                now_ms=self._clock.now_ms(),
                client_version=request.transaction_version,
            ),
        )
        return converted(decided, itemgetter(0))

    def verify(self, request: AddPartitionsToTxn, partitions: frozenset[TopicPartitionTuple]) -> Pending[ErrorCode]:
        decided = self._decide(
            request.transactional_id,
            lambda known, _: Decision(
                error=decide.verify(
                    known, producer_id=request.producer_id, epoch=request.producer_epoch, partitions=partitions
                )
            ),
        )
        return converted(decided, itemgetter(0))

    def has(self, name: str, producer: tuple[int, int], partitions: frozenset[TopicPartitionTuple]) -> bool:
        """Whether the stored transaction is open and has these partitions, and no record in flight ends it."""
        if self.is_closed:
            return False
        # A record that leaves the transaction open only adds partitions, so its outcome cannot change the answer.
        if name in self.underway and (
            (new := self.underway[name]) is None or new.state is not TransactionState.ONGOING
        ):
            return False
        known = self._transactions.get(name)
        return decide.verify(known, producer_id=producer[0], epoch=producer[1], partitions=partitions) is _NONE

    def end(self, request: EndTxn) -> Pending[Decided]:
        return self._decide(
            request.transactional_id,
            lambda known, new_id: decide.end(
                known,
                producer_id=request.producer_id,
                epoch=request.producer_epoch,
                commits=request.committed,
                now_ms=self._clock.now_ms(),
                raises_epoch=request.transaction_version >= EPOCH_PER_TRANSACTION,
                new_id=new_id,
            ),
            raises=False,
        )

    def _decide(self, name: str, judge: Judge, *, raises: bool = True) -> Pending[Decided]:
        change = Change(self, name, judge, raises=raises)
        change.attempt()
        return change.answer

    # States

    def store(self, transaction: Transaction, then: Settle) -> None:
        """Append the next state; it is in force once it is committed. `then` gets the outcome, in a later call."""
        self.underway[transaction.transactional_id] = transaction
        self._writes.add_soon(self._write, transaction, partial(self._settle, transaction, then))

    def _write(self, transaction: Transaction, settle: Settle) -> None:
        records = [TransactionRecord(transactional_id=transaction.transactional_id, value=transaction)]
        rows = self.log.encoded(records)  # may pause: the id accepts no other change meanwhile
        if self.is_closed:
            settle(ErrorCode.NOT_COORDINATOR)
        else:
            self.log.append(records, settle, rows=rows)

    def _settle(self, transaction: Transaction, then: Settle, code: ErrorCode) -> None:
        again = partial(self.log.outcomes.add, self._settle, transaction, then, code)
        if code is _NONE and self._hold.defers(transaction, again):
            return
        name = transaction.transactional_id
        self.underway.pop(name, None)
        if code is _NONE and not self.is_closed:
            self.committing.pop(name, None)
            self._transactions[name] = transaction
            self._deadlines.note(transaction, self._clock.now_ms())
            if transaction.state.is_decided:
                self._begin_finishing(transaction)
        then(code)
        self._tell_changed(name)

    def _stored(self, transaction: Transaction) -> Pending[ErrorCode]:
        """As `store`, for background work, which waits without a timeout."""
        stored: Pending[ErrorCode] = Pending()
        self.store(transaction, stored.set_result)
        return stored

    def _tell_changed(self, name: str) -> None:
        if changes := self.waiting.pop(name, None):
            wake(self, changes)

    def _begin_finishing(self, transaction: Transaction, *, is_recovered: bool = False) -> None:
        if transaction.state is TransactionState.PREPARE_COMMIT:
            self.committing[transaction.transactional_id] = transaction.producer_id
        self._decisions += 1
        finish = partial(self._finish, transaction, self._decisions, is_recovered=is_recovered)
        self._tasks.start(TaskKind.TRANSACTION_END, finish, of=transaction.transactional_id)

    async def _finish(self, transaction: Transaction, number: int, *, is_recovered: bool) -> None:
        """Tell every partition the outcome, then note that the transaction is complete."""
        # An attempt that failed may have completed it. Another marker could then end the next transaction (I10).
        while transaction.transactional_id in self.underway:
            await sleep(STORE_RETRY_S)  # The job is not idle: it waits for a commit.
        if self._transactions.get(transaction.transactional_id) is not transaction:
            return
        await self._sender.end(
            transaction,
            coordinator_epoch=self.log.epoch,
            number=number,
            # Version 0.2.0 stored some decisions as if they had raised the epoch. Partitions would refuse their markers.
            raises_epoch=transaction.raises_epoch and not is_recovered,
        )
        while True:
            code = await self._stored(decide.completed(transaction, now_ms=self._clock.now_ms()))
            if code is _NONE:
                runner.succeeded()
                return
            # A lapsed lease is no reason to give up: it may return, and then no other coordinator comes.
            if self.is_closed:
                return  # the next coordinator finds the decision in the log
            runner.failed(f"{self.log.partition} cannot store that the transaction is complete: {code.name}")
            await runner.pause(STORE_RETRY_S)

    async def _abort_overdue(self) -> None:
        """Failed aborts need no handling here: `Deadlines` calls again while a transaction is overdue."""
        if self._is_aborting or not self.is_loaded or not self.log.is_led:
            return
        self._is_aborting = True
        try:
            aborts = Aborts(
                deadlines=self._deadlines,
                clock=self._clock,
                get=self.get,
                may_change=self._may_change,
                store=self._stored,
                change=self._decide,
            )
            await aborts.run()
        finally:
            self._is_aborting = False

    def _may_change(self, name: str) -> bool:
        return name not in self.underway and self.log.is_led and not self.is_closed

    def sweep(self) -> None:
        """Forget ids that no producer uses. May pause."""
        now_ms, expiration_ms = self._clock.now_ms(), self._settings.id_expiration_ms
        for name in sliced(list(self._transactions)):
            if self.is_closed or not self.is_loaded or not self.log.is_led:
                return
            known = None if name in self.underway else self._transactions.get(name)
            with background.contained(TaskKind.TRANSACTION_EXPIRY, of=name):
                if known is not None and decide.is_expired(known, now_ms=now_ms, expiration_ms=expiration_ms):
                    self._expire(name)

    def _expire(self, name: str) -> None:
        self.underway[name] = None

        def settle(code: ErrorCode) -> None:
            self.underway.pop(name, None)
            if code is _NONE:
                self._transactions.pop(name, None)
            self._tell_changed(name)

        self.log.append([TransactionRecord(transactional_id=name, value=None)], settle)
