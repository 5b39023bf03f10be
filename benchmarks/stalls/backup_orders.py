"""The probe's orders for the backup. The node's own rounds are an hour apart, so a row has only the ordered ones."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from raftkafka.services.backup.controller.backup_rounds import MERGE_EVERY

_POLL_S = 0.02


async def _until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(_POLL_S)


class BackupOrders:
    """`parts` are those of a controller with a backup."""

    def __init__(self, parts: Any) -> None:
        self._part, self._store = parts.backup, parts.store

    @property
    def _rounds(self) -> Any:
        return self._part.built._rounds

    async def round(self) -> str | None:
        """Take a point, and wait for the merges that follow it. Return why it is not complete."""
        await _until(lambda: self._store.image.backup.saved.complete_ms)
        problem = await self._rounds._attempt()
        await _until(lambda: self._rounds._merge_generation is None or self._rounds._merged is not None)
        return problem

    async def take_over(self) -> str | None:
        """Load the newest point and take the next one, as a new controller does."""
        before = self._store.image.backup.saved
        self._part.end()
        self._part.begin()
        await _until(lambda: self._store.image.backup.saved != before)
        return self._rounds.why_behind()

    async def before_merges(self) -> None:
        """Take points until the next one is followed by merges."""
        while (self._store.image.backup.saved.number + 1) % MERGE_EVERY:
            await self.round()

    async def merged(self) -> int:
        """The number of trails that the last merges have rewritten."""
        return len(self._rounds._merged or ())
