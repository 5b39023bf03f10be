"""The open transactions that have offsets of a consumer, or outputs of its handlers and blocks. Layer 3.

A transaction may outlast the handlers or blocks that send in it. Invariant: no automatic commit passes their records
while it is open, and its abort has them read again. The handler or block that has begun the transaction
is exempt while it runs: its own end decides on its records.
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
    """One consumer's part in one transaction. `starts` has the finished positions from before that part."""

    def __init__(self, starts: dict[PartitionFetch, int], on_end: Callable[[bool], None]) -> None:
        self.starts = starts
        self.commits: list[PendingCommit] = []
        self.senders: set[PartitionFetch] = set()
        """The partitions whose handlers have sent in the transaction."""
        self._on_end = on_end

    def start(self, state: PartitionFetch) -> int:
        """The offset from which records may have outputs in the transaction."""
        return max(self.starts.get(state, -1), state.settled) if self.starts else state.buffered.position

    def on_commit_sent(self) -> None:
        for each in self.commits:
            each.sent()

    def on_end(self, *, is_committed: bool) -> None:
        for each in self.commits if is_committed else reversed(self.commits):
            each.answered(refused=() if is_committed else each.choices)
        self._on_end(is_committed)


class OpenTransactions:
    """`of_caller` gives the partitions of the running handler or open block that calls it."""

    def __init__(self, fetcher: Fetcher, of_caller: Callable[[], Collection[PartitionFetch]]) -> None:
        self._fetcher = fetcher
        self._of_caller = of_caller
        self._shares: dict[TransactionOutcome, _Share] = {}

    def join(self, outcome: TransactionOutcome, *, is_polled: bool, commit: PendingCommit | None = None) -> None:
        """A program that polls goes back by itself after an abort, as in Kafka."""
        if (share := self._shares.get(outcome)) is None:
            states = () if is_polled else self._fetcher.states.values()
            starts = {each: each.finished for each in states}
            share = self._shares[outcome] = _Share(starts, partial(self._end, outcome))
            outcome.watchers.append(share)
        if not is_polled:
            share.senders.update(self._of_caller())
        if commit is not None:
            share.commits.append(commit)

    def hold_back(self, choices: Collection[Choice]) -> None:
        """Lower the offsets of an automatic commit to where the open transactions begin."""
        for share in self._shares.values():
            for choice in choices:
                if 0 <= (start := share.start(choice.state)) < choice.read_offset:
                    choice.place, choice.read_offset = OffsetAndMetadata(start), start

    def _end(self, outcome: TransactionOutcome, is_committed: bool) -> None:
        share = self._shares.pop(outcome)
        if not is_committed:
            own = outcome.context.run(self._of_caller) if share.starts else ()
            for state in share.senders.difference(own) if own else self._fetcher.states.values():
                state.go_back(share.start(state))
            self._fetcher.wake()
