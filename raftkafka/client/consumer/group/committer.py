"""Chooses the offsets that a consumer commits, and decides what follows if an output is lost. Layer 3.

Invariant: no commit passes a lost output until the program has accepted the loss, or the consumer has gone back to the
last commit. A program that polls accepts a loss by reading on after it has seen it. `run` and `batch` accept none.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from math import inf

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.auto_commit import AutoCommit, Offsets
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.pending_commit import Choice, PendingCommit, Postponed
from raftkafka.client.losses import Losses, Outputs, TransactionOutcome
from raftkafka.client.types import OffsetAndMetadata, RecordsLostError, TopicPartition

_log = logging.getLogger("raftkafka.client")


class Committer:
    """`on_work` is called if the next read has something to commit or to raise."""

    def __init__(
        self, *, commits: Commits, auto: AutoCommit, fetcher: Fetcher, outputs: Outputs, on_work: Callable[[], None]
    ) -> None:
        self.postponed = Postponed()
        self.is_polled = True
        """The last read was not a `run` or a `batch`."""
        self._accepts_known_losses = False
        self._commits = commits
        self._auto = auto
        self._fetcher = fetcher
        self._outputs = outputs
        self._on_work = on_work
        self._has_raised_loss = False
        self._transactions: list[TransactionOutcome] = []
        """They were still open at the end of a `batch` whose outputs they hold."""

    # Offsets

    def positions(
        self, partitions: Iterable[TopicPartition] | None = None, *, including: Collection[PartitionFetch] = ()
    ) -> PendingCommit:
        """How far these partitions, or all, have been processed. Partitions without a position are omitted.

        In those of `including`, the unfinished records count too.
        """
        states = self._fetcher.states
        choices = {}
        for each in states if partitions is None else [each for each in partitions if each in states]:
            state = states[each]
            position = state.buffered.position
            if (offset := position if state in including else state.finished) >= 0:
                epoch = state.buffered.epoch if offset == position else -1
                choices[each] = Choice.of(state, OffsetAndMetadata(offset, "", epoch))
        return self._pending(choices)

    def given(self, offsets: Offsets) -> PendingCommit:
        """The partitions need not be assigned."""
        states = self._fetcher.states
        choices = {each: Choice.of(states.get(each) or PartitionFetch(each), place) for each, place in offsets.items()}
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
        pending.accepts_known_losses = self._accepts_known_losses
        return pending

    # Commits of the program

    async def commit(self, pending: PendingCommit, *, timeout_s: float) -> None:
        """Raises as `Commits.commit`."""
        try:
            await self._commits.commit(pending, timeout_s=timeout_s)
        except RecordsLostError:
            if self._outputs.losses.error() is not None:  # otherwise the consumer has gone back meanwhile
                self._outputs.losses.report()
                self._has_raised_loss = True
                self._on_work()
            raise

    def postpone(self, states: Collection[PartitionFetch], *, after_error: bool) -> None:
        """Commit the unfinished records of these partitions later."""
        unfinished = [each.topic_partition for each in states if each.finished < each.buffered.position]
        self.postponed.add(self.positions(unfinished, including=states).choices, after_error=after_error)
        self._on_work()

    async def commit_postponed(self, limit_s: float = inf) -> None:
        """A failure is logged."""
        if due := self.postponed.due():
            await self._auto.quietly(self._pending(due), limit_s)
            self.postponed.remove([each for each, choice in self.postponed.due().items() if due.get(each) is choice])

    def go_on(self, *, is_polled: bool) -> None:
        """A read begins."""
        self.is_polled, self._accepts_known_losses = is_polled, False
        if self.postponed:
            self.postponed.decide(goes_on=True)

    def end(self, *, is_orderly: bool) -> None:
        """The consumer stops reading."""
        self._accepts_known_losses = is_orderly and self.is_polled
        self.postponed.decide(goes_on=is_orderly)

    # Lost outputs

    def raise_loss(self) -> None:
        """Within a read, raise the loss that holds back the commits."""
        losses = self._outputs.losses
        has_met_loss, self._auto.has_met_loss = self._auto.has_met_loss, False
        if self.is_polled and self._has_raised_loss:
            self._has_raised_loss = False
            losses.forget_raised()
        elif has_met_loss or self._has_raised_loss:
            if self.is_polled:
                losses.forget_known()
            error = losses.error()
            self._has_raised_loss = error is not None
            if error is not None:
                losses.report()
                raise error

    def end_batch(self) -> None:
        self._transactions += [each for each in self._outputs.transactions.values() if each.is_committed is None]

    def report_loss(self) -> None:
        """Log a loss that has not been raised, so that `repeat_lost` deals with it."""
        if (error := self._outputs.losses.report()) is not None:
            _log.warning("reading begins at the last commit, because %s", error.message)

    async def repeat_lost(self) -> None:
        """Go back to the last commit if a loss was raised, or if a transaction has aborted the outputs of a `batch`."""
        outputs = self._outputs
        is_aborted = any(each.is_committed is False for each in self._transactions)
        if is_aborted or self._has_raised_loss or outputs.losses.has_raised:
            await outputs.flush()
            outputs.losses.report()
            outputs.losses = Losses()  # a commit that is waiting keeps the old ones, and fails
            self._has_raised_loss = False
            self.postponed.clear()
            for state in self._fetcher.states.values():
                state.go_back()
        self._transactions = [each for each in dict.fromkeys(self._transactions) if each.is_committed is None]
