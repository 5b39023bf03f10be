"""Chooses the offsets that a consumer commits, and decides what follows if an output is lost.

Invariant: no commit passes a record that is not done, or whose outputs are lost, aborted or in an open transaction.
What a commit has to leave out is stored once it is done. After a lost output, reading begins at the last commit.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from math import inf

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.auto_commit import AutoCommit, Offsets
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.open_transactions import OpenTransactions
from raftkafka.client.consumer.group.pending_commit import Choice, PendingCommit, Postponed
from raftkafka.client.outputs import Outputs
from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import OffsetAndMetadata, RecordsLostError, TopicPartition, TransactionalWriter

_log = logging.getLogger("raftkafka.client")


class Committer:
    """`on_work` is called if the next read has something to commit or to raise."""

    def __init__(
        self,
        *,
        commits: Commits,
        auto: AutoCommit,
        fetcher: Fetcher,
        outputs: Outputs,
        on_work: Callable[[], None],
        transactions: OpenTransactions,
    ) -> None:
        self.postponed = Postponed()
        self._commits = commits
        self._auto = auto
        self._fetcher = fetcher
        self._outputs = outputs
        self._on_work = on_work
        self._transactions = transactions
        self._has_raised_loss = False
        self.is_failing = False
        """The consumer ends with an exception, or with undone records."""
        outputs.on_transaction = self._transactions.send_in

    # Offsets

    def done(self, partitions: Iterable[TopicPartition] | None = None) -> PendingCommit:
        """What an automatic commit may store for these partitions, or for all."""
        pending = self.positions((), partitions)
        self._hold_back(pending)
        return pending

    def positions(
        self, including: Collection[PartitionFetch], partitions: Iterable[TopicPartition] | None = None
    ) -> PendingCommit:
        """The offsets after the done records, and in the partitions of `including` after the current ones.

        Partitions without a position are omitted.
        """
        states = self._fetcher.states
        choices = {}
        for each in states if partitions is None else [each for each in partitions if each in states]:
            state = states[each]
            position = state.buffered.position
            offset = position if state.current_from < 0 or state in including else state.done_to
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
            outputs=self._outputs,
            topic_ids=fetcher.resets.topic_ids,
            on_move=fetcher.wake,
        )
        pending.accepts_seen_failures = not self.is_failing
        return pending

    def _hold_back(
        self, pending: PendingCommit, *, may_pass_current: bool = True, outcome: TransactionOutcome | None = None
    ) -> dict[TopicPartition, Choice]:
        """Lower the offsets to what may be stored now, and return the choices that had to give way.

        `outcome` is the transaction that has the commit.
        """
        transactions, held = self._transactions, {}
        for each, choice in list(pending.choices.items()):
            state = choice.state
            limit = transactions.limit(state, outcome)
            if not may_pass_current:
                limit = state.done_to if limit is None else min(limit, state.done_to)
            if limit is None or limit >= choice.read_offset:
                continue
            held[each] = choice
            if pending.are_given or transactions.have_offset_of(state):  # the lower offset would replace a higher one
                del pending.choices[each]
            else:
                pending.choices[each] = Choice(state, OffsetAndMetadata(limit), limit)
        return held

    # Commits of the program

    async def commit(self, pending: PendingCommit, *, may_pass_current: bool, timeout_s: float) -> None:
        """Raises as `Commits.commit`."""
        self._postpone(pending, may_pass_current, None)
        chosen = dict(pending.choices)
        with self._raising_losses():
            if not await self._commits.commit(pending, timeout_s=timeout_s) and not pending.accepts_seen_failures:
                self.postponed.add({each: choice for each, choice in chosen.items() if not self.postponed.has(each)})
                self._on_work()

    async def commit_in(
        self,
        outcome: TransactionOutcome,
        pending: PendingCommit,
        *,
        may_pass_current: bool,
        writer: TransactionalWriter,
        timeout_s: float,
    ) -> bool:
        """Add the offsets to a transaction. Returns and raises as `Commits.commit`."""
        held = self._postpone(pending, may_pass_current, outcome)
        aborted = {each: choice for each, choice in held.items() if choice.state.is_aborted}
        if aborted and may_pass_current:
            late = self._pending(aborted, are_given=pending.are_given)
            outcome.late_offsets.append(partial(self._commit_if_repeated, outcome, late))
        repeated = () if may_pass_current else [each.state for each in aborted.values()]
        self._transactions.commit_in(outcome, pending, repeated)
        with self._raising_losses():
            return await self._commits.commit(pending, timeout_s=timeout_s, writer=writer)

    async def _commit_if_repeated(
        self, outcome: TransactionOutcome, pending: PendingCommit, writer: TransactionalWriter, timeout_s: float
    ) -> bool:
        """A transaction that repeats an aborted one may send its offsets before its records."""
        repeats = self._transactions.repeats
        pending.choices = {each: it for each, it in pending.choices.items() if repeats(outcome, it.state)}
        return await self.commit_in(outcome, pending, may_pass_current=True, writer=writer, timeout_s=timeout_s)

    def _postpone(
        self, pending: PendingCommit, may_pass_current: bool, outcome: TransactionOutcome | None
    ) -> dict[TopicPartition, Choice]:
        if pending.are_given:
            self.postponed.remove(pending.choices)
        if held := self._hold_back(pending, may_pass_current=may_pass_current, outcome=outcome):
            self.postponed.add(held)
            self._on_work()
        if pending.are_given and (aborted := [each for each, choice in held.items() if choice.state.is_aborted]):
            _log.warning("%s: no commit passes records whose outputs are aborted. To skip them, seek", aborted[0])
        return held

    async def commit_postponed(self, limit_s: float = inf) -> None:
        """A failure is logged."""
        if self.postponed:
            due = {
                each: choice
                for each, choice in self.postponed.due().items()
                if (limit := self._transactions.limit(choice.state)) is None or limit >= choice.read_offset
            }
            await self._auto.quietly(self._pending(due), limit_s)
            self.postponed.discard(due)

    # Lost outputs

    @contextmanager
    def _raising_losses(self) -> Iterator[None]:
        try:
            yield
        except RecordsLostError:
            if self._outputs.losses.error() is not None:  # otherwise the consumer has gone back meanwhile
                self._outputs.losses.report()
                self._has_raised_loss = True
                self._on_work()
            raise

    def raise_loss(self) -> None:
        """Within a read, raise the loss that holds back the commits."""
        has_met_loss, self._auto.has_met_loss = self._auto.has_met_loss, False
        if has_met_loss or self._has_raised_loss:
            losses = self._outputs.losses
            error = losses.error()
            self._has_raised_loss = error is not None
            if error is not None:
                losses.report()
                raise error

    def may_have_to_repeat(self, *, after_failure: bool) -> bool:
        """Whether `repeat_lost` has anything to do."""
        return after_failure or self._has_raised_loss or self._outputs.losses.has_raised

    async def repeat_lost(self, *, after_failure: bool) -> None:
        """Before a read, go back to the last commit if a loss has been raised.

        `after_failure`: the last records were left undone. Their exception may have stood in for that of a loss.
        """
        outputs = self._outputs
        await outputs.flush_outside_transactions()
        if (error := outputs.losses.report()) is not None:
            _log.warning("reading begins at the last commit, because %s", error.message)
        if self._has_raised_loss or outputs.losses.has_raised or (after_failure and outputs.is_in_doubt):
            outputs.forget_failures()
            self._has_raised_loss = False
            self.postponed.clear()
            for state in self._fetcher.states.values():
                state.go_back(state.settled)
            self._fetcher.wake()
