"""The open transactions that have offsets of a consumer, or outputs of its records.

Invariant: no other commit passes a record while a transaction with its outputs is open, and an abort has the record
read again. A current record goes back only when its receiver returns, because that code may repeat the transaction.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from threading import get_ident
from typing import Protocol

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.pending_commit import PendingCommit
from raftkafka.client.outputs import WATCHING, Outputs
from raftkafka.client.transaction_outcome import TransactionOutcome

_log = logging.getLogger("raftkafka.client")


class Reader(Protocol):
    """The consumer, as its transactions see it."""

    def _of_handler(self) -> Collection[PartitionFetch]:
        """The partition of the running handler that calls this, and nothing for other code. Any thread may call it."""

    def _reopen(self, state: PartitionFetch) -> None:
        """Count the partition among those with current records, unless `run` reads."""


class _Share:
    """One consumer's part in one transaction."""

    def __init__(self, on_end: Callable[[bool], None]) -> None:
        self.commits: list[PendingCommit] = []
        self.repeated: set[PartitionFetch] = set()
        self.has_sends = False
        self.is_related = False
        """It has offsets, or sends from the reader's context. Otherwise it may have nothing to do with the consumer."""
        self._starts: dict[PartitionFetch, tuple[int, int]] = {}
        """The done offset and the number of seeks of each partition, from before its part in the transaction."""
        self._covers_all = False
        self._on_end = on_end

    def cover(self, states: Collection[PartitionFetch], *, are_all: bool) -> None:
        """The records of these partitions that are not done yet may have outputs in the transaction."""
        if not self._covers_all:
            for state in list(states):
                self._starts.setdefault(state, (state.surely_done_to, state.seeks))
            self._covers_all = are_all

    def start(self, state: PartitionFetch) -> int | None:
        """The offset from which records may have outputs in the transaction. None if the partition has no part in it."""
        if (noted := self._starts.get(state)) is None:
            return state.settled if self._covers_all else None
        offset, seeks = noted
        return max(offset if seeks == state.seeks else min(offset, state.began_at), state.settled)

    def on_commit_sent(self) -> None:
        for each in self.commits:
            each.sent()

    def on_end(self, *, is_committed: bool) -> None:
        for each in self.commits if is_committed else reversed(self.commits):
            each.answered(refused=() if is_committed else each.choices)
        self._on_end(is_committed)


class OpenTransactions:
    """`commits_itself`: only the program commits."""

    def __init__(self, fetcher: Fetcher, outputs: Outputs, reader: Reader, *, commits_itself: bool) -> None:
        self._fetcher = fetcher
        self._outputs = outputs
        self._reader = reader
        self._commits_itself = commits_itself
        self._shares: dict[TransactionOutcome, _Share] = {}
        self._loop = asyncio.get_running_loop()
        self._thread = get_ident()

    def send_in(self, outcome: TransactionOutcome) -> None:
        """Outputs have entered the transaction. Any thread may call this."""
        share = self._join(outcome)
        share.has_sends = True
        share.is_related = share.is_related or self._outputs in WATCHING.get()

    def commit_in(
        self, outcome: TransactionOutcome, pending: PendingCommit, repeated: Collection[PartitionFetch]
    ) -> None:
        """`repeated`: partitions with aborted records whose offsets are postponed, because the program handles an exception."""
        share = self._join(outcome)
        share.repeated.update(repeated)
        share.commits.append(pending)
        share.is_related = True

    def _join(self, outcome: TransactionOutcome) -> _Share:
        if (share := self._shares.get(outcome)) is None:
            share = _Share(partial(self._end, outcome))
            outcome.watchers.append(share)
        own = self._reader._of_handler()
        share.cover(own or self._fetcher.states.values(), are_all=not own)
        self._shares[outcome] = share
        return share

    def repeats(self, outcome: TransactionOutcome | None, state: PartitionFetch) -> bool:
        """Whether the transaction sends again for current records whose outputs were aborted."""
        share = None if outcome is None else self._shares.get(outcome)
        return state.is_aborted and share is not None and share.has_sends and share.start(state) is not None

    def limit(self, state: PartitionFetch, outcome: TransactionOutcome | None = None) -> int | None:
        """The offset that no commit may pass now, if there is one. `outcome` is the transaction that has the commit.

        An unrelated transaction does not hold back the offsets of another, whose outputs would then be repeated.
        """
        limits = [state.done_to] if state.is_aborted and not self.repeats(outcome, state) else []
        for other, share in list(self._shares.items()):
            holds_back = share.has_sends and (outcome is None or (other is not outcome and share.is_related))
            if holds_back and (start := share.start(state)) is not None and start >= 0:
                limits.append(start)
        return min(limits, default=None)

    def have_offset_of(self, state: PartitionFetch) -> bool:
        shares = list(self._shares.values())
        return any(state.topic_partition in each.choices for share in shares for each in share.commits)

    def _end(self, outcome: TransactionOutcome, is_committed: bool) -> None:
        if get_ident() != self._thread:  # until then, the transaction holds the commits back
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._end, outcome, is_committed)
            return
        share = self._shares.pop(outcome)
        for state in self._fetcher.states.values():
            if (start := share.start(state)) is None or start < 0:
                continue
            if not is_committed:
                self._abort(share, state, start)
            elif share.has_sends and share.is_related:
                state.transacted_to = state.buffered.position
                if state in share.repeated:
                    state.make_up()
        if not is_committed:
            self._fetcher.found()

    def _abort(self, share: _Share, state: PartitionFetch, start: int) -> None:
        offset = start
        if self._commits_itself:
            if share.is_related:
                # Such a program may collect records, and send for all of them later.
                offset = max(min(start, state.transacted_to), state.settled)
            elif any(each.is_related and each.start(state) is not None for each in list(self._shares.values())):
                return  # going back would put the outputs into the reader's own transaction twice
        if 0 <= offset < state.buffered.position:
            _log.info("%s: a transaction was aborted, so offset %d is not done", state.topic_partition, offset)
            received_from = state.received_from if state.is_aborted else state.current_from
            if is_repeatable := start >= state.done_to:
                self._reader._reopen(state)
            state.abort_from(offset, is_repeatable=is_repeatable)
            state.received_from = received_from if is_repeatable else offset
