"""What the cluster has acknowledged. Clients repeat each request until it is answered, so no outcome is unknown."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from tests.simulation.weeks.calendar import WEEK_MS

ACCOUNTS: Final = "accounts"
"""It is compacted."""
EVENTS: Final = "events"
ARCHIVE: Final = "archive"
"""It is tiered."""
SCRATCH: Final = "scratch"
"""It is deleted and created again."""
RETENTION_MS: Final = {EVENTS: WEEK_MS, SCRATCH: WEEK_MS, ARCHIVE: 3 * WEEK_MS}
EXPIRY_MS: Final = WEEK_MS
"""The default lifetime of an unused offset or transactional id."""


class Written(NamedTuple):
    """A record. Each topic has one partition."""

    topic: str
    offset: int
    key: bytes
    value: bytes | None
    time_ms: int


class Kept(NamedTuple):
    """What a coordinator must answer until it expires. `time_ms` is no later than its last change."""

    value: object
    time_ms: int


@dataclass
class Model:
    """An entry leaves `offsets` and `transactions` when a coordinator has first reported its expiry."""

    committed: dict[str, list[Written]] = field(default_factory=lambda: defaultdict(list))
    aborted: set[bytes] = field(default_factory=set)
    """The values of aborted transactions. All values are unique."""
    offsets: dict[tuple[str, str], Kept] = field(default_factory=dict)
    """By group and topic. All committed offsets are unique."""
    outdated_offsets: set[int] = field(default_factory=set)
    """The offsets that were sent for a topic that has been deleted since."""
    transactions: dict[str, Kept] = field(default_factory=dict)
    """The producer id and the state, by transactional id."""
    accepted: dict[str, set[int]] = field(default_factory=lambda: defaultdict(set))
    """The offsets that the share group has finished, by topic."""

    def last_values(self, topic: str = ACCOUNTS) -> dict[bytes, bytes]:
        last = {each.key: each.value for each in sorted(self.committed[topic])}
        return {key: value for key, value in last.items() if value is not None}

    def retained(self, topic: str, now_ms: int) -> list[Written]:
        """The committed records that retention must not have deleted."""
        return [each for each in self.committed[topic] if now_ms - each.time_ms < RETENTION_MS[topic]]

    def forget_topic(self, topic: str) -> None:
        self.committed.pop(topic, None)
        self.accepted.pop(topic, None)
        self.offsets = {key: kept for key, kept in self.offsets.items() if key[1] != topic}
