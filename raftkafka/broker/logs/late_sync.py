"""Syncs the state of a log directory just after the acknowledgements that it records (docs/design/storage.md).

If they waited for this sync, every write would take two syncs in a row. So the state lags by a moment, in which
a start could not tell damage from a write that a power loss has torn.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import StorageError

AFTER_SEGMENTS_S: Final = 0.02
AFTER_JOURNAL_S: Final = 0.2
"""The least time between two syncs. Each commit of the journal vouches for the earlier ones, so only the last waits."""


class LateSync:
    """Calls `sync` after each request, at once or after the pause that follows the last call."""

    def __init__(self, sync: Callable[[], Awaitable[None]], *, pause_s: float, of: str) -> None:
        self._sync = sync
        self._pause_s = pause_s
        self._task = background.Single(TaskKind.RECOVERY_CHECKPOINT, self._run, of=of)
        self._is_requested = self._is_stopped = False

    def request(self) -> None:
        if not self._is_requested and not self._is_stopped:
            self._is_requested = True
            self._task.start()

    def stop(self) -> None:
        self._is_stopped, self._is_requested = True, False
        self._task.cancel()

    async def _run(self) -> None:
        while self._is_requested:
            self._is_requested = False
            with suppress(StorageError):  # the directory has reported that it is full or offline
                await self._sync()
                await runner.pause(self._pause_s)
