"""Chooses the offsets that a consumer commits, and decides what follows if an output is lost. Layer 3.

Invariant: no commit passes a lost output until the program has accepted the loss, or the consumer has gone back to the
last commit. A program that polls accepts a loss by reading on after it has seen it. `run` and `batch` accept none.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from math import inf
from threading import get_ident

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.auto_commit import AutoCommit, Offsets
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.open_transactions import OpenTransactions
from raftkafka.client.consumer.group.pending_commit import Choice, PendingCommit, Postponed
from raftkafka.client.losses import Losses, Outputs
from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import OffsetAndMetadata, RecordsLostError, TopicPartition, TransactionalWriter

_log = logging.getLogger("raftkafka.client")


class Committer:
    """`on_work` is called if the next read has something to commit or to raise.

    `of_caller` gives the partitions of the running handler or open block that calls it.
    """

    def __init__(
        self,
        *,
        commits: Commits,
        auto: AutoCommit,
        fetcher: Fetcher,
        outputs: Outputs,
        on_work: Callable[[], None],
        of_caller: Callable[[], Collection[PartitionFetch]],
    ) -> None:
        self.postponed = Postponed()
        self._commits = commits
        self._auto = auto
        self._fetcher = fetcher
        self._outputs = outputs
        self._on_work = on_work
        self._transactions = OpenTransactions(fetcher, of_caller)
        self._thread = get_ident()
        self._is_polled = True
        """The last read was not a `run` or a `batch`."""
        self._has_ended_well = False
        self._has_raised_loss = False
        outputs.on_transaction = self._send_in

    # Offsets

    def finished(self, partitions: Iterable[TopicPartition] | None = None) -> PendingCommit:
        """What an automatic commit may store for these partitions, or for all."""
        pending = self.positions((), partitions)
        if not self._has_ended_well:  # no later commit would follow the transaction
            self._transactions.hold_back(pending.choices.values())
        return pending

    def positions(
        self, including: Collection[PartitionFetch], partitions: Iterable[TopicPartition] | None = None
    ) -> PendingCommit:
        """What the program commits: the finished records, and in the partitions of `including` also the others.

        Partitions without a position are omitted.
        """
        states = self._fetcher.states
        choices = {}
        for each in states if partitions is None else [each for each in partitions if each in states]:
            state = states[each]
            offset = position = state.buffered.position
            if state.unfinished >= 0 and state not in including:
                offset = state.finished
            if offset >= 0:
                epoch = state.buffered.epoch if offset == position else -1
                choices[each] = Choice(state, OffsetAndMetadata(offset, "", epoch), offset)
        return self._pending(choices)

    def given(self, offsets: Offsets) -> PendingCommit:
        """The partitions need not be assigned. Records that were rewound are not read again if the offsets cover them."""
        choices = {}
        for each, place in offsets.items():
            state = self._fetcher.states.get(each) or PartitionFetch(each)
            choices[each] = Choice(state, place, min(place.offset, max(state.buffered.position, state.rewound_from)))
        return self._pending(choices, are_given=True)

    def _pending(self, choices: Mapping[TopicPartition, Choice], *, are_given: bool = False) -> PendingCommit:
        fetcher = self._fetcher
        pending = PendingCommit(
            choices,
            are_given=are_given,
            losses=self._outputs.losses,
            topic_ids=fetcher.resets.topic_ids,
            on_move=fetcher.wake,
        )
        pending.accepts_known_losses = self._is_polled and self._has_ended_well
        return pending

    # Commits of the program

    async def commit(self, pending: PendingCommit, *, has_failed: bool, timeout_s: float) -> None:
        """`has_failed`: an exception may be on its way out of the program. Raises as `Commits.commit`."""
        self._supersede(pending)
        pending.accepts_known_losses = self._is_polled and not has_failed
        try:
            await self._commits.commit(pending, timeout_s=timeout_s)
        except RecordsLostError:
            if self._outputs.losses.error() is not None:  # otherwise the consumer has gone back meanwhile
                self._outputs.losses.report()
                self._has_raised_loss = True
                self._on_work()
            raise

    async def commit_in(
        self, outcome: TransactionOutcome, pending: PendingCommit, *, writer: TransactionalWriter, timeout_s: float
    ) -> bool:
        """Add the offsets to a transaction. Returns and raises as `Commits.commit`."""
        self._supersede(pending)
        self._transactions.join(outcome, is_polled=self._is_polled, commit=pending)
        return await self._commits.commit(pending, timeout_s=timeout_s, writer=writer)

    def _send_in(self, outcome: TransactionOutcome) -> None:
        # The transaction of a handler in a thread ends within that handler.
        if not self._is_polled and get_ident() == self._thread:
            self._transactions.join(outcome, is_polled=False)

    def _supersede(self, pending: PendingCommit) -> None:
        if pending.are_given:
            self.postponed.remove(pending.choices)
        elif self.postponed:
            self.postponed.remove_sought()

    def postpone(self, states: Collection[PartitionFetch], *, after_error: bool) -> Callable[[], None]:
        """Commit the unfinished records of these partitions later, unless the returned function is called."""
        unfinished = [each.topic_partition for each in states if each.finished < each.buffered.position]
        withdraw = self.postponed.add(self.positions(states, unfinished).choices, after_error=after_error)
        self._on_work()
        return withdraw

    async def commit_postponed(self, limit_s: float = inf) -> None:
        """A failure is logged."""
        if due := self.postponed.due():
            await self._auto.quietly(self._pending(due), limit_s)
            self.postponed.remove([each for each, choice in self.postponed.due().items() if due.get(each) is choice])

    def go_on(self, *, is_polled: bool) -> None:
        """A read begins."""
        self._is_polled, self._has_ended_well = is_polled, False
        if self.postponed:
            self.postponed.decide(goes_on=True)

    def end(self, *, is_orderly: bool) -> None:
        """The consumer stops reading."""
        self._has_ended_well = is_orderly
        self.postponed.decide(goes_on=is_orderly)

    # Lost outputs

    def raise_loss(self) -> None:
        """Within a read, raise the loss that holds back the commits."""
        losses = self._outputs.losses
        has_met_loss, self._auto.has_met_loss = self._auto.has_met_loss, False
        if self._is_polled and self._has_raised_loss:
            self._has_raised_loss = False
            losses.forget_raised()
        elif has_met_loss or self._has_raised_loss:
            if self._is_polled:
                losses.forget_known()
            error = losses.error()
            self._has_raised_loss = error is not None
            if error is not None:
                losses.report()
                raise error

    async def repeat_lost(self, *, also_unraised: bool) -> None:
        """Before a `run` or a `batch`, go back to the last commit if a loss has been raised.

        `also_unraised` is for a program that has got another exception instead. Any other must get that of the loss.
        """
        outputs = self._outputs
        if not (also_unraised or self._has_raised_loss or outputs.losses.has_raised):
            return
        await outputs.flush()
        if (error := outputs.losses.report()) is not None:
            _log.warning("reading begins at the last commit, because %s", error.message)
        if self._has_raised_loss or outputs.losses.has_raised:
            outputs.losses = Losses()  # a commit that is waiting keeps the old ones, and fails
            self._has_raised_loss = False
            self.postponed.clear()
            for state in self._fetcher.states.values():
                state.go_back(state.settled)
            self._fetcher.wake()
