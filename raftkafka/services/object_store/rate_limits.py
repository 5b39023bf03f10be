"""Counts a node's uploads or downloads, and keeps them within their rate limit."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from raftkafka.broker.jobs import runner

PROGRESS_CHECK_S: Final = 5.0
"""How often a job that waits behind other transfers looks whether they move."""


class Traffic:
    """The bytes that one node transfers in one direction. All partitions and the backup share it."""

    def __init__(self) -> None:
        self.size_bytes = 0
        """The bytes of all finished transfers. The caller adds to it."""
        self._free_at = 0.0
        """When the rate limit allows the next transfer, by the event loop's clock."""

    async def admit(self, size: int, bytes_per_s: int) -> None:
        """Wait until a transfer of `size` bytes may begin. Each transfer delays the next one, not itself."""
        now = asyncio.get_running_loop().time()
        wait_s = self._free_at - now
        self._free_at = max(self._free_at, now) + size / bytes_per_s
        if wait_s > 0:
            # The pause alone would not do in a child task, which cannot make its job idle.
            with self.counting_as_progress():
                await runner.pause(wait_s)

    @contextmanager
    def counting_as_progress(self) -> Iterator[None]:
        """Within the block, the current job is no stall as long as any transfer finishes or the rate limit holds them back."""
        watch = _ProgressWatch(self)
        try:
            yield
        finally:
            watch.timer.cancel()

    def is_held_back(self) -> bool:
        """Whether the rate limit would delay a transfer now."""
        return asyncio.get_running_loop().time() < self._free_at


class _ProgressWatch:
    """A timer that reports the movement of some traffic as progress of the job that has created the timer."""

    def __init__(self, traffic: Traffic) -> None:
        self._traffic = traffic
        self._schedule()

    def _schedule(self) -> None:
        self.timer = asyncio.get_running_loop().call_later(PROGRESS_CHECK_S, self._check, self._traffic.size_bytes)

    def _check(self, earlier_bytes: int) -> None:
        if self._traffic.size_bytes != earlier_bytes or self._traffic.is_held_back():
            runner.progressed()
        self._schedule()
