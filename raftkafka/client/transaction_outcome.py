"""Tells the consumers that take part in a transaction how it ends. Layer 3."""

from __future__ import annotations

from contextvars import copy_context
from typing import Protocol


class TransactionWatcher(Protocol):
    def on_commit_sent(self) -> None:
        """The transaction may be committed from now on, even if the answer never arrives."""

    def on_end(self, *, is_committed: bool) -> None: ...


class TransactionOutcome:
    """`context` is that of the code that has begun the transaction."""

    def __init__(self) -> None:
        self.context = copy_context()
        self.watchers: list[TransactionWatcher] = []
        self._is_commit_sent = False

    def commit_sent(self) -> None:
        if not self._is_commit_sent:
            self._is_commit_sent = True
            for each in self.watchers:
                each.on_commit_sent()

    def end(self, *, is_committed: bool) -> None:
        """An outcome that the producer will never learn counts as an abort: a repeat is better than a loss."""
        watchers, self.watchers = self.watchers, []
        for each in watchers:
            each.on_end(is_committed=is_committed)
