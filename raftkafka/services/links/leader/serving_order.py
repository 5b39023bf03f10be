"""Notices the copies that a broker of the source passes over.

A broker serves the partitions of a session in turn, and one that has been served goes last. A copy that is
behind has therefore been passed over if another one is served twice meanwhile, or if whole responses are empty.
"""

from __future__ import annotations

from typing import Final

from raftkafka.services.links.leader.partition_copy import Copy

WAIT_MIN_S: Final = 1.0
"""A batch that does not fit into the rest of one response comes first in a later one."""


class ServingOrder:
    """The order in which one broker serves the copies of its session. Each response is a round, and rounds are numbered."""

    def __init__(self) -> None:
        self.waiting: dict[Copy, tuple[int, float]] = {}
        """The copies in the session that are behind, with the round and the time since which they wait. Oldest first."""
        self._served_in: dict[Copy, int] = {}
        """The round in which each copy has last got records."""
        self._round = 0
        self._reached = -1
        """The broker has been past all copies that waited in this round."""

    def wait(self, copy: Copy, now: float) -> None:
        """The copy is behind. One that waits already keeps its age."""
        self.waiting.setdefault(copy, (self._round, now))

    def served(self, copy: Copy) -> None:
        """The copy has got records. Every copy that waited when it was last served should have come before it."""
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
            if since_round > self._reached or now - since < WAIT_MIN_S:
                break
            passed.append(copy)
        return passed
