"""Commits offsets every `auto_commit_interval_ms` and before partitions are revoked. Layer 3.

It runs only inside a poll, when the application has processed all earlier records, so delivery is at least once.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping

from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.errors import RaftKafkaError

_log = logging.getLogger("raftkafka.client")

Offsets = Mapping[TopicPartition, OffsetAndMetadata]


class AutoCommit:
    """Sets `due` and calls `on_due` after each interval. Does nothing if `enable_auto_commit` is off."""

    def __init__(self, *, commits: Commits, settings: GroupSettings, on_due: Callable[[], None]) -> None:
        self.due = False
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

    def in_background(self, positions: Offsets) -> None:
        """Commit changed positions, unless the previous commit is still in flight."""
        self.due = False
        self.arm()
        if self._task is None or self._task.done():
            moved = {each: place for each, place in positions.items() if self._known.get(each) != place.offset}
            if moved:
                self._task = self._loop.create_task(self._commit(moved, self._settings.api_timeout_s))

    async def now(self, positions: Offsets) -> None:
        """Commit before partitions are revoked. If this fails, their next owner reads the records again."""
        if self._settings.enable_auto_commit and positions:
            limit_s = min(self._settings.api_timeout_s, self._settings.session_timeout_ms / 1000)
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

    async def _commit(self, offsets: Offsets, timeout_s: float) -> None:
        known = self._known
        try:
            await self._commits.commit(offsets, timeout_s=timeout_s)
        except RaftKafkaError as error:
            _log.warning("group %s: offsets were not committed: %s", self._settings.group_id, error)
        else:
            known.update((each, place.offset) for each, place in offsets.items())

    def _make_due(self) -> None:
        self._timer = None
        self.due = True
        self._on_due()
