"""Lets hours or weeks pass at once, as `Cluster.advance` of `raftkafka.testing` does.

The wall clocks of all hosts move together, also those of absent nodes, and with them the times of new files. The event loop's
clock stays, so no session or lease ends. Periodic work that would have become due runs once. Three long times are measured by
the event loop's clock, and are shortened here: a transaction's timeout, a restore point's age, and the backup's hold on compaction.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context, copy_context
from typing import Any, Final
from unittest.mock import patch

from raftkafka.broker.jobs import runner
from raftkafka.coordinators.transactions.timeouts import Deadlines
from raftkafka.model.ids import TimestampMs
from raftkafka.services.backup.controller.expiry import Expiry
from raftkafka.services.backup.leader.compaction_brake import Brakes
from tests.simulation.world import EPOCH_MS, World

HOUR_MS: Final = 3_600_000
DAY_MS: Final = 24 * HOUR_MS
WEEK_MS: Final = 7 * DAY_MS
PERIOD_MIN_S: Final = 4.0
"""Shorter pauses end soon by themselves."""
ROUND_S: Final = 0.25
"""The time that the nodes get for their periodic work."""


class Calendar:
    """The wall clock of all hosts. The nodes take a change of `moved_ms` for time that has passed, and not for a wrong clock."""

    def __init__(self, world: World) -> None:
        self.moved_ms = 0
        self.epoch_ms = EPOCH_MS
        self._loop = world.loop
        self._pauses: dict[asyncio.Timeout, float] = {}
        """The pauses of background work, each with the value of `_elapsed_s` at which it is over."""
        self._deadlines: list[tuple[Deadlines, Context]] = []
        clock: Any = self
        world.client_clock = clock
        for node in world.nodes.values():
            node.clock, node.disk.now_ms = clock, self.now_ms

    def now_ms(self) -> TimestampMs:
        return TimestampMs(self.epoch_ms + int(self._loop.now * 1000) + self.moved_ms)

    def _elapsed_s(self) -> float:
        return self._loop.now + self.moved_ms / 1000

    async def let_pass(self, duration_ms: int) -> None:
        self.advance(duration_ms)
        await asyncio.sleep(ROUND_S)

    def advance(self, duration_ms: int) -> None:
        self.moved_ms += duration_ms
        for timeout in [each for each, over_s in self._pauses.items() if over_s <= self._elapsed_s()]:
            del self._pauses[timeout]
            timeout.reschedule(self._loop.now)
        for deadlines, context in self._deadlines:
            if open_until := deadlines._deadlines:
                open_until.update({name: at - duration_ms / 1000 for name, at in open_until.items()})
                context.run(deadlines._arm, min(open_until.values()))

    @contextmanager
    def governing(self) -> Iterator[None]:
        """Within this context, the nodes' pauses and long times follow the calendar."""
        pause = runner.pause

        async def pause_until_due(delay_s: float, *, wake: asyncio.Event | None = None) -> None:
            if delay_s < PERIOD_MIN_S:
                await pause(delay_s, wake=wake)
                return
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as timeout:
                    self._pauses[timeout] = self._elapsed_s() + delay_s
                    try:
                        await pause(delay_s, wake=wake)
                    finally:
                        self._pauses.pop(timeout, None)

        def use_calendar(owner: Expiry | Brakes) -> None:
            owner._now = self._elapsed_s

        with (
            patch.object(runner, "pause", pause_until_due),
            _after_creation(Expiry, use_calendar),
            _after_creation(Brakes, use_calendar),
            _after_creation(Deadlines, lambda it: self._deadlines.append((it, copy_context()))),
        ):
            yield


def _after_creation(kind: type[Any], then: Callable[[Any], None]) -> Any:
    create = kind.__init__

    def create_and_tell(instance: Any, *given: Any, **named: Any) -> None:
        create(instance, *given, **named)
        then(instance)

    return patch.object(kind, "__init__", create_and_tell)
