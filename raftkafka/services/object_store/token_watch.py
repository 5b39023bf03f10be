"""Finds out whether another cluster with the same origin is running, before this one replaces the token (O10).

Runs on the controller. A running owner replaces its token in every interval. So a token that stays the same for two
intervals shows that no owner is running, and needs no clock that the two clusters share.

The copy of a single node knows its original's token, and would replace it at once. So each token is *signed* with the *place*
of the node that made it: one directory during one boot of one machine. A node holds the lock of its directory, so a token with
its own signature comes from a process that has ended. So does the token in files that a graceful shutdown has left: their
original replaces it as soon as it starts again. Any other token may be that of a running original, or of this node before a
power cut. The watch tells these apart, so neither needs a command.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from typing import Final

from raftkafka.broker.jobs import runner

QUIET_INTERVALS: Final = 2
"""The second interval leaves room for a slow renewal."""
SIGNATURE_DIGITS: Final = 8


def signed(token: str, place: str) -> str:
    """The token with its last digits replaced by a hash of the others and the place. It is as opaque as before."""
    random_part = token[:-SIGNATURE_DIGITS]
    return random_part + sha256(f"{random_part} {place}".encode()).hexdigest()[:SIGNATURE_DIGITS]


class TokenWatch:
    """What a controller has read in the object `owner` since it last wrote there."""

    def __init__(self, interval_s: float) -> None:
        """`interval_s` is the time between two renewals of a claim."""
        self.quiet_s = QUIET_INTERVALS * interval_s
        self._now = asyncio.get_running_loop().time
        self.token: str | None = None
        """The token of the last read. It is empty if the object was missing, and None before the first read."""
        self._first_seen_at = 0.0
        self._last_seen_at = 0.0
        self._has_changed = False
        self._is_released = asyncio.Event()
        self._is_released.set()

    @contextmanager
    def holding_work(self) -> Iterator[None]:
        """Let the work that needs the claim wait. That is no failure, and no stall."""
        self._is_released.clear()
        try:
            yield
        finally:
            self._is_released.set()

    @property
    def holds_work(self) -> bool:
        """Whether this node is watching for a running original."""
        return not self._is_released.is_set()

    async def until_released(self) -> None:
        """Wait while this node is watching for a running original."""
        while self.holds_work:
            await runner.idle(self._is_released.wait())

    def see(self, token: str) -> None:
        """Note the result of a read."""
        self._last_seen_at = self._now()
        if token != self.token:
            self._has_changed = bool(self.token and token)
            self._first_seen_at = self._last_seen_at
            self.token = token

    def reset(self) -> None:
        """This cluster has written its own token."""
        self.token = None
        self._has_changed = False

    @property
    def is_quiet(self) -> bool:
        """Whether two reads have found the same token, so far apart that a running owner would have replaced it."""
        return self.token is not None and self._last_seen_at - self._first_seen_at >= self.quiet_s

    @property
    def is_running(self) -> bool:
        """Whether another cluster has replaced the token recently. It may be running although this is False."""
        return self._has_changed and not self.is_quiet
