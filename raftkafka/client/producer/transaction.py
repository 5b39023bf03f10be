"""The public transaction API: `async with producer.transaction()`, and Kafka's methods for the same steps."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from types import TracebackType
from typing import TYPE_CHECKING, Self

from raftkafka.client.producer.errors import FatalProducerError, TransactionAbortedError
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.errors import ConfigurationError

if TYPE_CHECKING:
    from raftkafka.client.consumer.consumer import Consumer
    from raftkafka.client.producer.transactions import Transactions


class Transactional(ABC):
    """The part of `Producer` that concerns transactions; they need a `transactional_id`."""

    _transactions: Transactions | None = None

    @abstractmethod
    def _check_running(self) -> None:
        """Raise NotRunningError unless the producer runs."""

    def transaction(self) -> Transaction:
        """Make the records sent inside `async with producer.transaction():` atomic for `read_committed` consumers.

        The transaction commits at the end of the block, and aborts if the block raises. A producer has one transaction
        at a time, which may outlast the handlers, blocks or loops that send in it.

        After an abort, a consumer resumes at the first record that has sent in the transaction. With
        `enable_auto_commit=False`, it resumes after the last commit or committed transaction, because the program may
        have collected records.

        The records are not read again if the program repeats the transaction, with records and their offsets, before its
        next read. Until that read, no other commit passes them, not even with offsets that you pass. To skip them,
        `seek` behind them after the abort.

        Raises, on entering or leaving the block:
            TransactionAbortedError: nothing is committed; run the block again.
            FatalProducerError: nothing is committed; close this producer. The subclass ProducerFencedError means that
                another producer has its transactional id.
            CommitUnknownError: the outcome is unknown; `commit_transaction` asks again.
            TransactionStateError: a transaction is already open.
        """
        self._needed()
        made = Transaction()
        made._producer = self
        return made

    async def init_transactions(self) -> None:
        """Fence earlier producers with this id and abort their open transaction. The first transaction also does this."""
        await self._needed().start()

    async def begin_transaction(self) -> None:
        """Begin a transaction, for programs that cannot use `transaction()`. Raises the same errors."""
        await self._needed().begin()

    async def send_offsets_to_transaction(
        self, offsets: Mapping[TopicPartition, int | OffsetAndMetadata], consumer: Consumer
    ) -> None:
        """As `Transaction.send_offsets`."""
        await _send_offsets(self._needed(), offsets, consumer)

    async def commit_transaction(self) -> None:
        """Wait for all records, then commit. If a record failed, abort and raise. Call again after CommitUnknownError."""
        await self._needed().commit()

    async def abort_transaction(self) -> None:
        """Drop the transaction. Does nothing if it is aborted already. Raises FatalProducerError."""
        await self._needed().abort()

    def _needed(self) -> Transactions:
        self._check_running()
        if self._transactions is None:
            raise ConfigurationError("transactions need a producer with a transactional_id")
        return self._transactions


class Transaction:
    """One transaction; only `Producer.transaction` makes it."""

    _producer: Transactional
    _number = -1

    async def __aenter__(self) -> Self:
        transactions = self._producer._needed()
        await transactions.begin()
        self._number = transactions.number
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        transactions = self._producer._transactions
        if transactions is None or transactions.has_ended(self._number):
            return  # the block has committed or aborted it
        if error is None:
            await transactions.commit()
            return
        try:
            await transactions.abort()
        except FatalProducerError as fatal:
            # Rerunning the block cannot succeed, so raise the fatal error. The application's own errors propagate.
            if isinstance(error, TransactionAbortedError):
                raise fatal from error

    async def send_offsets(self, offsets: Mapping[TopicPartition, int | OffsetAndMetadata], consumer: Consumer) -> None:
        """Commit offsets of the consumer's group together with the records; each is the offset of the next record to read.

        They are refused if the consumer is not a member of the group any more (KIP-447). It needs `enable_auto_commit=False`.

        Raises:
            TransactionAbortedError: refused; the transaction can only be aborted.
            FatalProducerError: as in `Producer.transaction`.
        """
        await _send_offsets(self._producer._needed(), offsets, consumer)

    async def send_positions(self, consumer: Consumer) -> None:
        """Call `send_offsets` with the consumer's positions, as `Consumer.commit` chooses them.

        In a handler of `run` or a `batch` block, they include its own records. After an abort there, they do so only
        if this transaction has sent records again. In a handler, they omit the partitions of the other running handlers.
        During an exception, they omit the current records, which are committed outside the transaction once they are done.
        The call waits for the consumer's outputs through other producers too. It ignores other transactions that have
        no send from the consumer's context.
        """
        await _send_offsets(self._producer._needed(), None, consumer)

    async def abort(self) -> None:
        """Drop the transaction without an exception; the block may send nothing more."""
        await self._producer.abort_transaction()


async def _send_offsets(
    transactions: Transactions, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None, consumer: Consumer
) -> None:
    await transactions.send_offsets(
        lambda writer, timeout_s: consumer._commit_in_transaction(
            offsets, writer, transactions.outcome, timeout_s=timeout_s
        )
    )
