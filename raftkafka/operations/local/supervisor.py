"""Restarts nodes of `rk up` when they exit, after a delay that grows with each exit."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from raftkafka.model.backoff import Backoff
from raftkafka.operations.local.layout import NodePlace
from raftkafka.operations.local.processes import Children, how_it_ended, readiness

RESTARTS: Final = Backoff(first_s=1.0, max_s=30.0)
STABLE_S: Final = 60.0
"""After a node has run this long, its delay is reset."""


@dataclass(slots=True)
class _Restart:
    """The restart state of one node. `due_at` is None while the node runs."""

    exits: int = 0
    """The exits since the node last ran for STABLE_S."""
    started_at: float = 0.0
    due_at: float | None = None
    is_starting: bool = False


class Supervisor:
    """The caller polls `look`. `tell` gets one line when a node exits and one when it is ready again."""

    def __init__(
        self, children: Children, *, tell: Callable[[str], None], now: Callable[[], float] = time.monotonic
    ) -> None:
        self._children = children
        self._tell = tell
        self._now = now
        self._restarts: dict[int, _Restart] = {}

    def look(self) -> None:
        """Report nodes that have exited, start those whose delay is over, and report those that are ready again."""
        for place, code in self._children.take_dead():
            self._plan(place, code)
        for place in self._children.places:
            restart = self._restarts.get(place.node_id)
            if restart is None:
                continue
            if restart.due_at is not None and restart.due_at <= self._now():
                self._children.start(place)
                restart.started_at, restart.due_at, restart.is_starting = self._now(), None, True
            elif restart.is_starting and readiness(place) == "ready":
                restart.is_starting = False
                self._tell(f"node {place.node_id} is ready again")

    def _plan(self, place: NodePlace, code: int) -> None:
        restart = self._restarts.setdefault(place.node_id, _Restart())
        now = self._now()
        if restart.started_at and now - restart.started_at >= STABLE_S:
            restart.exits = 0
        restart.exits += 1
        delay_s = RESTARTS.delay_s(restart.exits)
        restart.due_at = now + delay_s
        restart.is_starting = False
        self._tell(f"node {place.node_id} {how_it_ended(place, code)}; starting it again in {delay_s:g} s")
