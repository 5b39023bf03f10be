"""The open transactions that have offsets of a consumer, or outputs of its handlers and blocks. Layer 3.

A transaction may outlast the handlers or blocks that send in it. Invariant: no automatic commit passes their records
while it is open, and its abort has them read again. An abort within the handler or block that has begun the
transaction changes nothing: there, the end of that handler or block decides.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.pending_commit import Choice, PendingCommit
from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import OffsetAndMetadata


class _Share:
    """One consumer's part in one transaction. `starts` has each partition's `finished` and `seeks` from before that part."""

    def __init__(self, starts: dict[PartitionFetch, tuple[int, int]], on_end: Callable[[bool], None]) -> None:
        self.starts = starts
        self.commits: list[PendingCommit] = []
        self._on_end = on_end

    def on_commit_sent(self) -> None:
        for each in self.commits:
            each.sent()

    def on_end(self, *, is_committed: bool) -> None:
        for each in self.commits if is_committed else reversed(self.commits):
            each.answered(refused=() if is_committed else each.choices)
        self._on_end(is_committed)


class OpenTransactions:
    """`is_at_work` says whether its caller is a running handler or an open block."""

    def __init__(self, fetcher: Fetcher, is_at_work: Callable[[], bool]) -> None:
        self._fetcher = fetcher
        self._is_at_work = is_at_work
        self._shares: dict[TransactionOutcome, _Share] = {}

    def join(self, outcome: TransactionOutcome, *, is_polled: bool, commit: PendingCommit | None = None) -> None:
        """A program that polls goes back by itself after an abort, as in Kafka."""
        if (share := self._shares.get(outcome)) is None:
            states = () if is_polled else self._fetcher.states.values()
            starts = {each: (each.finished, each.seeks) for each in states}
            share = self._shares[outcome] = _Share(starts, partial(self._end, outcome))
            outcome.watchers.append(share)
        if commit is not None:
            share.commits.append(commit)

    def hold_back(self, choices: Collection[Choice]) -> None:
        """Lower the offsets of an automatic commit to where the open transactions begin."""
        for share in self._shares.values():
            for choice in choices:
                if 0 <= (start := _start(share, choice.state)) < choice.read_offset:
                    choice.place, choice.read_offset = OffsetAndMetadata(start), start

    def _end(self, outcome: TransactionOutcome, is_committed: bool) -> None:
        share = self._shares.pop(outcome)
        if not is_committed and not outcome.context.run(self._is_at_work):
            for state in self._fetcher.states.values():
                state.go_back(_start(share, state))
            self._fetcher.wake()


def _start(share: _Share, state: PartitionFetch) -> int:
    """The offset from which records may have outputs in the transaction. A seek since then has the last word."""
    start, seeks = share.starts.get(state, (-1, state.seeks))
    return max(start, state.settled) if share.starts and seeks == state.seeks else state.buffered.position
