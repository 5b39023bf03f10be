"""Notices the copies that a broker of the source passes over.

Layer 3. A broker serves the partitions of a session in turn, and one that has been served goes last. A copy that is
behind has therefore been passed over if another one is served twice meanwhile, or if whole responses are empty.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.links.leader.copy import Copy

PATIENCE_S: Final = 1.0
"""A batch that does not fit into the rest of one response comes first in a later one."""


class ServingOrder:
    """Responses are numbered as rounds."""

    def __init__(self) -> None:
        self.waiting: dict[Copy, tuple[int, float]] = {}
        """The copies in the session that are behind, with the round and the time since which they wait. Oldest first."""
        self._served_in: dict[Copy, int] = {}
        self._round = 0
        self._reached = -1
        """The broker has been past all copies that waited in this round."""

    def wait(self, copy: Copy, now: float) -> None:
        self.waiting.setdefault(copy, (self._round, now))

    def served(self, copy: Copy) -> None:
        self.waiting.pop(copy, None)
        self._reached = max(self._reached, self._served_in.get(copy, -1))
        self._served_in[copy] = self._round

    def forget(self, copy: Copy) -> None:
        self.waiting.pop(copy, None)
        self._served_in.pop(copy, None)

    def end_round(self, now: float, *, is_empty: bool) -> list[Copy]:
        """The copies that have been passed over."""
        if is_empty:
            self._reached = self._round - 1
        self._round += 1
        passed = []
        for copy, (since_round, since) in self.waiting.items():
            if since_round > self._reached or now - since < PATIENCE_S:
                break
            passed.append(copy)
        return passed
