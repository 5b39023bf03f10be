"""Commits offsets every `auto_commit_interval_ms` and before partitions are revoked.

It is given only the positions of done records, so delivery is at least once.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from math import inf

from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.pending_commit import PendingCommit
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.client.types import OffsetAndMetadata, RecordsLostError, TopicPartition
from raftkafka.model.errors import RaftKafkaError

_log = logging.getLogger("raftkafka.client")

Offsets = Mapping[TopicPartition, OffsetAndMetadata]


class AutoCommit:
    """Sets `due` and calls `on_due` after each interval. Does nothing if `enable_auto_commit` is off."""

    def __init__(self, *, commits: Commits, settings: GroupSettings, on_due: Callable[[], None]) -> None:
        self.due = False
        self.has_met_loss = False
        """A commit was held back because records of the reader have failed. The next read must raise that."""
        self._commits = commits
        self._settings = settings
        self._on_due = on_due
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._task: asyncio.Task[None] | None = None
        self._known: dict[TopicPartition, int] = {}
        """The last committed offsets of the owned partitions, to skip redundant commits."""

    def arm(self) -> None:
        if self._settings.enable_auto_commit and self._timer is None:
            self._timer = self._loop.call_later(self._settings.auto_commit_interval_ms / 1000, self._make_due)

    def forget(self) -> None:
        """Clear the cached offsets because the assignment has changed."""
        self._known = {}

    def in_background(self, positions: PendingCommit) -> None:
        """Commit changed positions, unless the previous commit is still in flight."""
        self.due = False
        self.arm()
        if self._task is None or self._task.done():
            positions.leave_out(self._known)
            positions.accepts_seen_failures = False  # the program runs meanwhile
            if positions.choices:
                self._task = self._loop.create_task(self._commit(positions, self._settings.api_timeout_s))

    async def now(self, positions: PendingCommit, limit_s: float = inf) -> None:
        """Commit before partitions are revoked. If this fails, their next owner reads the records again."""
        if self._settings.enable_auto_commit:
            await self.quietly(positions, limit_s)

    async def quietly(self, positions: PendingCommit, limit_s: float = inf) -> None:
        """Commit even if auto-commit is off. A failure is logged."""
        if positions.choices:
            limit_s = min(limit_s, self._settings.api_timeout_s, self._settings.session_timeout_ms / 1000)
            await self._commit(positions, limit_s)

    async def stop(self) -> None:
        """Stop until the timer is armed again."""
        self.due = False
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    async def _commit(self, positions: PendingCommit, timeout_s: float) -> None:
        known = self._known
        try:
            await self._commits.commit(positions, timeout_s=timeout_s)
        except RaftKafkaError as error:
            _log.warning("group %s: offsets were not committed: %s", self._settings.group_id, error)
            if isinstance(error, RecordsLostError):
                self.has_met_loss = True
                self._on_due()
        else:
            known.update((each, choice.place.offset) for each, choice in positions.choices.items())

    def _make_due(self) -> None:
        self._timer = None
        self.due = True
        self._on_due()
