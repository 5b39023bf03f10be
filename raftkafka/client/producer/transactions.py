"""The transactions of one producer, one after the other, and what their coordinator says.

Each transaction has an epoch of its own, which the answer to EndTxn gives (KIP-890), so a late request of one transaction is never part of the next.

Invariants: a transaction is committed only after every record and offset in it was acknowledged. Once a commit may have reached the coordinator, the
producer does nothing else until it knows the outcome: EndTxn is repeated, and the coordinator repeats its answer.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from enum import Enum, auto
from typing import Final

from raftkafka.client.producer import errors
from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.producer_id import Numbering
from raftkafka.client.producer.transactional_id import NotEnded, TransactionalId
from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import TransactionalWriter
from raftkafka.model.errors import ApiError, ErrorCode

_log = logging.getLogger("raftkafka.client")

ABORT_PATIENCE_S: Final = 5.0
"""How long an abort may delay the application. An unfinished abort completes before the next transaction begins."""


class _Phase(Enum):
    IDLE = auto()
    BEGINNING = auto()
    OPEN = auto()
    ENDING = auto()


class Transactions(Numbering):
    """`flush` waits until every record is acknowledged or has failed; `drop_records` lets all of them fail at once.

    `close_sends` is called when no more records may be taken.
    """

    def __init__(
        self,
        *,
        transactional_id: TransactionalId,
        accumulator: Accumulator,
        flush: Callable[[], Awaitable[None]],
        drop_records: Callable[[ApiError], None],
        close_sends: Callable[[], None],
        patience_s: float,
    ) -> None:
        super().__init__()
        self.number = 0
        """The transaction counter: a record accepted in one transaction must not become part of another."""
        self.outcome = TransactionOutcome()
        """That of the open transaction, or else of the last."""
        self._id = transactional_id
        self._accumulator = accumulator
        self._flush = flush
        self._drop_records = drop_records
        self._close_sends = close_sends
        self._patience_s = patience_s
        self._phase = _Phase.IDLE
        self._fatal: errors.FatalProducerError | None = None
        self._undecided: bool | None = None
        """The EndTxn whose outcome is unknown: True for commit, False for abort."""
        self._lost: errors.CommitUnknownError | None = None
        """The outcome of the last transaction will never be known here."""
        self._starting = asyncio.Lock()
        self._offsets = asyncio.Lock()
        self._has_offsets = False
        self._loop = asyncio.get_running_loop()

    @property
    def is_open(self) -> bool:
        """Whether records may be accepted."""
        return self._phase is _Phase.OPEN and self.refusal is None

    def check_open(self, number: int | None = None) -> None:
        """Raise unless a transaction is open. If `number` is given, it must be that transaction."""
        if self._fatal is not None:
            raise self._fatal.with_traceback(None)
        if self._phase is not _Phase.OPEN or (number is not None and number != self.number):
            raise errors.TransactionStateError(
                "no transaction is open: a producer with a transactional_id sends within `async with producer.transaction()`"
            )
        if self.refusal is not None:
            raise self.refusal.with_traceback(None)  # it may be raised for every record that follows

    def has_ended(self, number: int) -> bool:
        """Whether transaction `number` is neither open nor being ended."""
        return number != self.number or self._phase is _Phase.IDLE

    def failed(self, error: ApiError) -> ApiError:
        """Mark the transaction as abort-only, and return the error for the application."""
        if self.refusal is not None or self._phase in {_Phase.IDLE, _Phase.BEGINNING}:
            return self.refusal or error
        told = self.refusal = errors.judged(error, self._id.name)
        if isinstance(told, errors.FatalProducerError):
            self._fatal = told
        self._close_sends()
        self._loop.call_soon(self._fail_rest, self.number)
        return told

    def record_failed(self, error: Exception) -> Exception:
        """Like `failed`, for a record that never reached a partition. A partitioner may raise any exception."""
        if isinstance(error, ApiError):
            return self.failed(error)
        self.failed(ApiError(ErrorCode.INVALID_RECORD, f"the partitioner raised {error!r}"))
        return error

    def _fail_rest(self, number: int) -> None:
        if self.refusal is not None and number == self.number:
            self._drop_records(self.refusal)

    # The steps of a transaction

    async def start(self) -> None:
        """Acquire the transactional id once. This fences earlier producers and aborts their open transaction.

        Raises:
            FatalProducerError: the coordinator refused permanently.
            TransactionAbortedError: the coordinator did not respond in time.
        """
        async with self._starting:
            if self._fatal is not None:
                raise self._fatal
            if self.producer_id < 0:
                await self._take_over()

    async def _take_over(self) -> None:
        try:
            self.producer_id, self.epoch = await self._id.take_over(patience_s=self._patience_s)
        except ApiError as error:
            raise self._refused(error) from error

    async def begin(self) -> None:
        """Raises as `start`, and TransactionStateError or CommitUnknownError while the last transaction has not ended."""
        if self._phase is not _Phase.IDLE:
            raise errors.TransactionStateError("a transaction is open: a producer has one at a time")
        if self._undecided:
            raise self._unknown("")
        self._phase = _Phase.BEGINNING
        try:
            if self._undecided is False:
                await self._end(commits=False, patience_s=self._patience_s)
            await self.start()
        except BaseException:
            self._phase = _Phase.IDLE
            raise
        self._accumulator.forget_numbers()
        self.is_used = self._has_offsets = False
        self.refusal = None
        self.number += 1
        self.outcome = TransactionOutcome()
        self._phase = _Phase.OPEN

    async def commit(self) -> None:
        """Commit, or abort if a part of the transaction has failed. After CommitUnknownError or a cancellation, ask again for the outcome.

        Raises:
            TransactionAbortedError, FatalProducerError: it is not committed.
            CommitUnknownError: the coordinator does not say.
        """
        if self._lost is not None:
            raise self._lost.with_traceback(None)
        if self._phase is _Phase.IDLE and self._undecided:
            self._phase = _Phase.ENDING
        else:
            await self._complete()
            if not self._is_known:
                self._phase = _Phase.IDLE
                self.outcome.end(is_committed=True)
                return
        self.outcome.commit_sent()
        try:
            await self._end(commits=True, patience_s=self._patience_s)
        except ApiError:
            if not self._undecided:
                self.outcome.end(is_committed=False)
            raise
        finally:
            self._phase = _Phase.IDLE
        self.outcome.end(is_committed=True)

    async def _complete(self) -> None:
        """Wait until everything in the transaction is acknowledged."""
        if self._phase is not _Phase.OPEN:
            raise errors.TransactionStateError("no transaction is open")
        try:
            for commit in list(self.outcome.late_offsets):
                await self.send_offsets(commit)
            self._phase = _Phase.ENDING
            self._close_sends()
            async with self._offsets:
                await self._flush()
            if self.refusal is not None:
                raise self.refusal
        except BaseException as error:
            await self._drop()
            if isinstance(error, errors.TransactionAbortedError) and self._fatal is not None:
                raise self._fatal from error
            raise

    async def abort(self) -> None:
        """Abort the transaction, unless it is already aborted.

        Raises:
            FatalProducerError: this producer cannot begin another transaction.
        """
        if self._phase is _Phase.OPEN:
            await self._drop()
        elif self._phase is not _Phase.IDLE or self._undecided:
            raise errors.TransactionStateError("the transaction is being committed")
        if self._fatal is not None:
            raise self._fatal

    async def _drop(self) -> None:
        self._phase = _Phase.ENDING
        self.outcome.end(is_committed=False)
        self.refusal = self.refusal or errors.TransactionAbortedError(
            ErrorCode.TRANSACTION_ABORTABLE, "the application has aborted the transaction"
        )
        self._close_sends()
        self._drop_records(self.refusal)
        try:
            if self._is_known and self._fatal is None:
                await self._end(commits=False, patience_s=min(ABORT_PATIENCE_S, self._patience_s))
        except ApiError as error:
            _log.debug("%s: not aborted yet: %s", self._id.name, error)
        finally:
            self._phase = _Phase.IDLE

    async def stop(self) -> None:
        """Abort an open transaction on close, so that consumers need not wait for its timeout."""
        if self._phase is _Phase.OPEN:
            await self._drop()
        elif self._undecided:
            _log.warning("%s: closed without knowing whether the last transaction is committed", self._id.name)
            self.outcome.end(is_committed=False)

    # Offsets

    async def send_offsets(self, commit: Callable[[TransactionalWriter, float], Awaitable[bool]]) -> None:
        """Call `commit` with this producer and a timeout in seconds. It writes group offsets, or returns False.

        Raises:
            TransactionAbortedError, FatalProducerError: the offsets were refused; the transaction must be aborted.
        """
        self.check_open()
        number = self.number
        async with self._offsets:
            self.check_open(number)
            before, self._has_offsets = self._has_offsets, True
            try:
                written = await commit(
                    TransactionalWriter(self._id.name, self.producer_id, self.epoch), self._patience_s
                )
                self._has_offsets = written or before
            except ApiError as error:
                raise self.failed(error) from error
            except BaseException:
                self.failed(ApiError(ErrorCode.REQUEST_TIMED_OUT, "the commit of offsets was interrupted"))
                raise

    # The coordinator

    @property
    def _is_known(self) -> bool:
        """Whether the coordinator may know the transaction. It refuses to commit an empty one."""
        return self.is_used or self._has_offsets

    async def _end(self, *, commits: bool, patience_s: float) -> None:
        in_doubt = self._undecided is True
        self._undecided = commits
        producer = self.producer_id, self.epoch
        outcome = await self._id.end(producer, commits=commits, patience_s=patience_s)
        if isinstance(outcome, NotEnded):
            raise self._not_ended(outcome.cause, in_doubt=in_doubt or outcome.repeated) from outcome.cause
        self.producer_id, self.epoch = outcome
        self._undecided = None

    def _not_ended(self, error: ApiError, *, in_doubt: bool) -> ApiError:
        """Return the error for a failed EndTxn. `in_doubt` means that an earlier attempt may have succeeded."""
        commits = self._undecided
        if error.code is ErrorCode.REQUEST_TIMED_OUT:
            return self._unknown(error.message) if commits else errors.judged(error, self._id.name)
        told = self._refused(error)
        if commits and error.code is ErrorCode.TRANSACTION_ABORTABLE and not in_doubt:
            self._undecided = False  # aborted before the next one begins
            return told
        if self._fatal is None:
            # The producer and the coordinator disagree about the state, so no further transaction is safe.
            told = self._fatal = errors.FatalProducerError(
                error.code, f"EndTxn of transactional id {self._id.name!r} was refused"
            )
        self._undecided = None
        if not (commits and in_doubt):
            return told
        self._lost = errors.CommitUnknownError(
            error.code,
            f"an earlier attempt to commit may have succeeded, and the coordinator cannot tell any more: {told}",
        )
        return self._lost

    def _refused(self, error: ApiError) -> errors.TransactionAbortedError | errors.FatalProducerError:
        told = errors.judged(error, self._id.name)
        if isinstance(told, errors.FatalProducerError):
            self._fatal = told
        return told

    def _unknown(self, reason: str) -> errors.CommitUnknownError:
        return errors.CommitUnknownError(
            ErrorCode.REQUEST_TIMED_OUT,
            f"the outcome of the last transaction of {self._id.name!r} is not known; commit_transaction() asks again"
            + (f" ({reason})" if reason else ""),
        )
