"""How many records to ask of which leader. Pure.

A leader is *dry* if its last fetch got nothing. The others take turns, and together they are asked for exactly what is
wanted. Their fetches do not wait, so that a leader which has run dry delays nothing. Each dry leader has a waiting fetch
for a part of the demand, and the reader gives back what that brings too much.
"""

from __future__ import annotations

from math import inf
from typing import Final, NamedTuple

from raftkafka.client.share.demand import Wish
from raftkafka.client.share.settings import ShareSettings
from raftkafka.model.ids import NodeId

PATIENCE_MIN_S: Final = 0.1
PATIENCE_MAX_S: Final = 1.0
"""A fetch ties up demand for twice the time of the leader's last one, within these bounds. So a leader that does not
respond delays the others only for a moment, and a distant one still gets its turn."""


class Ask(NamedTuple):
    records: int = 0
    waits: bool = True


class _Leader:
    __slots__ = ("asked_at", "is_dry", "patience_s", "promised")

    def __init__(self) -> None:
        self.is_dry = True
        self.patience_s = PATIENCE_MIN_S
        self.asked_at = 0.0
        self.promised = 0
        """The records that its fetch in flight is expected to bring."""


class Leaders:
    """`due` is when the last `divide` must be repeated."""

    def __init__(self, settings: ShareSettings) -> None:
        self.due = inf
        self._settings = settings
        self._leaders: dict[NodeId, _Leader] = {}
        """In the order of their turns."""

    def replace(self, nodes: list[NodeId]) -> None:
        kept = {node: leader for node, leader in self._leaders.items() if node in nodes}
        self._leaders = {node: _Leader() for node in nodes if node not in kept} | kept

    def divide(self, wish: Wish, idle: list[NodeId], now: float) -> dict[NodeId, Ask]:
        """The caller sends a fetch to each leader in the result. Only the `idle` ones can take one."""
        self.due, leaders, most = inf, self._leaders, self._settings.max_poll_records
        asks: dict[NodeId, Ask] = {}
        if wish.records < wish.least:
            return asks
        left = wish.records
        for leader in leaders.values():
            if leader.promised and now < (lapses_at := leader.asked_at + leader.patience_s):
                left, self.due = left - leader.promised, min(self.due, lapses_at)
        for node in [node for node in leaders if node in idle]:
            leader = leaders[node]
            if leader.is_dry or len(leaders) == 1:
                asks[node] = Ask(min(most, -(-wish.records // len(leaders))))
            elif left >= min(most, wish.least):
                leader.promised, leader.asked_at = min(most, left), now
                asks[node] = Ask(leader.promised, waits=self._settings.fetch_min_bytes > 1)
                left, self.due = left - leader.promised, min(self.due, now + leader.patience_s)
                leaders[node] = leaders.pop(node)
        return asks

    def answered(self, node: NodeId, now: float, *, has_records: bool) -> None:
        if (leader := self._leaders.get(node)) is not None:
            if leader.promised and self._settings.fetch_min_bytes <= 1:
                leader.patience_s = min(PATIENCE_MAX_S, max(PATIENCE_MIN_S, 2 * (now - leader.asked_at)))
            leader.is_dry, leader.promised = not has_records, 0
