"""Tells the consumers that take part in a transaction how it ends."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol

from raftkafka.client.types import TransactionalWriter


class TransactionWatcher(Protocol):
    def on_commit_sent(self) -> None:
        """The transaction may be committed from now on, even if the answer never arrives."""

    def on_end(self, *, is_committed: bool) -> None: ...


class TransactionOutcome:
    def __init__(self) -> None:
        self.watchers: list[TransactionWatcher] = []
        self.late_offsets: list[Callable[[TransactionalWriter, float], Awaitable[bool]]] = []
        """Commits of offsets that must wait until all records are sent, as `Transactions.send_offsets` takes them."""
        self._is_commit_sent = False

    def commit_sent(self) -> None:
        if not self._is_commit_sent:
            self._is_commit_sent = True
            for each in self.watchers:
                each.on_commit_sent()

    def end(self, *, is_committed: bool) -> None:
        """An outcome that the producer will never learn counts as an abort: a repeat is better than a loss."""
        watchers, self.watchers, self.late_offsets = self.watchers, [], []
        for each in watchers:
            each.on_end(is_committed=is_committed)
