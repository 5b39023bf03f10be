"""What keeps tiering from working on this node. Layer 3. A store that is down fails every partition, so the log is brief."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from enum import StrEnum
from typing import Final, NamedTuple

from raftkafka.broker.partitions.partition import Partition

_log = logging.getLogger("raftkafka.tiering")

QUIET_S: Final = 60.0
LINES_MAX: Final = 10
"""Of each kind of work, so many different problems are logged within `QUIET_S`."""


class Work(StrEnum):
    PROBE = "probe"
    CLAIM = "claim"
    UPLOAD = "upload"
    RETENTION = "retention"
    READ = "read"
    SWEEP = "sweep"
    BACKUP = "backup"


class Problem(NamedTuple):
    text: str
    since: float
    """By the event loop's clock, as is `seen_at`."""
    seen_at: float


class Problems:
    """Read-only attributes. The partition is None for the work of the node or the controller."""

    def __init__(self) -> None:
        self.current: dict[tuple[Work, Partition | None], Problem] = {}
        self.counts: Counter[Work] = Counter()
        self._now = asyncio.get_running_loop().time
        self._logged: dict[Work, tuple[float, set[str]]] = {}

    def note(self, work: Work, partition: Partition | None, text: str) -> None:
        now, known = self._now(), self.current.get((work, partition))
        self.current[work, partition] = Problem(text, now if known is None else known.since, now)
        self.counts[work] += 1
        if work not in self._logged or now - self._logged[work][0] > QUIET_S:
            self._logged[work] = now, set()
        if text not in (said := self._logged[work][1]) and len(said) < LINES_MAX:
            said.add(text)
            _log.error("%s: the %s has failed: %s", partition or "object store", work, text)

    def solved(self, work: Work, partition: Partition | None) -> None:
        if self.current.pop((work, partition), None) is not None and partition is None:
            _log.info("object store: the %s works again", work)

    def forget(self, partition: Partition) -> None:
        for work in Work:
            self.current.pop((work, partition), None)

    def tidy(self) -> None:
        """Forget the failed reads that no client has repeated."""
        before = self._now() - QUIET_S
        for key in [key for key, each in self.current.items() if key[0] is Work.READ and each.seen_at < before]:
            del self.current[key]
